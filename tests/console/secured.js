// A cluster with TLS on its admin ports, logins, access rules, tenants and an audit log.
"use strict";

const assert = require("node:assert/strict");
const { eventually } = require("./browser.js");
const { serveProvider } = require("./provider.js");
const { paste, strandline } = require("./shell.js");

const { ISSUER, PASSWORD, SASL_CONSOLE } = process.env;

const sections = (person) => person.page.getByRole("navigation", { name: "Sections" }).getByRole("link").allTextContents();

const typed = (name) => ({ "Type its name to confirm": name });

async function loggedIn(enter, user) {
  const person = await enter();
  await person.open("/");
  await person.logIn(user, PASSWORD);
  return person;
}

module.exports = {
  async "a rule is added, and only that rule is deleted"(admin) {
    await admin.open("/console/rules");
    await admin.follow("Add ACL");
    await admin.submit("Add ACL", { User: "alice", Name: "ord*" });
    strandline("acl allow bob read --topic orders");
    strandline("acl allow bob read --topic orders --host 10.0.0.0/8");
    strandline("acl deny bob read --topic orders --host 10.0.0.0/8");
    const rules = async (count) => eventually(async () => {
      await admin.open("/console/rules");
      const rows = (await admin.rows("ACLs")).map((row) => row.slice(0, 6).join(" "));
      assert.equal(rows.length, count);
      return rows;
    });
    await rules(4);
    await admin.inspectSecured("rules");
    await admin.follow("Delete", /allow.*10\.0\.0\.0/);
    paste(await admin.command());
    const left = ["allow alice read topic ord* *", "allow bob read topic orders *", "deny bob read topic orders 10.0.0.0/8"];
    assert.deepEqual(await rules(3), left);
    await admin.follow("Delete", "deny");
    await admin.submit("Delete ACL");
    assert.deepEqual(await rules(2), left.slice(0, 2));
  },

  async "a user sees and does only what the rules allow"(admin, enter) {
    strandline("user create alice", PASSWORD);
    const alice = await enter();
    await alice.open("/console/topics");
    await alice.inspect("login");
    await alice.logIn("alice", "wrong", 403);
    await alice.logIn("alice", PASSWORD);
    assert.deepEqual(await alice.column("Topics", 0), ["orders"]);
    assert.deepEqual(await sections(alice), ["Overview", "Topics", "Groups", "Schemas", "Tables"]);
    await alice.follow("Groups");
    await alice.sees("No groups");
    await alice.open("/console/find?q=o");
    assert.deepEqual(await alice.page.getByRole("main").getByRole("rowheader").allTextContents(), ["orders"]);
    await alice.open("/console/topic/consumers?topic=orders");
    await alice.sees("No consumers");
    await alice.follow("Overview");
    assert.deepEqual(await alice.page.locator(".figures dd").allTextContents(), ["1", "0"]);
    await alice.open("/console/topic/record?topic=orders&partition=0&offset=0");
    for (const page of [
      "topic?topic=payments", "topic?topic=none", "topic/records?topic=payments", "topic/configs?topic=orders",
      "topic/download?topic=payments&partition=0&offset=0", "group?group=shop", "users", "rules", "quotas", "tenants",
      "tenant?tenant=acme", "cluster", "cluster/upgrade", "tier", "tier/objects", "tier/restore-points", "links", "audit",
      "clients", "cluster/settings", "topic/consumers?topic=payments", "topic/export?topic=payments", "group?group=shop&view=diagnosis",
    ]) await alice.open(`/console/${page}`, 403);
    for (const [page, button, fields] of [
      ["topic/delete?topic=orders", "Delete topic", typed("orders")], ["topic/empty?topic=orders", "Empty topic", typed("orders")],
      ["topic/clone?topic=payments", "Clone topic", { "Name of the clone": "ordure" }],
      ["topic/produce?topic=orders", "Produce"], ["cluster/drain?broker=1", "Drain broker 1"],
      ["links/delete?name=old", "Delete link", typed("old")], ["rules/new", "Add ACL", { User: "alice", Name: "*" }],
    ]) {
      await alice.open(`/console/${page}`);
      await alice.submit(button, fields, 403);
    }
    assert.equal((await alice.page.request.get("/v1/cluster")).status(), 401, "a session is no login for the other routes");
    await alice.leave();
  },

  async "sessions end with a logout and with a new password"(admin, enter) {
    const alice = await loggedIn(enter, "alice");
    const [cookie] = await alice.page.context().cookies();
    assert.ok(cookie.httpOnly && cookie.secure);
    await alice.submit("Log out");
    await alice.page.context().addCookies([cookie]);
    await alice.open("/console/login?next=//site.example/");
    await alice.logIn("alice", PASSWORD);
    await alice.sees("Your topics");
    await admin.open("/console/users");
    await admin.follow("Set password", "alice");
    await admin.submit("Save", { Password: "another" });
    await alice.open("/");
    await alice.sees("Username");
    await alice.leave();
  },

  async "OpenID Connect logs a user in, in the browser that has begun"(admin, enter) {
    const provider = await serveProvider(ISSUER, "bob");
    try {
      const bob = await enter();
      await bob.open("/console/login/callback?code=code&state=forged", 403);
      await bob.follow("Log in with single sign-on");
      await bob.follow("Topics");
      assert.deepEqual(await bob.column("Topics", 0), ["orders"]);
      await bob.leave();
    } finally {
      provider.close();
      provider.closeAllConnections();
    }
  },

  async "a tenant has its own topics, and the operator sees its usage"(admin, enter) {
    strandline("user create acme/admin", PASSWORD);
    const tenant = await loggedIn(enter, "acme/admin");
    await tenant.follow("Topics");
    await tenant.follow("Create topic");
    await tenant.submit("Create topic", { Name: "orders" });
    await tenant.follow("Produce");
    await tenant.submit("Produce", { Value: "of acme" });
    assert.deepEqual(await tenant.column("Records", 3), ["of acme"]);
    for (const page of ["tenants", "cluster", "audit"]) await tenant.open(`/console/${page}`, 403);
    await tenant.leave();
    await admin.open("/console/tenants");
    assert.match((await admin.rows("Tenants"))[0].join(" "), /^acme [1-9]\d* B/);
    await admin.inspectSecured("tenants");
    await admin.follow("acme");
    assert.deepEqual(await admin.rows("Topics and groups"), [["orders", "topic", "1"]]);
  },

  async "a tenant is created with a plan, sees its limits, is suspended and deleted"(admin, enter) {
    await admin.open("/console/plans");
    await admin.follow("Create plan");
    await admin.submit("Save", { Name: "tiny", "Based on": "small", Limits: "topic=1" }, 400);
    await admin.submit("Save", { Limits: "topics=1" });
    await admin.inspectSecured("plan");
    await admin.open("/console/tenants/new?plan=tiny");
    await admin.submit("Create tenant", { Name: "beta", "Password of the administrator": PASSWORD });
    await admin.inspectSecured("tenant");
    const tenant = await loggedIn(enter, "beta/admin");
    await tenant.follow("Limits and usage");
    assert.ok((await tenant.rows("Limits")).some((row) => row.join(" ") === "topics 0 1"));
    for (const page of ["plans", "tenant?tenant=beta"]) await tenant.open(`/console/${page}`, 403);
    await tenant.leave();
    await admin.follow("Suspend");
    await admin.submit("Suspend tenant");
    await admin.sees("The tenant is suspended.");
    await admin.follow("Delete");
    await admin.confirm("Delete tenant", "beta");
    await admin.sees("The erasure of its records has begun.");
  },

  async "the audit log is live, and has what was done in the console"(admin, enter) {
    // The page has only the latest events.
    const alice = await enter();
    await alice.open("/");
    await alice.logIn("alice", "wrong", 403);
    await alice.leave();
    await admin.open("/console/audit");
    strandline("topic create audited");
    await admin.sees(/CreateTopics Topic audited/);
    await admin.inspectSecured("audit");
    await admin.submit("Filter", { "Event contains": "User:alice" });
    const events = (await admin.rows("Events")).map((row) => row.slice(1, 4).join(" ")).join("\n");
    assert.match(events, /^login refused User:alice ADMIN/m);
    assert.match(events, /^denied User:alice ADMIN Alter Cluster kafka-cluster POST/m);
  },

  async "an open admin port is no way around the login of clients"(admin, enter) {
    const person = await enter({}, SASL_CONSOLE);
    await person.open("/console/topics");
    await person.logIn("admin", PASSWORD);
    await person.sees("No topics yet");
    await person.leave();
  },
};

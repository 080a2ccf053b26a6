// Users, quotas, the cluster, the tier and links.
"use strict";

const assert = require("node:assert/strict");
const { eventually } = require("./browser.js");
const { HOSTILE, paste, strandline } = require("./shell.js");

const { SOURCE } = process.env;

/** A slash would name a tenant. */
const USER = HOSTILE.replaceAll("/", "");

module.exports = {
  async "a user is created and deleted"(person) {
    await person.open("/console/users");
    await person.follow("Create user");
    await person.submit("Save", { Name: USER, Password: "secret" });
    assert.ok((await person.column("Users", 0)).includes(USER));
    await person.inspect("users");
    await person.follow("Delete", USER);
    await person.confirm("Delete user", USER);
    assert.ok(!strandline("user list").includes("img"));
  },

  async "a quota is set and deleted"(person) {
    await person.open("/console/quotas");
    await person.follow("Set quota");
    await person.submit("Set quota", { User: "carol", Limit: "10MiB" });
    assert.deepEqual(await person.rows("Quotas"), [["carol", "–", "–", "producer_byte_rate", "10.0 MiB/s", "Delete"]]);
    assert.match(paste(await person.command()), /carol .* 10485760/);
    await person.follow("Delete");
    await person.submit("Delete quota");
    await person.sees("No quotas");
  },

  async "the overview has all brokers"(person) {
    await person.open("/");
    await person.sees("All brokers are up");
    assert.deepEqual(await person.column("Brokers", 1), ["up", "up", "up"]);
    await eventually(async () => {
      strandline("produce payments", "a payment\n".repeat(500));
      assert.match(await person.page.locator(".figures dd").first().textContent(), /KiB\/s.*At most/);
    });
    await person.inspect("overview", { isForManual: true });
  },

  async "a broker is drained, and the drain is undone"(person) {
    await person.open("/console/cluster/drain?broker=3");
    await person.submit("Drain broker 3");
    await person.sees(/Broker 3 is being drained, replicas left/);
    await person.inspect("cluster");
    await person.follow("Undo drain");
    await person.submit("Undo the drain of broker 3");
    assert.deepEqual(await person.column("Brokers", 1), ["up", "up", "up"]);
    await person.follow("Upgrade");
    await person.sees("nothing is left to do");
  },

  async "the tier has objects, costs and restore points"(person) {
    strandline("topic create clicks --set segment.bytes=1MiB");
    strandline("produce clicks", `${"click ".repeat(200)}\n`.repeat(3000));
    await eventually(async () => {
      await person.open("/console/tier");
      assert.ok((await person.column("Cost by topic", 0)).includes("clicks"));
    });
    await person.inspect("tier");
    await person.follow("Objects");
    await person.submit("Filter", { Topic: "clicks" });
    assert.ok(paste(await person.command()).includes((await person.column("Objects", 6))[0]));
    await person.follow("Restore points");
    await person.submit("Make a restore point now");
    assert.notEqual((await person.rows("Restore points")).length, 0);
    await person.open("/console/topics");
    await eventually(async () => assert.match((await person.rows("Topics")).find(([name]) => name === "clicks")[7], /MiB|KiB/));
    await person.inspect("topics", { isForManual: true });
  },

  async "a link is created, its topic opened, and the link deleted"(person) {
    await person.open("/console/links");
    await person.follow("Create link");
    await person.submit("Create link", { Name: "old", Source: SOURCE, Topics: "legacy" });
    await eventually(async () => assert.deepEqual(await person.column("Linked topics", 3), ["0"]));
    await person.inspect("links");
    await person.follow("Make writable");
    await person.submit("Make topic writable");
    await eventually(() => assert.equal(strandline("consume legacy"), "from the source\n"));
    await person.follow("Delete", "old");
    await person.confirm("Delete link", "old");
    await person.sees("No links");
  },
};

// Groups. The suite has made the consumer group `billing` and the share group `workers`.
"use strict";

const assert = require("node:assert/strict");
const { eventually } = require("./browser.js");
const { HOSTILE, member, paste, strandline } = require("./shell.js");

const LAG = "Lag by partition";

module.exports = {
  async "groups of all kinds are listed with their lag"(person) {
    strandline("group reset shop --topic orders --to 30 --execute");
    await person.open("/console/groups");
    const listed = async () => (await person.rows("Groups")).map(([id, type, , , lag]) => [id, type, lag]);
    const expected = [["billing", "consumer", "0"], ["shop", "classic", "30"], ["workers", "share", "0"]];
    await eventually(async () => assert.deepEqual(await listed(), expected));
    await person.inspect("groups");
    await person.follow("billing");
    await person.sees(/^consumer/);
  },

  async "a reset sets exactly the offsets of its preview"(person) {
    await person.open("/console/group?group=shop");
    await person.follow("Reset offsets");
    await person.submit("Preview", { "Reset to": "latest" });
    assert.deepEqual(await person.rows("Preview"), ["0", "1", "2"].map((partition) => [partition, "30", "40", "0"]));
    await person.inspect("reset");
    strandline("produce orders --partition 1", "late\n".repeat(25));
    await person.submit("Reset offsets");
    await eventually(async () => assert.deepEqual(await person.column(LAG, 4), ["0", "25", "0"]));
    assert.deepEqual(await person.column(LAG, 2), ["40", "40", "40"]);
    await person.page.getByRole("region", { name: LAG }).getByRole("img", { name: /At most 25/ }).waitFor();
    await person.inspect("group", { isForManual: true });
  },

  async "a share group is reset"(person) {
    await person.open("/console/group/reset?group=workers");
    await person.submit("Preview", { Topic: "orders", "Reset to": "35" });
    await person.submit("Reset offsets");
    assert.deepEqual(await person.column(LAG, 2), ["35", "35", "35"]);
    assert.match(paste(await person.command()), /orders +1 +35 +65 +30/);
  },

  async "members are shown, and keep a group from being reset"(person) {
    const consumer = member("orders", "shop");
    try {
      await person.open("/console/group?group=shop");
      await person.follow("Members");
      await person.sees("orders: 0, 1, 2");
      await person.follow("Reset offsets");
      await person.submit("Preview", { "Reset to": "earliest" });
      await person.submit("Reset offsets", {}, 400);
      await person.sees("has members");
    } finally {
      consumer.kill("SIGINT");
    }
  },

  async "the id of a group stays text in pages, links and commands"(person) {
    strandline(["group", "reset", "--topic", "orders", "--to", "earliest", "--execute", "--", HOSTILE]);
    await person.open("/console/groups");
    await person.follow(HOSTILE);
    assert.equal(await person.page.getByRole("heading", { level: 1 }).textContent(), HOSTILE);
    assert.ok(paste(await person.command()).startsWith(`${HOSTILE}  Empty`));
    await person.follow("Delete");
    await person.confirm("Delete group", HOSTILE);
    assert.ok(!strandline("group list").includes("img"));
  },
};

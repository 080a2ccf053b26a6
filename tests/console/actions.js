// Cloning, undeleting and emptying topics, and the settings of brokers.
"use strict";

const assert = require("node:assert/strict");
const { eventually } = require("./browser.js");
const { paste, strandline } = require("./shell.js");

module.exports = {
  async "a topic is cloned, deleted, undeleted and emptied"(person) {
    strandline("topic create drafts");
    strandline("produce drafts", "one\ntwo\n");
    await person.open("/console/topic?topic=drafts");
    await person.follow("Clone");
    await person.inspect("clone");
    await person.submit("Clone topic", { "Name of the clone": "twin" });
    assert.equal(strandline("consume twin"), "one\ntwo\n");
    strandline("topic delete twin");
    await person.open("/console/topics");
    await person.follow("Undelete");
    await person.inspect("undelete");
    await person.submit("Undelete topic", { Name: "twin" });
    assert.equal(strandline("consume twin"), "one\ntwo\n");
    await person.follow("Empty");
    await person.confirm("Empty topic", "drafts", 400);
    await person.confirm("Empty topic", "twin");
    assert.deepEqual([strandline("consume twin"), strandline("consume drafts")], ["", "one\ntwo\n"]);
  },

  async "a setting of all brokers is changed, and the change is undone"(person) {
    const retention = async () => {
      await person.open("/console/cluster/settings?broker=2&q=log.retention.ms");
      return (await person.column("Settings", 1))[0];
    };
    const before = await retention();
    await person.open("/console/cluster");
    await person.follow("Broker settings");
    await person.inspect("settings");
    await person.submit("Filter", { "Name contains": "log.retention.ms" });
    await person.follow("log.retention.ms");
    await person.inspect("setting");
    await person.submit("Save", { "New value": "30days" });
    await eventually(async () => assert.equal(await retention(), "30d"));
    assert.match(paste(await person.command()), /^log.retention.ms .* 2592000000$/m);
    await person.follow("log.retention.ms");
    await person.submit("Save", { "Undo an earlier change instead": true });
    await eventually(async () => assert.equal(await retention(), before));
  },
};

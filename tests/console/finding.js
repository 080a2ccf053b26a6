// Finding the topic, group or client that matters. This follows the parts `topics` and `groups`.
"use strict";

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { eventually } = require("./browser.js");
const { member, paste, strandline } = require("./shell.js");

module.exports = {
  async "columns sort the whole list"(person) {
    await person.open("/console/topics");
    await person.follow("Partitions");
    assert.deepEqual((await person.column("Topics", 0)).slice(0, 2), ["payments", "orders"]);
    await person.follow("Partitions");
    assert.deepEqual((await person.column("Topics", 0)).slice(-2), ["orders", "payments"]);
    await person.follow("Records");
    const records = (await person.column("Topics", 4)).map((text) => Number(text.replaceAll(",", "")));
    assert.ok(records[0] >= 3000);
    assert.deepEqual(records, records.toSorted((one, other) => other - one));
    strandline("group reset idle --topic clicks --to 0 --execute");
    await eventually(async () => {
      await person.open("/console/groups");
      await person.follow("Lag");
      assert.deepEqual((await person.rows("Groups"))[0].filter((_, at) => [0, 4].includes(at)), ["idle", "3,000"]);
    });
  },

  async "one box finds topics, groups and users"(person) {
    strandline("user create shopper", "secret");
    strandline("topic create workshop");
    const box = person.page.getByRole("searchbox");
    await box.fill("SHOP");
    await Promise.all([person.page.waitForNavigation(), box.press("Enter")]);
    const found = await Promise.all(["Topics", "Groups", "Users"].map((kind) => person.column(kind, 0)));
    assert.deepEqual(found, [["workshop"], ["shop"], ["shopper"]]);
    await person.inspect("find");
  },

  async "a topic lists its consumers, and a group says why it is behind"(person) {
    await person.open("/console/topic?topic=clicks");
    await person.follow("Consumers");
    assert.deepEqual(await person.column("Consumers", 0), ["idle"]);
    await person.inspect("consumers");
    await person.follow("idle");
    await eventually(async () => assert.match((await person.column("Lag by partition", 5))[0], /^\d/, "the lag in time"));
    await person.follow("Why is it slow?");
    await person.sees("No member reads clicks, where 3000 offsets are waiting.");
    assert.match(paste(await person.command()), /^no-consumer: /m);
  },

  async "rebalances and connected clients are listed"(person) {
    const consumer = member("clicks", "idle");
    try {
      await person.open("/console/group?group=idle&view=diagnosis");
      await person.sees("No problem was found.");
      assert.deepEqual((await person.rows("Rebalances"))[0].slice(1, 3), ["strandline on 127.0.0.1", "joined"]);
      await person.follow("Clients");
      await person.sees(/^strandline \d/);
      await person.inspect("clients");
    } finally {
      consumer.kill("SIGINT");
    }
    await once(consumer, "exit");
    strandline("produce clicks", "unread\n".repeat(240));
    await person.open("/console/group?group=idle&view=diagnosis");
    await person.sees("Nobody reads a topic");
    await person.inspect("diagnosis", { isForManual: true });
  },

  async "a phone shows lag and values without scrolling sideways"(person, enter) {
    const phone = await enter({ viewport: { width: 390, height: 780 } });
    for (const [address, heading] of [["groups", "Lag"], ["group?group=shop", "Lag"], ["topic/records?topic=orders", "Value"]]) {
      await phone.open(`/console/${address}`);
      // Found and measured in one step, because a refresh replaces the table.
      const measured = await phone.page.waitForFunction((name) => {
        const cell = [...document.querySelectorAll("th")].find((it) => it.innerText.trim() === name);
        return cell?.getBoundingClientRect().right;
      }, heading);
      const end = await measured.jsonValue();
      assert.ok(end <= 390, `${heading} of ${address} ends at ${end}`);
    }
    await phone.leave();
  },
};

// Many records, and many topics, which the suite has made.
"use strict";

const assert = require("node:assert/strict");
const { strandline } = require("./shell.js");

const RECORDS = 1_000_000;

module.exports = {
  async "a search of a million records shows its progress, and can be cancelled"(person) {
    strandline("topic create haystack --partitions 2 --replication-factor 1");
    const straw = `${"straw ".repeat(6)}\n`.repeat(RECORDS / 2 - 1);
    strandline("produce haystack --partition 0", `needle first\n${straw}`);
    strandline("produce haystack --partition 1", `${straw}needle last\n`);
    // However fast the machine is, the search takes many steps.
    strandline("quota set --client-id strandline consumer_byte_rate=500KB");
    await person.open("/console/topic/records?topic=haystack&value=needle");
    const { page } = person;
    await page.getByRole("progressbar").waitFor();
    await page.getByRole("button", { name: "Cancel" }).click();
    await page.getByRole("link", { name: "Continue" }).waitFor();
    strandline("quota delete --client-id strandline");
    await person.inspect("search");
    assert.ok(!(await person.column("Records", 3)).includes("needle first"));
    await page.getByRole("link", { name: "Continue" }).click();
    await person.sees("Found 2 records. Searched 1,000,000 of 1,000,000.");
    assert.deepEqual(await person.column("Records", 3), ["needle last", "needle first"]);
  },

  async "many topics come a page at a time"(person) {
    await person.open("/console/topics");
    await person.submit("Filter", { "Name contains": "many-" });
    assert.equal((await person.rows("Topics")).length, 50);
    await person.follow("Next");
    assert.equal((await person.column("Topics", 0))[0], "many-00050");
    await person.inspect("many-topics");
    await person.open("/console/topics");
    await person.follow("Records");
    assert.equal((await person.column("Topics", 0))[0], "haystack");
    await person.open("/console/find?q=many");
    await person.sees(/^Show all [\d,]+ topics$/);
  },
};

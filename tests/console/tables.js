// The Iceberg tables of topics.
"use strict";

const assert = require("node:assert/strict");
const { paste, strandline } = require("./shell.js");

module.exports = {
  async "a table shows its state, its columns and its rejected records"(person) {
    await person.open("/console/tables");
    await person.sees("No tables");
    const list = await person.command();
    strandline("topic create receipts --partitions 1 --set table.mode=schema --set table.commit.interval=1s");
    const [get, register] = ["get sales-value", "register receipts-value - --type avro"];
    paste([get, register].map((words) => list.replace("table list", `schema ${words}`)).join(" | "));
    for (const [Value, subject] of [["plain", ""], ['{"item": "tea", "count": 2}', "receipts-value"]]) {
      await person.open("/console/topic/produce?topic=receipts");
      await person.submit("Produce", { Value, "Schema of the value": subject });
    }
    paste(list.replace("table list", "table describe receipts --wait"));
    await person.open("/console/tables");
    const [row] = await person.rows("Tables");
    assert.deepEqual([row[0], row[4], row[6]], ["topics.receipts", "1", "1"]);
    await person.inspect("tables");
    await person.follow("topics.receipts");
    assert.deepEqual((await person.rows("Columns")).slice(-2), [["item", "string"], ["count", "int"]]);
    assert.match(paste(await person.command()), /following/);
    await person.inspect("table");
    await person.sees(/topics\.receipts_rejected/);
    // The table's page refreshes itself, which fails once the topic is gone.
    await person.open("/console/tables");
    strandline("topic delete receipts");
  },
};

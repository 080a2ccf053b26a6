// Subjects, and records that have a schema.
"use strict";

const assert = require("node:assert/strict");
const { HOSTILE, paste, strandline } = require("./shell.js");

const ITEM = { name: "item", type: "string", doc: HOSTILE };
const COUNT = { name: "count", type: "int", default: 1 };

module.exports = {
  async "a subject shows its versions and their differences"(person) {
    await person.open("/console/schemas");
    await person.sees("No schemas yet");
    const list = await person.command();
    for (const fields of [[ITEM], [ITEM, COUNT]]) {
      const schema = JSON.stringify({ type: "record", name: "Sale", fields });
      paste(`${list.replace("schema list", "schema register sales-value - --type avro")} <<'END'\n${schema}\nEND`);
    }
    await person.open("/console/schemas");
    assert.deepEqual(await person.rows("Subjects"), [["sales-value", "Avro", "2", "2"]]);
    await person.inspect("schemas");
    await person.follow("sales-value");
    const shown = await person.page.getByRole("region", { name: "Schema", exact: true }).textContent();
    assert.equal(JSON.parse(shown).fields[0].doc, HOSTILE);
    assert.equal(paste(await person.command()), shown);
    await person.inspect("schema");
    await person.follow("Compare with 1");
    await person.sees(/\+ .*"count"/);
    assert.match(paste(await person.command()), /\+ .*"count"/);
    await person.inspect("schema-diff");
  },

  async "records are encoded, searched and decoded"(person) {
    strandline("topic create sales --partitions 1 --set schema.validation=full");
    await person.open("/console/topic/produce?topic=sales");
    assert.equal(await person.page.getByLabel("Schema of the value").inputValue(), "sales-value");
    await person.submit("Produce", { Value: "plain", "Schema of the value": "" }, 400);
    await person.sees(/has no schema id/);
    await person.submit("Produce", { Value: '{"item": "tea", "count": 25}', "Schema of the value": "sales-value" });
    await person.submit("Search", { "Value contains": '"count":25' });
    assert.deepEqual(await person.column("Records", 3), ['{"item":"tea","count":25}']);
    assert.match(paste(await person.command()), /"count":25/);
    await person.follow("0 · 0");
    await person.sees(/Decoded with the schema 2/);
    await person.inspect("record-decoded");
    strandline("topic delete sales");
  },
};

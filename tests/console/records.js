// Working with records. The suite has made the topic `ledger` with three transactions.
"use strict";

const assert = require("node:assert/strict");
const { eventually } = require("./browser.js");
const { paste, strandline } = require("./shell.js");

const UUID = "f81d4fae-7dec-11d0-a765-00a0c91e6bf6";
const FORMULAS = ["=1+1", "+1+1", "-1+1", "@SUM(A1)", "\t=1+1"];

const binary = (hex) => ({ base64: Buffer.from(hex.replaceAll("-", ""), "hex").toString("base64") });
const produce = (topic, ...records) => strandline(`produce ${topic} --input json`, records.map((of) => JSON.stringify(of)).join("\n"));
const values = (person) => person.column("Records", 3);
const marks = async (person) => (await person.column("Records", 0)).map((text) => text.split(" ").slice(3).join(" "));

async function search(person, topic, fields) {
  await person.open(`/console/topic/records?topic=${topic}`);
  await person.submit("Search", fields);
  await person.page.locator("#resume").waitFor({ state: "detached" });
}

module.exports = {
  async "a live view shows new records at the top, and can be paused"(person) {
    strandline("topic create carts --partitions 4");
    await search(person, "carts", { Start: { label: "Live" } });
    const carts = [["ann", 40, "Berlin"], ["bo", 250, "Bern"], ["ann", 120, "Oslo"]];
    for (const [at, [key, total, city]] of carts.entries()) {
      produce("carts", { key, value: { total, city } });
      await eventually(async () => assert.equal((await values(person)).length, at + 1));
    }
    assert.deepEqual((await values(person)).map((value) => JSON.parse(value).total), [120, 250, 40]);
    await person.inspect("live");
    await person.page.getByRole("button", { name: "Pause updates" }).click();
    await person.page.getByRole("button", { name: "Resume updates" }).waitFor();
  },

  async "records are filtered by their fields, and expand in place"(person) {
    await search(person, "carts", { Where: "value.total > 100 and value.city ~ ber" });
    assert.deepEqual(await values(person), []);
    await person.submit("Search", { "Ignore case": true });
    assert.deepEqual(await values(person), ['{"total":250,"city":"Bern"}']);
    assert.match(paste(await person.command()), /^[^\n]*Bern[^\n]*\n$/);
    await person.page.getByRole("button", { name: "Expand" }).click();
    const value = person.page.getByRole("region", { name: /^Value of/ });
    assert.equal(await value.textContent(), JSON.stringify({ total: 250, city: "Bern" }, null, 2));
    await person.inspect("expanded");
    await person.submit("Search", { Where: "total >" }, 400);
    assert.equal(await person.page.getByLabel("Where").inputValue(), "total >");
  },

  async "a key has its history and its current value"(person) {
    await search(person, "carts", { "Find by key": "ann" });
    assert.deepEqual((await values(person)).map((value) => JSON.parse(value).city), ["Oslo", "Berlin"]);
    assert.deepEqual(await marks(person), ["current", ""]);
    strandline("topic alter carts --partitions 37");
    produce("carts", { key: "ann", value: null });
    await search(person, "carts", { "Find by key": "ann" });
    assert.deepEqual(await marks(person), ["tombstone current", "", ""]);
    await person.inspect("key");
  },

  async "integers and UUIDs are decoded, and produced again as they were"(person) {
    strandline("topic create counts");
    produce("counts", { key: binary(UUID), value: binary("00000000000004d2"), headers: [["unit", "m"]] });
    await search(person, "counts", { "Find by key": UUID });
    assert.match((await person.rows("Records"))[0].slice(2, 4).join(" "), new RegExp(`${UUID} .*1234$`));
    await person.follow("0 · 0");
    await person.follow("Produce again");
    await person.inspect("produce-again");
    await person.submit("Produce", { Value: "1235" });
    const { key, value, headers } = JSON.parse(strandline("consume counts --from-offset 1 -o json"));
    assert.deepEqual([key, value, headers], [binary(UUID), binary("00000000000004d3"), [["unit", "m"]]]);
  },

  async "a form that is sent twice produces one record"(person) {
    await person.open("/console/topic/produce?topic=counts");
    await person.fill({ Value: "once" });
    const form = await person.page.locator("main form").evaluate((of) => Object.fromEntries(new FormData(of)));
    const send = () => person.page.request.post("/console/topic/produce?topic=counts", { form });
    assert.deepEqual((await Promise.all([send(), send()])).map((response) => response.status()), [200, 200]);
    assert.equal(strandline("consume counts --from-offset 2"), "once\n");
  },

  async "records of aborted and open transactions are marked, and not exported"(person) {
    await search(person, "ledger", { Start: { label: "Oldest first" } });
    assert.deepEqual(await marks(person), ["aborted", "", "pending"]);
    await person.inspect("transactions");
    assert.deepEqual(await person.download("JSON lines"), ["ledger-incomplete.jsonl", strandline("consume ledger --isolation read_committed -o json")]);
  },

  async "exported CSV has no formulas"(person) {
    strandline("topic create sheet");
    produce("sheet", ...FORMULAS.map((text) => ({ key: text, value: text, headers: [[text, "x"]] })), { value: 'a,"b"\n=c' });
    await search(person, "sheet", { Start: { label: "Oldest first" } });
    const [name, text] = await person.download("CSV");
    const rows = text.split("\r\n").slice(1, -1).map((line) => line.replace(/^0,\d,[^,]+,/, ""));
    const inert = FORMULAS.map((of) => of.replace(/[-=+@]/, "'$&")).map((of) => `"${of}","${of}","${of}=x"`);
    assert.deepEqual([name, ...rows], ["sheet.csv", ...inert, `,"a,""b""\n'=c",""`]);
  },
};

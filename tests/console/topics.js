// Topics and records.
"use strict";

const assert = require("node:assert/strict");
const fs = require("node:fs");
const { eventually } = require("./browser.js");
const { HOSTILE, paste, strandline } = require("./shell.js");

const ORDERS = 120;
const BEGIN = Date.parse("2026-03-01T12:00:00Z");

/** A second apart, in turns in three partitions. */
function order(number) {
  const value = JSON.stringify({ order: number, item: ["kelp", "driftwood", "sea glass"][number % 3], cents: 499 + 35 * number });
  const headers = [["region", number % 40 === 0 ? "north" : "south"]];
  return JSON.stringify({ partition: number % 3, timestamp: BEGIN + 1000 * number, key: `customer-${number % 7}`, value, headers });
}

const numbers = async (person) => (await person.column("Records", 3)).map((value) => JSON.parse(value).order);
const sequence = (first, count, step) => Array.from({ length: count }, (_, at) => first + at * step);

/** Searches, and waits for the end of the search. */
async function search(person, fields) {
  await person.open("/console/topic/records?topic=orders");
  await person.submit("Search", fields);
  return found(person);
}

async function found(person) {
  await person.page.locator("#resume").waitFor({ state: "detached" });
  return numbers(person);
}

module.exports = {
  async "a topic is created, altered and described"(person) {
    await person.open("/console/topics");
    await person.follow("Create topic");
    await person.submit("Create topic", { Name: HOSTILE }, 400);
    assert.equal(await person.page.getByLabel("Name").inputValue(), HOSTILE);
    assert.ok((await person.page.getByRole("alert").textContent()).includes(HOSTILE));
    await person.fill({ Name: "orders", Partitions: "2", Configs: "retention.ms=-1\nsegment.bytes=64MiB" });
    await person.sees(/topic create orders .*--partitions 2 --set retention.ms=-1 --set segment.bytes=64MiB/);
    await person.inspect("create-topic");
    await person.submit("Create topic");
    await person.sees("Created orders.");
    await person.follow("Add partitions");
    await person.submit("Add partitions", { "Total partitions": "3" });
    assert.deepEqual(await person.column("Partitions", 0), ["0", "1", "2"]);
    await person.follow("Configs");
    const config = async () => (await person.rows("Configs")).find(([name]) => name === "segment.bytes").slice(1);
    assert.deepEqual(await config(), ["64MiB", "1GiB", "this topic"]);
    await person.inspect("configs");
    await person.follow("segment.bytes");
    await person.submit("Save", { "New value": "32MiB" });
    assert.match(strandline("topic describe orders"), /segment.bytes=33554432/);
    await person.follow("segment.bytes");
    await person.submit("Save", { "Use the default instead": true });
    assert.deepEqual(await config(), ["1GiB", "1GiB", "default"]);
  },

  async "the page of a topic follows what is produced"(person) {
    await person.open("/console/topic?topic=orders");
    await eventually(async () => assert.deepEqual(await person.column("Partitions", 4), ["0", "0", "0"]));
    strandline("produce orders --input json", sequence(0, ORDERS, 1).map(order).join("\n"));
    await eventually(async () => assert.deepEqual(await person.column("Partitions", 4), ["40", "40", "40"]));
    await person.sees(/^[\d,]+\/s/);
    await person.inspect("topic");
  },

  async "records come newest first, from an offset or a time, and filtered"(person) {
    assert.deepEqual(await search(person, {}), sequence(119, 50, -1));
    assert.match((await person.column("Records", 1))[0], /1 Mar 2026,? 21:01:59/, "times are in the reader's zone");
    await person.inspect("records", { isForManual: true, isDark: true });
    await person.follow("Next");
    assert.deepEqual(await found(person), sequence(69, 50, -1));
    await person.follow("Next");
    assert.deepEqual(await found(person), sequence(19, 20, -1));
    assert.deepEqual(await search(person, { Start: { label: "Oldest first" } }), sequence(0, 50, 1));
    assert.deepEqual(await search(person, { Start: { label: "From an offset" }, "Offset or time": "38", Partition: "1" }), [115, 118]);
    assert.deepEqual(await search(person, { Start: { label: "From a time" }, "Offset or time": "2026-03-01T12:01:57Z" }), [117, 118, 119]);
    assert.deepEqual(await search(person, { "Offset or time": "39" }), [117, 118, 119]);
    assert.deepEqual(await search(person, { "Offset or time": "2026-03-01T13:01:58+01:00" }), [118, 119]);
    assert.deepEqual(await search(person, { Header: "region=north" }), [80, 40, 0]);
    assert.deepEqual(await search(person, { "Key contains": "mer-5", "Value contains": "driftwood", Header: "region=nor" }), [40]);
    assert.match(paste(await person.command()), /^1 13 [^\n]*"order":40,[^\n]*\n$/);
    await person.open("/console/topic/records?topic=orders&partition=3", 404);
    await person.open("/console/topic/record?topic=orders&partition=3&offset=0", 404);
    await person.open("/console/topic/record?topic=orders&partition=0&offset=40", 404);
  },

  async "a record is shown as JSON, text and hex, copied and downloaded"(person) {
    await person.open("/console/topic/records?topic=orders&start=oldest");
    await person.follow("0 · 0");
    const [{ page }, { value }] = [person, JSON.parse(order(0))];
    const shown = () => page.getByRole("region", { name: "Value" }).textContent();
    assert.equal(await shown(), JSON.stringify(JSON.parse(value), null, 2));
    await person.inspect("record");
    await person.follow("Hex");
    assert.match(await shown(), /^00000000 {2}7b 22 6f/);
    await person.follow("Text");
    await page.getByRole("button", { name: "Copy value" }).click();
    await person.sees("Copied");
    assert.equal(await page.evaluate(() => navigator.clipboard.readText()), value);
    for (const [link, expected] of [["Download value", value], ["Download record", paste(await person.command())]]) {
      assert.equal((await person.download(link))[1], expected);
    }
  },

  async "keys, values and headers that are HTML stay text"(person) {
    strandline(`topic create notes --set message.timestamp.after.max.ms=${2 ** 52}`);
    await person.open("/console/topic?topic=notes");
    await person.follow("Produce");
    await person.submit("Produce", { Key: "<b>key</b>", Value: `${HOSTILE}\n</pre>`, Headers: `<i>=${HOSTILE}` });
    paste(await person.page.locator(".notice code").textContent());
    await person.open(person.page.url());
    const expected = ["<b>key</b>", `${HOSTILE}\n</pre>`];
    assert.deepEqual((await person.rows("Records")).map((row) => row.slice(2, 4)), [expected, expected]);
    await person.follow("0 · 1");
    assert.deepEqual(await person.rows("Headers"), [["<i>", HOSTILE]]);
    assert.equal(await person.page.locator("main img, main b, main i").count(), 0);
    assert.ok(!fs.existsSync("hostile"));
    const large = { key: { base64: "AP8=" }, value: '"'.repeat(400_000), timestamp: 2 ** 52 };
    strandline("produce notes --input json", JSON.stringify(large));
    await person.follow("notes");
    assert.equal((await person.column("Records", 2))[0], "hex 00 ff");
    await person.follow("0 · 2");
    await person.sees("of which only the beginning is shown");
  },

  async "a search ends with its topic"(person) {
    const id = JSON.parse(strandline("topic describe notes --output json"))[0].id;
    await person.open("/console/topic?topic=notes");
    await person.follow("Delete");
    await person.confirm("Delete topic", "note", 400);
    await person.inspect("delete-topic");
    await person.confirm("Delete topic", "notes");
    assert.ok(!(await person.column("Topics", 0)).includes("notes"));
    strandline("topic create notes");
    await person.open(`/console/topic/records?topic=notes&id=${id}&cursor=0.1`, 409);
  },

  async "pages work without JavaScript"(person, enter) {
    const plain = await enter({ javaScriptEnabled: false, storageState: await person.page.context().storageState() });
    await plain.open("/console/topics/new");
    await plain.submit("Create topic", { Name: "payments", Partitions: "6" });
    await plain.follow("Produce");
    await plain.submit("Produce", { Value: "plain" });
    assert.deepEqual(await plain.column("Records", 3), ["plain"]);
    assert.match((await plain.column("Records", 1))[0], / UTC$/);
    await plain.leave();
  },
};

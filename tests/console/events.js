// Web pages that use records over HTTP, for the suite `http`. It compares the printed records with the topic.
"use strict";

const assert = require("node:assert/strict");

const { TOPIC_URL, FOREIGN_ORIGIN, PARTITIONS } = process.env;

/** Opens an empty page. Its console is not checked, because Chromium logs every refused or broken request. */
async function open(person) {
  await person.open("/");
  return person.page;
}

module.exports = {
  async "a page of a foreign origin neither reads nor writes"(_, enter) {
    const page = await open(await enter({}, FOREIGN_ORIGIN));
    const outcomes = await page.evaluate(async (topic) => {
      // The browser sends this without asking the broker first. The record must not be in the topic.
      await fetch(`${topic}/records`, { method: "POST", mode: "no-cors", body: "foreign" }).catch(() => {});
      const read = await fetch(`${topic}/records`).then(() => "open", () => "error");
      const events = new EventSource(`${topic}/events`);
      const event = await new Promise((resolve) => (events.onopen = events.onerror = resolve));
      return [read, event.type];
    }, TOPIC_URL);
    assert.deepEqual(outcomes, ["error", "error"]);
    await page.close();
  },

  async "a page of a listed origin writes, and follows until every partition has ended"(_, enter) {
    const page = await open(await enter());
    await page.exposeFunction("report", (line) => console.log(line));
    await page.evaluate(async ([topic, partitions]) => {
      const headers = { "Content-Type": "application/x-ndjson" };
      const written = await fetch(`${topic}/records`, { method: "POST", headers, body: '{"value": "listed"}' });
      if (!written.ok) throw new Error(await written.text());
      const events = new EventSource(`${topic}/events`, { withCredentials: true });
      await new Promise((resolve, reject) => {
        events.onopen = () => window.report("connected");
        events.addEventListener("failure", ({ data }) => window.report(`failure ${data}`));
        events.onerror = () => events.readyState === EventSource.CLOSED && reject(new Error("EventSource has given up"));
        events.onmessage = async ({ data }) => {
          await window.report(`record ${data}`);
          if (JSON.parse(data).value === "end" && --partitions === 0) resolve();
        };
      });
    }, [TOPIC_URL, Number(PARTITIONS)]);
  },
};

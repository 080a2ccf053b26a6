// While the broker SILENT is stopped in the middle of its work.
"use strict";

const assert = require("node:assert/strict");

module.exports = {
  async "pages do without a silent broker"(person) {
    await person.open("/console/groups");
    // Once the others have given it up, they have its groups.
    await person.sees(/does not respond, so its groups are missing|^shop$/);
    await person.open("/console/topics");
    assert.ok((await person.column("Topics", 0)).includes("clicks"));
    await person.open("/");
    await person.sees(`Broker ${process.env.SILENT} does not respond. Start it`);
    await person.inspect("silent");
  },

  async "the page of a broker that hangs says that it is out of date"(person, enter) {
    const viewer = await enter();
    await viewer.open("/");
    // Requests get neither a response nor an error.
    await viewer.page.route("**/", () => {});
    await viewer.sees("This page is out of date");
    await viewer.leave();
  },
};

// The console behind a load balancer, which sends each connection to another broker.
"use strict";

const { PASSWORD } = process.env;

module.exports = {
  async "a session that was opened elsewhere works, with forms, until the logout"(admin, enter) {
    // Each new browser has its own connections.
    const again = async () => enter({ storageState: await admin.page.context().storageState() });
    for (const name of ["first", "second", "third", "fourth"]) {
      const same = await again();
      await same.open("/console/topics");
      await same.follow("Create topic");
      await same.submit("Create topic", { Name: name });
      await same.sees(name);
      await same.leave();
    }
    const copies = [await again(), await again(), await again(), await again()];
    await admin.open("/console/topics");
    await admin.submit("Log out");
    for (const copy of copies) {
      await copy.open("/console/topics");
      await copy.logIn("admin", PASSWORD);
      await copy.leave();
    }
  },
};

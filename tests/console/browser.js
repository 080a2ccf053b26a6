// A person at a browser, and the checks that every page must pass.
"use strict";

const assert = require("node:assert/strict");
const fs = require("node:fs");
const path = require("node:path");
const axe = require("axe-core");

const PAGE_BYTES_MAX = 100_000;

/** For what takes moments, on a machine that is busy. */
const PATIENCE_MS = 45_000;

const WIDE = { width: 1280, height: 720 };
const PHONE = { width: 390, height: 780 };

/** Requests of all pages that have no complete response yet, each with the time when it was sent. */
const openRequests = new Map();

class Person {
  static async enter(browser, base, options = {}) {
    const context = await browser.newContext({
      baseURL: base, viewport: WIDE, ignoreHTTPSErrors: true, locale: "en-GB", timezoneId: "Asia/Tokyo",
      permissions: ["clipboard-read", "clipboard-write"], ...options,
    });
    context.setDefaultTimeout(PATIENCE_MS);
    return new Person(await context.newPage());
  }

  constructor(page) {
    this.page = page;
    this.errors = [];
    // Browsers log every status of 400 and more; those that the test asks for are no errors.
    this.refusals = new Set();
    page.on("console", (message) => {
      if (["error", "warning"].includes(message.type())) this.errors.push([message.location().url, message.text()]);
    });
    page.on("request", (request) => openRequests.set(request, Date.now()));
    for (const end of ["requestfinished", "requestfailed"]) page.on(end, (request) => openRequests.delete(request));
    page.on("pageerror", (error) => this.errors.push(["", String(error)]));
    page.on("dialog", (dialog) => {
      this.errors.push(["", `a script has run: ${dialog.message()}`]);
      return dialog.dismiss();
    });
  }

  async leave() {
    await this.page.context().close();
    const isRefusal = ([url, text]) => this.refusals.has(url) && text.startsWith("Failed to load resource");
    assert.deepEqual(this.errors.filter((error) => !isRefusal(error)), []);
  }

  async arrived(response, status) {
    if (status >= 400) this.refusals.add(response.url());
    await this.page.waitForLoadState();
    const text = await response.text();
    assert.equal(response.status(), status, `${response.url()}: ${text.match(/role="alert">([^<]*)/)?.[1]}`);
    assert.ok(Buffer.byteLength(text) < PAGE_BYTES_MAX, `${response.url()} has ${text.length} bytes`);
  }

  async open(address, status = 200) {
    await this.arrived(await this.page.goto(address), status);
  }

  async navigate(locator, status) {
    const [response] = await Promise.all([this.page.waitForNavigation(), locator.click()]);
    await this.arrived(response, status);
  }

  /** Follows a link; with `row` the one in the row that has this text. */
  follow(name, row) {
    const part = row ? this.page.getByRole("row").filter({ hasText: row }) : this.page;
    return this.navigate(part.getByRole("link", { name, exact: true }).first(), 200);
  }

  async fill(fields) {
    for (const [label, value] of Object.entries(fields)) {
      const field = this.page.getByLabel(label, { exact: true });
      if (value === true) await field.check();
      else if (value.label) await field.selectOption(value);
      else await field.fill(value);
    }
  }

  async submit(name, fields = {}, status = 200) {
    await this.fill(fields);
    await this.navigate(this.page.getByRole("button", { name, exact: true }), status);
  }

  /** Submits a form that deletes something. */
  confirm(button, name, status = 200) {
    return this.submit(button, { "Type its name to confirm": name }, status);
  }

  /** The name and the content of the file behind a link. */
  async download(name) {
    const link = this.page.getByRole("link", { name, exact: true });
    const [download] = await Promise.all([this.page.waitForEvent("download"), link.click()]);
    return [download.suggestedFilename(), fs.readFileSync(await download.path(), "utf8")];
  }

  /** Waits until the page has a text. */
  sees(text) {
    return this.page.getByRole("main").getByText(text).first().waitFor();
  }

  /** The texts of a table, by row and cell. */
  rows(table) {
    const rows = this.page.getByRole("region", { name: table, exact: true }).locator("tbody tr");
    return rows.evaluateAll((all) => all.map((row) => [...row.cells].map((cell) => cell.textContent.trim())));
  }

  async column(table, at) {
    return (await this.rows(table)).map((row) => row[at]);
  }

  command() {
    return this.page.locator("#commands code").first().textContent();
  }

  async logIn(user, password, status = 200) {
    await this.submit("Log in", { Username: user, Password: password }, status);
  }

  /** Checks the page with axe, light and wide, then dark on a phone. Pictures go to the directories that are asked for. */
  async inspect(name, { isForManual = false, isDark = false } = {}) {
    const { page } = this;
    await page.evaluate(axe.source);
    const picture = (directory, file, fullPage) =>
      directory && page.screenshot({ path: path.join(directory, `${file}.png`), fullPage });
    for (const [colorScheme, viewport, options] of [["dark", PHONE, { runOnly: ["color-contrast"] }], ["light", WIDE, {}]]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize(viewport);
      const { violations } = await page.evaluate((options) => window.axe.run(options), options);
      assert.deepEqual(violations.map(({ id, nodes }) => `${name}, ${colorScheme}: ${id} ${nodes[0].html}`), []);
      const overflow = await page.evaluate(() => document.documentElement.scrollWidth - window.innerWidth);
      assert.ok(overflow <= 0, `${name} is ${overflow} pixels too wide for ${viewport.width}`);
      await picture(process.env.STRANDLINE_TEST_ALL_SCREENSHOTS, `${name}-${colorScheme}`, true);
    }
    if (isForManual && process.env.STRANDLINE_TEST_SCREENSHOTS) {
      await page.emulateMedia({ colorScheme: isDark ? "dark" : "light" });
      await picture(process.env.STRANDLINE_TEST_SCREENSHOTS, name, false);
      await page.emulateMedia({ colorScheme: "light" });
    }
  }
}

/** Repeats a check until it passes. */
async function eventually(check) {
  const deadline = Date.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
}

module.exports = { Person, eventually, openRequests };

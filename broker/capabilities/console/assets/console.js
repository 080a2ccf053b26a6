// What the pages do beyond HTML: live parts, a search that continues automatically, a live view of records,
// rows that expand, local times, and copying.
// Everything that it shows was rendered by the server.

/** Pause between two refreshes of a live part, in ms. */
const REFRESH_MS = 2000;

/** A page says that it is out of date after this long without a response, in ms. */
const STALE_MS = 6000;

/** Longer than the broker takes for any page, in ms. */
const TIMEOUT_MS = 35_000;

/** Pause between two requests for new records, in ms, and the rows that are kept. */
const TAIL_MS = 1000;
const TAIL_ROWS = 200;

/** Pause in typing after which the command of a form is brought up to date, in ms. */
const TYPING_MS = 250;

/** The longest address that a form is sent in for its command. */
const ADDRESS_MAX = 4000;

const TIME = new Intl.DateTimeFormat(undefined, {
  year: "numeric", month: "short", day: "numeric",
  hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23", timeZoneName: "short",
});

/**
 * Shows times in the reader's zone, and the buttons that need this script.
 * @param {Document} page
 */
function enhance(page) {
  for (const time of page.querySelectorAll("time")) {
    const date = new Date(time.dateTime);
    if (!Number.isNaN(date.getTime())) {
      time.textContent = TIME.format(date);
      time.title = time.dateTime;
    }
  }
  for (const button of page.querySelectorAll("button.expand")) button.removeAttribute("hidden");
  // Browsers have a clipboard only for HTTPS and this machine.
  if (window.isSecureContext) {
    for (const button of page.querySelectorAll("button.copy")) button.removeAttribute("hidden");
  }
}

/**
 * Another rendering of a page; `null` if the broker does not answer.
 * @param {string} address
 * @param {AbortSignal} [signal]
 * @returns {Promise<Document | null>}
 */
async function load(address, signal) {
  const signals = [AbortSignal.timeout(TIMEOUT_MS), ...(signal ? [signal] : [])];
  try {
    const response = await fetch(address, { headers: { "x-background": "1" }, signal: AbortSignal.any(signals) });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    enhance(page);
    return page;
  } catch {
    return null;
  }
}

/**
 * Whether a refresh would take the focus or a selection from the reader.
 * @param {Element} part
 */
function isInUse(part) {
  const selection = getSelection();
  const isSelected = selection !== null && !selection.isCollapsed && part.contains(selection.anchorNode);
  return isSelected || part.querySelector(":focus-visible, :active") !== null;
}

/**
 * As `load`, but only if the page has the element `id`. Otherwise, and while the response is late, the reader is told.
 * @param {string} address
 * @param {string} id
 */
async function loadCurrent(address, id) {
  const setStale = (/** @type {boolean} */ isStale) => document.getElementById("stale")?.toggleAttribute("hidden", !isStale);
  const timer = setTimeout(setStale, STALE_MS, true);
  const found = (await load(address))?.getElementById(id);
  clearTimeout(timer);
  setStale(!found);
  return found;
}

/**
 * Calls `update` for as long as the page is open, except while it is paused or nobody can see it.
 * @param {number} interval in ms
 * @param {HTMLElement} pause
 * @param {(isPaused: () => boolean) => Promise<void>} update
 */
async function repeat(interval, pause, update) {
  let isPaused = false;
  pause.hidden = false;
  pause.addEventListener("click", () => {
    isPaused = !isPaused;
    pause.textContent = isPaused ? "Resume updates" : "Pause updates";
  });
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, interval));
    if (!isPaused && !document.hidden) await update(() => isPaused);
  }
}

/**
 * Replaces a part with its current rendering.
 * @param {Element} part
 * @param {() => boolean} isPaused
 */
async function refresh(part, isPaused) {
  const fresh = await loadCurrent(location.href, part.id);
  if (fresh && !isPaused() && fresh.innerHTML !== part.innerHTML && !isInUse(part)) {
    const scrolled = [...part.querySelectorAll(".table")].map((table) => table.scrollLeft);
    part.replaceChildren(...fresh.childNodes);
    part.querySelectorAll(".table").forEach((table, at) => (table.scrollLeft = scrolled[at] ?? 0));
  }
}

/**
 * Adds the records that have arrived since the last call.
 * @param {HTMLAnchorElement} link
 * @param {() => boolean} isPaused
 */
async function showNewer(link, isPaused) {
  const rows = document.querySelector("#search tbody");
  const next = await loadCurrent(link.href, link.id);
  if (!rows || !next || isPaused()) return;
  link.href = next.getAttribute("href") ?? link.href;
  rows.prepend(...next.ownerDocument.querySelectorAll("#search tbody tr"));
  while (rows.children.length > TAIL_ROWS) rows.lastElementChild?.remove();
}

/**
 * Shows or hides the whole record below its row.
 * @param {HTMLElement} button
 */
async function toggle(button) {
  const row = button.closest("tr");
  const link = row?.querySelector("a");
  if (!row || !link) return;
  const expands = button.ariaExpanded !== "true";
  button.ariaExpanded = String(expands);
  if (!expands) return row.nextElementSibling?.remove();
  const details = Object.assign(document.createElement("tr"), { className: "details" });
  const cell = details.insertCell();
  cell.colSpan = [...row.cells].filter((shown) => shown.offsetParent).length;
  cell.textContent = "Loading…";
  row.after(details);
  const page = await load(link.href);
  const parts = page?.querySelectorAll("#record > *, .notice.bad") ?? [];
  cell.replaceChildren(...parts, page?.querySelector(".actions:has(a)") ?? "");
  if (!page) cell.textContent = "The broker does not respond.";
  cell.querySelector("#pause")?.remove();
  // Several records can be open, and regions need distinct names.
  for (const region of cell.querySelectorAll("[role=region]")) region.ariaLabel += ` of ${link.textContent}`;
}

/**
 * Follows a search from step to step, until its page is full, nothing is left, or it is cancelled.
 * @param {HTMLElement} progress
 * @param {HTMLAnchorElement} resume
 * @param {HTMLElement} cancel
 */
async function search(progress, resume, cancel) {
  const stop = new AbortController();
  cancel.onclick = () => stop.abort();
  const hadFocus = document.activeElement === resume;
  [resume.hidden, cancel.hidden] = [true, false];
  if (hadFocus) cancel.focus();
  for (;;) {
    const page = await load(resume.href, stop.signal);
    document.getElementById("stale")?.toggleAttribute("hidden", Boolean(page) || stop.signal.aborted);
    if (!page) break;
    const next = page.getElementById("progress");
    // Its page says what is wrong.
    if (!next) return location.assign(resume.href);
    document.querySelector("#search tbody")?.append(...page.querySelectorAll("#search tbody tr"));
    const address = next.querySelector("#resume")?.getAttribute("href");
    if (!address) return progress.replaceChildren(...next.childNodes);
    resume.href = address;
    // The buttons stay: one that is replaced while it is pressed gets no click.
    for (const part of ["span", "progress"]) {
      progress.querySelector(part)?.replaceWith(next.querySelector(part) ?? "");
    }
  }
  [resume.hidden, cancel.hidden] = [false, true];
  if (stop.signal.aborted) resume.focus();
}

/**
 * Keeps the command below a form equal to what is entered.
 * @param {HTMLFormElement} form
 * @param {Element} commands
 */
function mirror(form, commands) {
  let typing = new AbortController();
  // What the form is about may be gone once it is sent.
  form.addEventListener("submit", () => typing.abort());
  form.addEventListener("input", async () => {
    typing.abort();
    const { signal } = (typing = new AbortController());
    await new Promise((resolve) => setTimeout(resolve, TYPING_MS));
    const address = new URL(form.action);
    for (const [name, value] of new FormData(form)) {
      const isSecret = name === "csrf" || form.querySelector(`[name="${name}"][data-secret]`);
      address.searchParams.set(name, isSecret && value ? "-" : String(value));
    }
    const page = address.href.length > ADDRESS_MAX ? null : await load(address.href, signal);
    if (!signal.aborted) commands.replaceChildren(...(page?.getElementById("commands")?.childNodes ?? []));
  });
}

document.addEventListener("click", async ({ target }) => {
  if (target instanceof HTMLElement && target.matches("button.expand")) toggle(target);
  if (target instanceof HTMLElement && target.matches("button.copy")) {
    const copying = navigator.clipboard.writeText(target.previousElementSibling?.textContent ?? "");
    target.textContent = await copying.then(() => "Copied", () => "Not allowed");
    setTimeout(() => (target.textContent = "Copy"), REFRESH_MS);
  }
});

enhance(document);
const [live, pause, tail, progress, resume, cancel, commands] =
  ["live", "pause", "tail", "progress", "resume", "cancel", "commands"].map((id) => document.getElementById(id));
if (live && pause) repeat(REFRESH_MS, pause, (isPaused) => refresh(live, isPaused));
if (tail instanceof HTMLAnchorElement && pause) {
  tail.hidden = true;
  repeat(TAIL_MS, pause, (isPaused) => showNewer(tail, isPaused));
}
if (progress && resume instanceof HTMLAnchorElement && cancel) {
  resume.addEventListener("click", (event) => {
    event.preventDefault();
    search(progress, resume, cancel);
  });
  search(progress, resume, cancel);
}
const form = document.querySelector("main form[method=post]");
if (form instanceof HTMLFormElement && commands) mirror(form, commands);

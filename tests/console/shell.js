// The command line beside the browser: for data, and for the commands that pages show.
"use strict";

const { execFileSync, spawn } = require("node:child_process");

const { BOOTSTRAP_SERVERS, CLIENT_PROPERTIES } = process.env;
const LOGIN = CLIENT_PROPERTIES ? ["--command-config", CLIENT_PROPERTIES] : [];
const OPTIONS = { encoding: "utf8", stdio: "pipe", timeout: 120_000 };

/** Text that does harm wherever it is not treated as text: in a page, an address or a shell. */
const HOSTILE = `-<img src=x onerror=alert(1)>"'&$(touch hostile)/../?#`;

/** Runs `strandline`; `words` are split at spaces unless they are a list. */
function strandline(words, input = "", bootstrap = BOOTSTRAP_SERVERS) {
  const [command, ...rest] = Array.isArray(words) ? words : words.split(" ");
  const login = bootstrap === BOOTSTRAP_SERVERS ? LOGIN : [];
  return execFileSync("strandline", [command, "-b", bootstrap, ...login, ...rest], { ...OPTIONS, input });
}

/** Starts a member of a group; the caller ends it. */
function member(topic, group) {
  return spawn("strandline", ["consume", topic, "--group", group, "--follow", ...LOGIN], { stdio: "ignore" });
}

function paste(command) {
  return execFileSync("bash", ["-c", command], OPTIONS);
}

module.exports = { HOSTILE, member, paste, strandline };

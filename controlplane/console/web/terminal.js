// The frame with a shell. Its page posts it the token of ExecuteCommand.

import { connect, connection, open } from "./connection.js";
import { FitAddon } from "./vendor/xterm-fit.js";
import { Terminal } from "./vendor/xterm.js";

/** A paste goes in pieces that the server takes, cut between characters. */
const PIECES = /[^]{1,1024}/gu;

const terminal = new Terminal({ fontSize: 13, fontFamily: "ui-monospace, monospace", screenReaderMode: true, minimumContrastRatio: 4.5 });
const fit = new FitAddon();
terminal.loadAddon(fit);
terminal.open(document.body);
terminal.attachCustomKeyEventHandler((event) => !(event.key === "Tab" && event.shiftKey));

const tell = (text) => terminal.writeln(`\r\n[${text}]`);

function show({ output, exitCode, failure }) {
  if (output === undefined) tell(failure ?? `The shell has ended with exit code ${exitCode}.`);
  else terminal.write(Uint8Array.from(atob(output), (character) => character.charCodeAt(0)));
}

function run(token) {
  const shell = open("OpenShell", { token }, show, (error) => error && tell(error.message));
  terminal.onData((typed) => typed.match(PIECES)?.forEach((keys) => shell.send({ keys })));
  new ResizeObserver(() => {
    fit.fit();
    shell.send({ size: { columns: terminal.cols, rows: terminal.rows } });
  }).observe(document.body);
  terminal.focus();
}

addEventListener("message", ({ source, origin, data: token }) => {
  if (source !== parent || origin !== location.origin) return;
  // A shell ends with its connection, and no second one begins unasked.
  connection.follow(({ state, epoch }) => state === "live" && epoch === 1 && run(token));
  connect();
});

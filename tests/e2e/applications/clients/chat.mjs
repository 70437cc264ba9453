// Posts chat messages, opens short socket.io sessions, and holds one socket and one event stream open.

import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { serve } from "./operations.mjs";

const require = createRequire(new URL("../../../../target/javascript/", import.meta.url));
const { EventSource } = require("eventsource");
const { io } = require("socket.io-client");

// The site's certificate is not from a public authority.
process.env.NODE_TLS_REJECT_UNAUTHORIZED = "0";
const site = `https://${process.env.DOMAIN}`;

// socket.io starts with long polling, which needs all requests of a session on one task. Its manual has you turn that off for several
// replicas. `withCredentials` returns cookies, as a browser does.
const transports = process.env.REPLICAS === "1" ? ["polling", "websocket"] : ["websocket"];
const options = { transports, withCredentials: true, forceNew: true, rejectUnauthorized: false };

async function postMessage(attempt) {
  const response = await fetch(`${site}/messages?attempt=${attempt}`, { method: "POST", body: "Hello" });
  const version = await response.text();
  assert(response.ok, `status ${response.status}`);
  return { version };
}

/** A session that is still polling when its client changes tasks may reconnect once, like any other stream. */
async function openSession() {
  const socket = io(site, { ...options, reconnectionAttempts: 1 });
  try {
    return await new Promise((resolve, reject) => {
      socket.on("connect", () => socket.emit("join", (version) => resolve({ version })));
      socket.io.on("reconnect_error", reject);
    });
  } finally {
    socket.close();
  }
}

/** Returns an operation that waits for the next message on one socket, which reconnects by itself. */
function followSocket() {
  const servers = [];
  const socket = io(site, options).on("welcome", (address) => servers.push(address));
  return () => new Promise((resolve) => socket.once("news", (version) => resolve({ version, servers })));
}

/** The same for an event stream. As in a browser, an error status ends the stream permanently. */
function followEvents() {
  const servers = [];
  const source = new EventSource(`${site}/events`);
  source.addEventListener("welcome", (event) => servers.push(event.data));

  return async () => {
    assert(source.readyState !== EventSource.CLOSED, "the event stream has stopped reconnecting");
    const event = await new Promise((resolve) => source.addEventListener("message", resolve, { once: true }));
    return { version: event.data, servers };
  };
}

// The streams open on first use, when the site is known to work.
let nextNews, nextEvent;
await serve({
  message: postMessage,
  "new-session": openSession,
  socket: () => (nextNews ??= followSocket())(),
  "event-stream": () => (nextEvent ??= followEvents())(),
});

// The tab's one WebSocket: it logs in, numbers calls, notices silence, and connects again.
// The server's aws/console/connection.rs describes the messages.

import { store } from "./store.js";

const TOKEN = "roadstead-token";
// The server speaks every second. A login may wait for an election.
const SILENCE_MS = { live: 4000, other: 12000 };
const RETRY_MS = 1000;
const LARGEST_INPUT = 128 * 1024;

/** `state` is "connecting", "live", "lost" or "out". `epoch` grows with each connection. */
export const connection = store({ state: "connecting", epoch: 0 });

const calls = new Map();
let socket, credentials, sentToken, retry;
const queue = [];
let freeSlots = 32;
let heardAt = 0;
let lastId = 0;
let clockOffset = 0;

/** Seconds since the epoch, by the server's clock. */
export const now = () => (Date.now() + clockOffset) / 1000;

const update = (change) => connection.set({ ...connection.get(), ...change });
const failure = (code, message) => Object.assign(new Error(message), { code });

/** Logs in with `{code}` or `{accessKey}`, or without either by the session that this browser has. */
export function connect(login = credentials) {
  hangUp();
  credentials = login;
  sentToken = localStorage.getItem(TOKEN);
  if (login) update({ loginError: undefined });
  if (!login && !sentToken) return update({ state: "out" });
  heardAt = Date.now();
  socket = openSocket();
  socket.onopen = () => socket.send(JSON.stringify(login ?? { token: sentToken }));
  socket.onmessage = (event) => receive(JSON.parse(event.data));
  socket.onclose = () => lose();
}

const openSocket = () => new WebSocket(new URL("socket", location.href).href.replace(/^http/, "ws"));

/** A browser has one session, so that logging out ends all its access. A new login ends the session that it replaces. */
function replaceSession(token) {
  const replaced = localStorage.getItem(TOKEN);
  localStorage.setItem(TOKEN, token);
  if (!replaced) return;

  const other = openSocket();
  other.onopen = () => other.send(JSON.stringify({ token: replaced }));
  other.onmessage = ({ data }) => {
    const message = JSON.parse(data);
    if (message.token) other.send(JSON.stringify({ call: { id: 1, operation: "LogOut", input: "{}" } }));
    else if ("id" in message) other.close();
  };
}

// Another tab has logged in or out.
addEventListener("storage", ({ key }) => [TOKEN, null].includes(key) && !credentials && connect());

export async function logOut() {
  await call("LogOut");
  localStorage.removeItem(TOKEN);
  location.reload();
}

function receive({ id, error, ...message }) {
  heardAt = Date.now();
  if (message.now) clockOffset = message.now - heardAt;
  if ("data" in message) {
    calls.get(id)?.onData(message.data);
  } else if (id) {
    calls.get(id)?.onEnd(error && failure(error.code, error.message));
    calls.delete(id);
  } else if (message.token) {
    if (credentials) replaceSession(message.token);
    credentials = undefined;
    const { epoch, loginError } = connection.get();
    connection.set({ state: "live", name: message.name, epoch: epoch + 1, loginError });
  } else if (error?.code === "NotLoggedIn") {
    // Another tab may have stored a newer session meanwhile.
    if (!credentials && localStorage.getItem(TOKEN) === sentToken) localStorage.removeItem(TOKEN);
    update({ reason: error.message, loginError: credentials && localStorage.getItem(TOKEN) ? error.message : undefined });
    credentials = undefined;
    connect();
  } else if (error) {
    lose(error.message);
  }
}

function hangUp() {
  clearTimeout(retry);
  if (socket) Object.assign(socket, { onopen: null, onmessage: null, onclose: null }).close();
  socket = undefined;
  calls.forEach(({ onEnd }) => onEnd(failure("ConnectionLost", "The connection was lost before the server responded.")));
  calls.clear();
}

function lose(reason) {
  const { state, since } = connection.get();
  update({ state: "lost", reason, since: state === "live" ? (heardAt + clockOffset) / 1000 : since });
  hangUp();
  retry = setTimeout(connect, state === "live" ? 0 : RETRY_MS * (1 + Math.random()));
}

// After a laptop has slept, its socket looks open and is dead. The wall clock tells.
function checkSilence() {
  if (socket && Date.now() - heardAt > (SILENCE_MS[connection.get().state] ?? SILENCE_MS.other)) lose();
}
setInterval(checkSilence, 500);
document.addEventListener("visibilitychange", checkSilence);

/** An input is a value, or JSON as somebody has typed it. */
export const encode = (input) => (typeof input === "string" ? input : JSON.stringify(input));

/** Begins a call that may have many answers. `onEnd` gets its error, if it has one. */
export function open(operation, input, onData, onEnd) {
  const id = ++lastId;
  const say = (message) => calls.has(id) && socket.send(JSON.stringify(message));
  const text = encode(input);
  if (text.length > LARGEST_INPUT) onEnd(failure("TooLarge", "The request exceeds the limit of 128 KiB."));
  else if (socket?.readyState !== WebSocket.OPEN) onEnd(failure("NotConnected", "There is no connection to the server."));
  else calls.set(id, { onData, onEnd });
  say({ call: { id, operation, input: text } });
  return {
    send: (more) => say({ send: { id, input: encode(more) } }),
    cancel() {
      say({ cancel: id });
      calls.delete(id);
    },
  };
}

/** Makes a call with one answer. It is never repeated. A table makes calls for each row, so calls queue below the server's limit. */
export async function call(operation, input = {}) {
  if (freeSlots > 0) freeSlots--;
  else await new Promise((resolve) => queue.push(resolve));
  try {
    return await callNow(operation, input);
  } finally {
    if (queue.length) queue.shift()();
    else freeSlots++;
  }
}

function callNow(operation, input) {
  return new Promise((resolve, reject) => {
    let answer;
    open(
      operation,
      input,
      (data) => (answer = data),
      (error) => (error ? reject(error) : resolve(answer)),
    );
  });
}

/** Collects a list of AWS's API over all its pages. */
export async function callPages(operation, input, member) {
  const all = [];
  for (let next = {}; next;) {
    const { [member]: items = [], nextToken, NextToken, NextMarker } = await call(operation, { ...input, ...next });
    all.push(...items);
    next = (nextToken && { nextToken }) || (NextToken && { NextToken }) || (NextMarker && { Marker: NextMarker });
  }
  return all;
}

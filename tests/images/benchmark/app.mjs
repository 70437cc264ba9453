// The Node.js application of tests/bench/deploy: an Express site that renders React, or a worker. app.py does the same in Python.

import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const VERSION = "unreleased";
const STARTED_AT = performance.timeOrigin / 1000;
const INSTANCE = randomUUID();
const WORK_MICROSECONDS = 30_000;

// Tells the benchmark that this process is ready.
function announce() {
  const [host, port] = process.env.ANNOUNCE_TO.split(":");
  const announcement = {
    service: process.env.SERVICE,
    version: VERSION,
    instance: INSTANCE,
    dependencies: readFileSync("/app/build-id", "utf8").trim(),
    started_at: STARTED_AT,
    ready_at: Date.now() / 1000,
  };
  connect(Number(port), host).end(JSON.stringify(announcement));
}

function burnCpu() {
  const before = process.cpuUsage();
  let used;
  do {
    used = process.cpuUsage(before);
  } while (used.user + used.system < WORK_MICROSECONDS);
}

let server;
process.on("SIGTERM", () => (server ? server.close(() => process.exit()) : process.exit()));
if (!process.env.SECRET_KEY) {
  console.error("SECRET_KEY is missing");
  process.exit(1);
}

const { default: express } = await import("express");
const { createElement } = await import("react");
const { renderToString } = await import("react-dom/server");
await sleep(1000 * Number(process.env.START_DELAY ?? 0));

if (process.env.ROLE === "worker") {
  announce();
  setInterval(() => {}, 60_000);
} else {
  server = express()
    .get("/", (_, response) => response.send(renderToString(createElement("script", { src: `/app-${VERSION}.js` }))))
    .get(`/app-${VERSION}.js`, (_, response) => response.type("js").send(""))
    .get("/instance", (_, response) => response.send(INSTANCE))
    .get("/work", (_, response) => {
      burnCpu();
      response.end();
    })
    .listen(Number(process.env.PORT), "0.0.0.0", announce);
}

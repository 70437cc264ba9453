// Loads the Next.js site in Chromium as new visitors, and presses the form's button in one tab that stays open.

import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { createRequire } from "node:module";
import { serve } from "./operations.mjs";

const require = createRequire(new URL("../../../../target/javascript/", import.meta.url));
const { chromium } = require("playwright-core");

const site = `https://${process.env.DOMAIN}`;
const executablePath = execSync("command -v chromium", { encoding: "utf8" }).trim();
const browser = await chromium.launch({ executablePath, args: ["--no-proxy-server", "--disable-gpu"] });

/** All browsers have the same address here, so the load balancer can tell them apart only by their `User-Agent`. */
function newBrowser(name) {
  const userAgent = `Mozilla/5.0 (X11; Linux x86_64) Chrome/${browser.version()} Shopper/${name}`;
  return browser.newPage({ userAgent, ignoreHTTPSErrors: true, viewport: { width: 320, height: 240 } });
}

/** Waits for the form's status, and returns the version in it. */
async function readStatus(page, attempt, expected) {
  const status = await page.locator(`output[data-item="${attempt}"]`).textContent();
  const [word, version] = status.split(" ");
  assert(word === expected, status);
  return { version };
}

async function load(page, query) {
  const response = await page.goto(`${site}/${query}`);
  assert(response.ok(), `status ${response.status()}`);
  return readStatus(page, "none", "Ready");
}

async function visit(attempt) {
  const page = await newBrowser(attempt);
  try {
    return await load(page, `?attempt=${attempt}`);
  } finally {
    await page.close();
  }
}

const tab = await newBrowser("tab");
let isOpen = false;

async function order(attempt) {
  if (!isOpen) await load(tab, "");
  isOpen = true;

  await tab.locator("input").fill(attempt);
  await tab.locator("button").click();
  return readStatus(tab, attempt, "Ordered");
}

await serve({ "open-tab": order, "new-visitor": visit });

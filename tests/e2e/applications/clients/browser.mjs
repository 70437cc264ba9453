// Loads the Vite site in Chromium, reads the page for a moment, and opens the lazy route.

import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { createRequire } from "node:module";
import { setTimeout } from "node:timers/promises";
import { serve } from "./operations.mjs";

const require = createRequire(new URL("../../../../target/javascript/", import.meta.url));
const { chromium } = require("playwright-core");

const READING_MS = 1000;

async function visit(page, attempt) {
  const response = await page.goto(`https://${process.env.DOMAIN}/products?attempt=${attempt}`);
  assert(response.ok(), `status ${response.status()}`);
  const version = await page.evaluate(() => document.querySelector("main").textContent.split(" ")[1]);
  assert(version, "the page's script did not load");

  await setTimeout(READING_MS);
  assert.equal(await page.evaluate(openCart), `Cart ${version}`, "the lazy route did not load");
  return { version };
}

/** Runs in the page, and resolves to the route's text. */
function openCart() {
  const main = document.querySelector("main");
  return new Promise((resolve) => {
    new MutationObserver(() => resolve(main.textContent)).observe(main, { childList: true });
    document.querySelector("a").click();
  });
}

const executablePath = execSync("command -v chromium", { encoding: "utf8" }).trim();
const browser = await chromium.launch({ executablePath, args: ["--no-proxy-server", "--disable-gpu"] });
const options = { ignoreHTTPSErrors: true, viewport: { width: 320, height: 240 } };
const [newVisitor, returningVisitor] = [await browser.newPage(options), await browser.newPage(options)];
const devTools = await newVisitor.context().newCDPSession(newVisitor);

await serve({
  "returning-visitor": (attempt) => visit(returningVisitor, attempt),
  async "new-visitor"(attempt) {
    await newVisitor.context().clearCookies();
    await devTools.send("Network.clearBrowserCache");
    return visit(newVisitor, attempt);
  },
});

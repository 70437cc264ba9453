// What the stories share: `ctl`, a Chromium that fails them for any error of a page, and a close look at a page.
//
// With SCREENSHOTS=DIRECTORY each look leaves its pictures there.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { setTimeout } from "node:timers/promises";

const require = createRequire(new URL("../../../target/javascript/", import.meta.url));
const { chromium } = require("playwright-core");
const axe = require("axe-core");

const DEADLINE_MS = 60_000;
const SCREENS = [
  { width: 375, height: 760, colorScheme: "dark" },
  { width: 768, height: 1000, colorScheme: "light" },
  { width: 1280, height: 800, colorScheme: "light" },
];
// A page that Node.js has fetched counts as public, and could not open its socket to loopback.
const ARGUMENTS = ["--no-proxy-server", "--disable-features=LocalNetworkAccessChecks"];
export const pictures = process.env.SCREENSHOTS;

export const shell = (script, input) => execFileSync("bash", ["-ec", script], { input, encoding: "utf8", stdio: "pipe" }).trim();
export const ctl = (words, input) => JSON.parse(shell(`ctl --output json ${words}`, JSON.stringify(input)));
export const aws = (words) => JSON.parse(shell(`eval "$(ctl aws env)"; aws --output json ${words}`) || "{}");

/** Registers a revision with one container, which has the name of the family. */
export function register(family, container) {
  const containerDefinitions = [{ name: family, memory: 32, stopTimeout: 2, ...container }];
  return ctl("task-definition register -", { family, containerDefinitions });
}

/** A container that runs a script of BusyBox's shell. */
export const script = (text) => ({ image: "shell:1", command: ["/bin/sh", "-c", text] });

export async function freePort() {
  const server = createServer().listen(0);
  await once(server, "listening");
  const { port } = server.address();
  server.close();
  return port;
}

export async function eventually(what, check) {
  for (const end = Date.now() + DEADLINE_MS; !(await check()); await setTimeout(100)) assert(Date.now() < end, `gave up on ${what}`);
}

export const see = (within, text, options) => within.getByText(text).filter({ visible: true }).first().waitFor(options);
export const button = (within, name) => within.getByRole("button", { name, exact: true });
export const press = (within, name) => button(within, name).click();
export const follow = (within, name) => within.getByRole("link", { name, exact: true }).first().click();
export const fill = (within, label, value) => within.getByLabel(label, { exact: true }).fill(String(value));
export const region = (page, name) => page.getByRole("region", { name });
export const title = (page, name, options) => page.getByRole("heading", { level: 1, name }).waitFor(options);
export const visit = (page, path) => page.goto(new URL(`#/${path}`, page.url()).href);
export const settled = (page) => eventually("a page that has loaded", async () => !(await page.locator("[aria-busy=true]").count()));

/** Returns the command under a button. */
export const commandOf = (page, name) =>
  page
    .locator("form", { has: button(page, name) })
    .locator("> .command")
    .textContent();

/** Checks a page at three widths, in dark and light: nothing sticks out, and axe finds nothing serious. `quick` runs axe at the last width only. */
export async function look(page, name, { quick = false } = {}) {
  await settled(page);
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  for (const { colorScheme, ...size } of SCREENS) {
    await page.setViewportSize(size);
    await page.emulateMedia({ colorScheme });
    await page.evaluate(() => scrollTo(0, 0));
    if (pictures) await page.screenshot({ path: `${pictures}/${name}-${size.width}.png`, fullPage: true, caret: "initial" });
    assert((await page.evaluate(() => document.documentElement.scrollWidth)) <= size.width, `${name} is wider than ${size.width}`);
    if (quick && size.width < SCREENS.at(-1).width) continue;
    const { violations } = await page.evaluate(() => window.axe.run({ iframes: false, preload: false, resultTypes: ["violations"] }));
    const serious = violations.filter(({ impact }) => ["serious", "critical"].includes(impact));
    assert.deepEqual(
      serious.map(({ id, nodes }) => `${name} at ${size.width}: ${id}: ${nodes[0].html} ${nodes[0].failureSummary}`),
      [],
    );
  }
}

/** Chromium cancels its requests when a container gives the host a new interface, so Node.js makes them in its place. */
async function passOn(route) {
  const response = await route.fetch({ maxRedirects: 0, maxRetries: 2 });
  await route.fulfill({ response });
}

/** Runs a story. It gets a function that opens a URL in a browser profile of its own, by default the link of `ctl console`. */
export async function story(tell, { hasContainers = true } = {}) {
  const browser = await chromium.launch({ executablePath: shell("command -v chromium"), args: ARGUMENTS });
  const [pages, errors] = [[], []];
  async function open(url = ctl("console").url) {
    const page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
    pages.push(page);
    page.setDefaultTimeout(DEADLINE_MS);
    page.on("pageerror", (error) => errors.push(error.stack));
    // This is where a browser says that the content policy has refused something.
    page.on(
      "console",
      (message) => message.type() === "error" && !/^WebSocket connection/.test(message.text()) && errors.push(message.text()),
    );
    page.on("request", (request) => new URL(request.url()).origin !== new URL(url).origin && errors.push(`asked for ${request.url()}`));
    if (hasContainers) await page.route("**", passOn);
    await page.goto(url);
    return page;
  }
  try {
    await tell(open, browser);
    assert.deepEqual(errors, []);
  } catch (error) {
    // CI repeats a line of this form at the end of its output.
    const places = error.stack.match(/\w+\.mjs:\d+/g) ?? [];
    console.error(`StoryError: ${places.join(" ")}: ${error.message.replace(/\s+/g, " ")}\n${errors.join(" ")}`);
    for (const page of pages.filter((one) => !one.isClosed())) console.error(`---- ${page.url()}\n${await page.innerText("body")}`);
    throw error;
  } finally {
    await Promise.all(pages.filter((one) => !one.isClosed()).map((page) => page.unrouteAll({ behavior: "ignoreErrors" })));
    await browser.close();
  }
}

// Times the overview of a large cluster, and prints rows of Markdown. `bench --only console` makes the cluster.

import { readFileSync } from "node:fs";
import { ctl, story, title } from "./browser.mjs";

const LOADS = 10;
const CHANGES = 30;

function print(what, unit, samples) {
  const sorted = samples.map(Math.round).sort((one, other) => one - other);
  console.log(`| ${what} | ${sorted[sorted.length >> 1]} ${unit} (${sorted[0]} to ${sorted.at(-1)}) |`);
}

/** Runs in the page. Returns the time of the first frame after the table has a text. */
async function drawn(text) {
  while (!document.querySelector("section table")?.textContent.includes(text)) await new Promise(requestAnimationFrame);
  await new Promise(requestAnimationFrame);
  return { sinceNavigation: performance.now(), at: Date.now() };
}

/** Returns a sum of the tab's process in MiB. The browser keeps a small spare one beside it. */
async function memory(browser, name) {
  const { processInfo } = await (await browser.newBrowserCDPSession()).send("SystemInfo.getProcessInfo");
  const read = ({ id }) => readFileSync(`/proc/${id}/smaps_rollup`, "utf8").match(`\n${name}: +(\\d+)`)[1] / 1024;
  return Math.max(...processInfo.filter(({ type }) => type === "renderer").map(read));
}

async function measure(open, browser) {
  let page = await open();
  await title(page, "Everything is healthy", { timeout: 600_000 });
  const [loads, changes, own, shared] = [[], [], [], []];
  for (let round = 0; round < LOADS; round++) {
    await page.close();
    page = await open();
    loads.push((await page.evaluate(drawn, "service-0")).sinceNavigation);
  }
  for (let round = 0; round < CHANGES; round++) {
    const began = Date.now();
    ctl(`service update service-${round} --desired-count ${11 + round} --no-wait`);
    changes.push((await page.evaluate(drawn, `of ${11 + round} tasks`)).at - began);
    own.push(await memory(browser, "Anonymous"));
    shared.push(await memory(browser, "Pss"));
  }
  print("from the link to the first table, with an empty cache", "ms", loads);
  print("from the start of `ctl service update` to the changed row", "ms", changes);
  print("the tab's own memory", "MiB", own);
  print("with its share of Chromium's code, PSS", "MiB", shared);
}

await story(measure, { hasContainers: false });

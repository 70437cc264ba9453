// After a failure, the pages show what runs, what has failed and why.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";

import { fill, follow, look, press, region, register, script, see, shell, story, visit } from "./browser.mjs";

/** @import {Page} from "playwright-core" */

/** @type {(version: string, migration: string) => void} */
function up(version, migration) {
  const services = {
    web: { image: `sample:${version}`, deploy: { update_config: { monitor: "0s" } } },
    migrate: { ...script(migration), "x-roadstead": { release: true } },
  };
  writeFileSync("compose.yaml", JSON.stringify({ name: "shop", services }));
  shell(`git add compose.yaml; git -c user.name=Test -c user.email=test@example.com commit -m 'Ship ${version}'; ctl up`);
}

/** @param {Page} page */
async function failedMigration(page) {
  await see(region(page, "Problems").getByRole("link"), /^shop-migrate \(/);
  await see(region(page, "Project shop"), "Ship v1");

  await visit(page, "project/default/shop");
  await see(region(page, "Last release"), /Job shop-migrate: .*3/);
  await see(region(page, "Last release"), "no such column");
  await see(region(page, "Running now"), "Ship v1");
  await see(region(page, "Services"), "sample:v1");
  await look(page, "project-failed", { quick: true });
}

/** @param {Page} page */
async function planBesideCrash(page) {
  register("crash", script("exit 1"));
  shell("ctl service create crash --task-definition crash --desired-count 3");
  await press(page, "Scale shop-web");
  await fill(page, "Tasks", 2);
  await see(page.getByRole("dialog"), "Would start 1 task and stop 0, keeping at least 1 running.");
  await press(page, "Cancel");
}

/** @param {Page} page */
async function restartKeepsImages(page) {
  let sent = "";
  page.on("websocket", (socket) => socket.on("framesent", ({ payload }) => (sent += payload)));
  await page.reload();
  await press(page, "Restart shop-web");
  await see(page.getByRole("dialog"), "ctl restart shop-web -p shop");
  await see(page.getByRole("dialog"), "Would start 1 task and stop 1");
  assert.match(sent, /keepImages\W+true/);
  await press(page, "Cancel");
}

/**
 * The cluster has one host, so no other service could start a task during its drain. The plan is therefore made up.
 * @param {Page} page
 */
async function drainBesideCrash(page) {
  const moves = [{ service: "web" }, { service: "crash" }, { service: "batch", displaced: true }];
  const plan = { moves, services: moves.map(({ service }) => ({ service })) };
  const shown = await page.evaluate(`import("./parts/plan.js").then(({ ofServices }) => ofServices(${JSON.stringify(plan)}, ["web"]))`);
  assert.deepEqual(shown, { moves: [moves[0], moves[2]], services: [{ service: "web" }, { service: "batch" }] });
}

/** @param {Page} page */
async function searchNamesProject(page) {
  await follow(page, "Search logs");
  await see(page, "shop-web in project shop");
}

shell("git init");
up("v1", "true");
assert.throws(() => up("v2", "echo no such column; exit 3"));
await story(async (/** @type {() => Promise<Page>} */ open) => {
  const page = await open();
  for (const step of [failedMigration, planBesideCrash, restartKeepsImages, drainBesideCrash, searchNamesProject]) await step(page);
});

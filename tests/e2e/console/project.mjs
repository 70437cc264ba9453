// Two releases of a project, a rollback, and the everyday changes on its page.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";

import { ctl, eventually, fill, follow, freePort, look, press, region, see, shell, story, title, visit } from "./browser.mjs";

/** @import {Page} from "playwright-core" */

const port = await freePort();

/** @param {string} version */
function up(version, flags = "") {
  const app = { image: `sample:${version}`, environment: { COLOUR: "blue", PASSWORD: "${PASSWORD}" }, stop_grace_period: "1s" };
  const deploy = { update_config: { monitor: "0s" } };
  // The second release's migration runs until the test ends it.
  const migration = version === "v1" ? "true" : "until test -e /done; do sleep 0.1; done";
  const services = {
    web: { ...app, deploy, ports: [{ published: port, target: 8080, app_protocol: "http" }] },
    worker: { ...app, deploy },
    db: { image: "sample:v1", deploy, volumes: ["data:/data"] },
    migrate: { image: "shell:1", command: ["/bin/sh", "-c", migration], "x-roadstead": { release: true } },
    report: { ...app, "x-roadstead": { schedule: "0 3 * * *" } },
  };
  writeFileSync("compose.yaml", JSON.stringify({ name: "shop", services, volumes: { data: {} } }));
  shell(`PASSWORD=hunter2 ctl up --secret PASSWORD ${flags}`);
}

const served = async () => (await (await fetch(`http://127.0.0.1:${port}/`)).text()).slice(0, 2);
/** @type {() => {steps: {tasks: string[]}[]}} */
const newest = () => ctl("ps --releases").releases[0];

/** @param {Page} page */
async function status(page) {
  await look(page, "overview-projects", { quick: true });
  await follow(page, "Project shop");
  await title(page, "shop");
  await page.locator(`a[href$=":${port}/"]`).waitFor();
  await see(region(page, "Jobs"), "shop-report");
  await see(region(page, "Volumes"), "shop_data");
  await look(page, "project", { quick: true });
}

/** @param {Page} page */
async function secondRelease(page) {
  up("v2", ">/dev/null 2>&1 &");
  await see(region(page, "Release 2"), "Waiting for the job");
  await see(region(page, "Release 2"), "sample:v1 → sample:v2");
  await look(page, "project-releasing", { quick: true });
  const [task] = newest().steps.flatMap(({ tasks }) => tasks);
  await eventually("the job", () => ctl(`task describe ${task}`).tasks[0].lastStatus === "RUNNING");
  shell(`ctl exec ${task} -- /bin/sh -c '>/done' || true`);
  await region(page, "Release 2").waitFor({ state: "detached" });
  assert.equal(await served(), "v2");
}

/** @param {Page} page */
async function everydayChanges(page) {
  const dialog = page.getByRole("dialog");
  await press(page, "Scale shop-worker");
  await fill(dialog, "Tasks", 2);
  await see(dialog, "The next ctl up sets the number");
  await press(dialog, "Scale");
  await see(region(page, "Services"), "2 of 2");

  await follow(page, "Variables");
  await press(page, "Set value PASSWORD");
  await fill(dialog, "Value", "rotated");
  await press(dialog, "Set value");
  await press(region(page, "shop-worker"), "Edit COLOUR");
  await fill(dialog, "Value", "<b>red</b>");
  await press(dialog, "Save and deploy");
  await page.getByLabel("Show the values").check();
  await see(region(page, "shop-worker"), "<b>red</b>");
  await look(page, "project-variables", { quick: true });
  assert.equal(shell("ctl secret get shop/env/PASSWORD"), "rotated");
  const [before, after] = [2, 3].map((revision) => ctl(`task-definition describe shop-worker:${revision}`).taskDefinition);
  assert.deepEqual([after.roadstead, after.containerDefinitions[0].secrets], [before.roadstead, before.containerDefinitions[0].secrets]);
}

/** @param {Page} page */
async function eventsAppearOnce(page) {
  assert.match(JSON.stringify(ctl("service describe shop-db").services[0].events), /has started 1 task/);
  await visit(page, "service/default/shop-db");
  await see(region(page, "Events"), "was placed on");
  assert.doesNotMatch(await region(page, "Events").innerText(), /has started 1 task/);
}

/** @param {Page} page */
async function rollback(page) {
  await visit(page, "project/default/shop/releases");
  await press(page, "Roll back to release 1");
  await see(page.getByRole("dialog"), "shop-web:2 → shop-web:1");
  await look(page, "project-rollback", { quick: true });
  await press(page.getByRole("dialog"), "Roll back");
  await see(page, "3 (current)");
  await see(page, "to return to release 1");
  await look(page, "project-releases", { quick: true });
  assert.equal(await served(), "v1");
}

up("v1");
await story(async (/** @type {() => Promise<Page>} */ open) => {
  const page = await open();
  for (const step of [status, secondRelease, everydayChanges, eventsAppearOnce, rollback]) await step(page);
});

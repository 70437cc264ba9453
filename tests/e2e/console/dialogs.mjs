// Dialogs and pages that need no running task: sessions, plans, secrets, roles and log filters.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";

import { ctl, eventually, fill, follow, freePort, press, region, see, shell, story, title, visit } from "./browser.mjs";

/** @import {Page} from "playwright-core" */

const token = (/** @type {Page} */ page) => page.evaluate(() => localStorage["roadstead-token"]);
const released = () => eventually("the release", () => ctl("releases").releases[0].status === "SUCCEEDED");

async function deploy() {
  const service = (/** @type {string} */ COLOUR) => ({ image: "shell:1", environment: { COLOUR }, deploy: { replicas: 0 } });
  const services = { web: { ...service("blue"), ports: [`${await freePort()}:80`] }, worker: service("green") };
  writeFileSync("compose.yaml", JSON.stringify({ name: "shop", services }));
  shell("ctl up");
}

/** @param {Page} page */
async function variableOfTwoServices(page) {
  await visit(page, "project/default/shop/variables");
  await page.getByRole("button", { name: "Edit COLOUR" }).first().click();
  await fill(page, "Value", "red");
  for (const name of ["shop-web", "shop-worker"]) await see(region(page, "Plan"), `service ${name}`);
  await press(page, "Cancel");
}

/** @param {Page} page */
async function rollbackNamesSecret(page) {
  const dialog = page.getByRole("dialog");
  await press(page, "Add variable");
  await fill(dialog, "Name", "TOKEN");
  await fill(dialog, "Value", "value\n");
  await dialog.getByLabel("Store as a secret").check();
  await press(dialog, "Add variable");
  await dialog.waitFor({ state: "detached" });
  await released();
  assert.equal(ctl("secret get shop/env/TOKEN").SecretString, "value");

  await follow(page, "Releases");
  await press(page, "Roll back to release 1");
  await see(region(page, "Plan"), "secret variable TOKEN");

  // A plan that is out of date is not submitted.
  const outcome = await page.evaluate(async (path) => {
    const { submitRelease } = await import(path);
    const request = { cluster: "default", rollback: { project: "shop", number: 1 } };
    return submitRelease(request, { changes: [] }).catch((/** @type {Error} */ error) => error.message);
  }, "./parts/release.js");
  assert.match(outcome, /the plan has changed/);
  await press(page, "Cancel");
}

/** @param {Page} page */
async function tcpPort(page) {
  await follow(page, "Status");
  await see(region(page, "Usage"), "Requests are not measured");
  await see(region(page, "Services"), "shell:1 (not running)");
}

/** @param {Page} page */
async function logFilters(page) {
  const project = page.getByLabel("Project", { exact: true });
  await follow(page, "Search logs");
  await see(page, "ctl logs --project shop");
  await follow(page, "Search");
  await see(page, "ctl logs '*'");
  assert.equal(await project.inputValue(), "");

  await visit(page, "logs?project=shop");
  await see(page, "ctl logs --project shop");
  await fill(page, "Services or log groups", "other");
  await page.keyboard.press("Tab");
  await see(page, "ctl logs other --cluster");
  assert.equal(await project.inputValue(), "");
}

/** @param {Page} page */
async function secretWithNewline(page) {
  await visit(page, "manage/secrets");
  for (const [name, typed, stored] of [
    ["line", "value\n", "value"],
    ["key", "first\nsecond\n", "first\nsecond\n"],
  ]) {
    await press(page, "Create secret");
    await fill(page, "Name", name);
    await fill(page, "Value", typed);
    await press(page.getByRole("dialog"), "Create secret");
    await page.getByRole("dialog").waitFor({ state: "detached" });
    assert.equal(ctl(`secret get ${name}`).SecretString, stored);
  }
}

/** @param {Page} page */
async function changeRole(page) {
  shell("ctl operator grant ana --role operator --cluster default");
  await visit(page, "manage/people");
  await press(page, "Change role ana");
  await page.getByLabel("Role", { exact: true }).selectOption("viewer");
  await page.getByLabel("Scope").selectOption("");
  await see(page, "Removes: Operator in default.");
  await press(page.getByRole("dialog"), "Change role");
  await page.getByRole("cell", { name: "Viewer in all clusters", exact: true }).waitFor();
}

/** @param {Page} first */
async function twoLinks(first) {
  const [{ url }, replaced] = [ctl("console --user ana"), await token(first)];
  const second = await first.context().newPage();
  await second.goto(url);
  await see(first, "You do not have permission to view this.");
  assert.doesNotMatch(await first.innerText("main"), /not authorized/);

  await second.goto(url);
  await see(second, /This link was used already.*You are still logged in as .*ana/);

  // Logging out reloads the page, and Chromium never finishes closing a page that is reloading.
  await Promise.all([second.waitForEvent("load"), press(second, "Log out")]);
  await title(first, "Log in");
  await second.close();
  await first.evaluate((token) => (localStorage["roadstead-token"] = token), replaced);
  await first.reload();
  await see(first, "Your session has ended.");
}

await deploy();
await story(
  async (/** @type {() => Promise<Page>} */ open) => {
    const page = await open();
    const steps = [variableOfTwoServices, rollbackNamesSecret, tcpPort, logFilters, secretWithNewline, changeRole, twoLinks];
    for (const step of steps) await step(page);
  },
  { hasContainers: false },
);

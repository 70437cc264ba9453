// From an empty cluster to a service that responds, by the forms. Then a wrong setting is corrected, and a revision is rolled back.

import assert from "node:assert/strict";

import { button, ctl, eventually, fill, follow, freePort, look, press, region, see, shell, story, title, visit } from "./browser.mjs";

/** @import {Page} from "playwright-core" */

const ODD = `it's "$(exit 1)" <b>=1`;
const port = await freePort();

const service = (/** @type {string} */ name) => ctl(`service describe ${name} --cluster production`).services[0];
const alarms = () => ctl("alarm list").MetricAlarms;

/** @param {Page} page */
async function repositoryAndCluster(page) {
  await follow(page, "Create your first service.");
  await button(page, "Create repository").waitFor();
  await look(page, "repository");
  await press(page, "Create repository");
  await see(page, "Created repository my-app.");
  await press(page, "Create cluster");
  await see(page, "Created cluster production.");

  const [, image] = (await region(page, "Push an image").innerText()).match(/docker push (\S+)/) ?? [];
  const { username, password } = ctl("registry login");
  shell(`sample-service image --version pushed --output image.tar
    skopeo --insecure-policy copy --dest-tls-verify=false --dest-creds ${username}:${password} oci-archive:image.tar docker://${image}`);
  await see(page, "It has 1 image.");
}

/** @param {Page} page */
async function createWithWrongPort(page) {
  await fill(page, "Service name", "shop");
  await fill(page, "Environment", `PORT=8080\nODD=${ODD}`);
  await fill(page, "HTTP port", port);
  await fill(page, "Health check path", "/wrong");
  await see(region(page, "Plan"), "target group shop");
  await look(page, "create-service");
  await press(page, "Create service");
  await title(page, "shop");

  await eventually("the service", () => ctl("service list --cluster production").serviceArns.length > 0);
  assert.equal(service("shop").deploymentConfiguration.deploymentCircuitBreaker.rollback, true);
  assert.deepEqual(alarms(), []);
}

/** @param {Page} page */
async function correctSettings(page) {
  await visit(page, "service/production/shop/settings");
  assert.equal(await page.getByLabel("Health check path").inputValue(), "/wrong");
  assert((await page.getByLabel("Environment").inputValue()).includes(`ODD=${ODD}`));
  await see(region(page, "Plan"), "Nothing would change.");
  await fill(page, "Container port", 8080);
  await fill(page, "Health check path", "/health");
  await see(region(page, "Plan"), "/wrong → /health");
  await press(page, "Save and deploy");

  await see(region(page, "Last release"), "Succeeded");
  assert.match(await (await fetch(`http://127.0.0.1:${port}/`)).text(), /pushed/);
}

/** @param {Page} page */
async function secondService(page) {
  shell("ctl target-group create taken");
  await visit(page, "create/service");
  await fill(page, "Service name", "shop");
  await see(page, "A service or project named shop already exists.");
  assert(await button(page, "Create service").isDisabled());
  assert.equal(await page.getByLabel("HTTP port").inputValue(), "");

  await fill(page, "Service name", "taken");
  await fill(page, "HTTP port", await freePort());
  await see(page, "A target group named taken already exists.");

  await fill(page, "Service name", "worker");
  await fill(page, "HTTP port", "");
  await page.getByLabel("Enable auto scaling").check();
  await see(region(page, "Plan"), "service worker");
  await press(page, "Create service");
  await see(region(page, "Last release"), "Succeeded");
  assert.deepEqual(service("worker").loadBalancers, []);
}

/** @param {Page} page */
async function autoScaling(page) {
  await visit(page, "service/production/worker");
  await see(page, "1 to 10 tasks");
  await follow(page, "Change");
  await fill(page, "Desired count", 3);
  await see(region(page, "Number of tasks"), "Auto scaling keeps this service at 1 to 10 tasks");

  await see(region(page, "Number of tasks"), "This deletes scaling policy cpu.");
  await press(page, "Turn off auto scaling");
  await press(page, "Yes, turn off auto scaling");
  await eventually("the end of auto scaling", () => !alarms().length);

  await follow(page, "Settings");
  await page.getByLabel("Enable auto scaling").check();
  await press(page, "Save and deploy");
  await eventually("new alarms", () => alarms().length > 0);
}

/** @param {Page} page */
async function storedVariable(page) {
  shell("ctl env set LEVEL=debug -p worker --cluster production");
  assert.match(JSON.stringify(ctl("task-definition describe worker")), /LEVEL/);
  await visit(page, "service/production/worker/settings");
  await see(region(page, "Plan"), "Nothing would change.");
}

/** @param {Page} page */
async function revisionAndRollback(page) {
  await visit(page, "service/production/shop/change");
  await follow(page, "Create a revision from shop:2");
  await fill(page, "JSON", (await page.getByLabel("JSON").inputValue()).replace("portMappings", "port_mappings"));
  await see(page.getByRole("status"), /port_mappings.*portMappings/);
  assert(await button(page, "Register task definition").isDisabled());
  await fill(page, "JSON", `\ufeff${(await page.getByLabel("JSON").inputValue()).replace("port_mappings", "portMappings")}`);
  await fill(page, "Environment", "PORT=8080");
  await see(page, "It becomes shop:3.");
  await look(page, "definition");
  await press(page, "Register task definition");
  await see(region(page, "Revision"), "Would start 1 task and stop 1, keeping at least 1 running.");
  await look(page, "change");
  await press(page, "Deploy shop:3");
  await region(page, "Receipt").waitFor();
  await press(page, "Roll back to shop:2");
  await follow(page, "Follow the rollback");
  await title(page, "Rollback to shop:2");
}

/** @param {Page} page */
async function maskedVariables(page) {
  await follow(page, "Definitions");
  await follow(page, "shop");
  await see(region(page, "Compare").locator("del"), "***");
  await press(page, "Show environment values");
  await see(region(page, "Compare").locator("del"), ODD);
}

/** @param {Page} page */
async function deleteService(page) {
  await visit(page, "service/production/worker/change");
  await see(region(page, "Restart or delete"), "Its auto scaling is deleted too.");
  await press(page, "Delete service");
  await press(page, "Yes, delete service");
  await eventually("the deletion of its alarms", () => !alarms().length);
}

/** @param {Page} page */
async function closePort(page) {
  await visit(page, "service/production/shop/settings");
  await fill(page, "HTTP port", "");
  await see(region(page, "Plan"), `listener shop:${port}`);
}

await story(async (/** @type {() => Promise<Page>} */ open) => {
  const page = await open();
  const steps = [
    repositoryAndCluster,
    createWithWrongPort,
    correctSettings,
    secondService,
    autoScaling,
    storedVariable,
    revisionAndRollback,
    maskedVariables,
    deleteService,
    closePort,
  ];
  for (const step of steps) await step(page);
});

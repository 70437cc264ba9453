// A project's card and page: two releases, a rollback, and changes to its variables.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";

import { ctl, eventually, fill, follow, freePort, look, press, region, see, shell, story, title, visit } from "./browser.mjs";

/** @import {Page} from "playwright-core" */

const MARKUP = "<img src=x onerror=alert(1)>";
const port = await freePort();

/** @param {string} version */
function up(version, flags = "") {
  const app = { image: `sample:${version}`, environment: { COLOUR: "blue", PASSWORD: "${PASSWORD}" }, stop_grace_period: "1s" };
  const deploy = { update_config: { monitor: "0s" } };
  // The second release waits for the test twice: in its migration, and in its worker's health check.
  const migration = version === "v1" ? "true" : "until test -e /done; do sleep 0.1; done";
  const healthcheck = { test: ["CMD", "/bin/sh", "-c", "test -e /done"], interval: "1s", retries: 100 };
  const worker = version === "v1" ? {} : { image: "shell:1", command: ["/bin/sh", "-c", "sleep 600"], healthcheck };
  const services = {
    web: { ...app, deploy, ports: [{ published: port, target: 8080, app_protocol: "http" }] },
    worker: { ...app, deploy, ...worker },
    db: { image: "sample:v1", deploy, volumes: ["data:/data"] },
    migrate: { image: "shell:1", command: ["/bin/sh", "-c", migration], "x-roadstead": { release: true } },
    report: { ...app, "x-roadstead": { schedule: "0 3 * * *" } },
  };
  writeFileSync("compose.yaml", JSON.stringify({ name: "shop", services, volumes: { data: {} } }));
  shell(`git add compose.yaml; git -c user.name=Test -c user.email=test@example.com commit -m 'Ship ${version} ${MARKUP}'`);
  shell(`PASSWORD=hunter2 ctl up --secret PASSWORD ${flags}`);
}

const served = async () => (await (await fetch(`http://127.0.0.1:${port}/`)).text()).slice(0, 2);
const password = () => shell("ctl secret get shop/env/PASSWORD");
/** @type {() => {status: string, steps: {tasks: string[]}[]}} */
const newest = () => ctl("ps --releases").releases[0];
/** @type {(page: Page, number: number) => import("playwright-core").Locator} */
const historyRow = (page, number) => page.getByRole("row", { name: new RegExp(`^#${number} `) });

/** @param {string} task */
async function unblock(task) {
  await eventually("a running task", () => ctl(`task describe ${task}`).tasks[0].lastStatus === "RUNNING");
  shell(`ctl exec ${task} -- /bin/sh -c '>/done' || true`);
}

/** Gives two listeners certificates that expire soon. */
async function addExpiringCertificates() {
  shell("ctl load-balancer create other");
  for (const domain of ["a.example", "b.example"]) {
    shell(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 5 -subj /CN=${domain} \
        -addext subjectAltName=DNS:${domain} -addext basicConstraints=CA:FALSE -keyout key.pem -out chain.pem
      ctl certificate import --certificate chain.pem --private-key key.pem
      ctl listener create --load-balancer other --port ${await freePort()} --certificate ${domain} --fixed-response 404`);
  }
}

/** @param {Page} page */
async function home(page) {
  await see(region(page, "Problems"), "2 certificates");
  assert.equal(await page.getByText("It expires soon").count(), 1);

  const card = region(page, "Project shop");
  await see(card, `Ship v1 ${MARKUP}`);
  await card.locator(`a[href$=":${port}/"]`).waitFor();
  await card
    .locator(`a[href="https://github.com/acme/shop/commit/${shell("git rev-parse HEAD")}"]`)
    .first()
    .waitFor();
  await card.getByRole("img", { name: "Requests per second" }).waitFor();
  await look(page, "overview-projects", { quick: true });

  await follow(card, "staging");
  await title(page, "shop-staging");
}

/** @param {Page} page */
async function stagingVariable(page) {
  const dialog = page.getByRole("dialog");
  await follow(page, "Variables");
  await press(page, "Add variable");
  await fill(dialog, "Name", "TOKEN");
  await fill(dialog, "Value", "staging-only");
  await dialog.getByLabel("Store as a secret").check();
  await press(dialog, "Add variable");
  await see(page.getByRole("row", { name: "TOKEN" }), "Secret");

  await follow(page, "production");
  await see(region(page, "Variables"), "PASSWORD");
  assert.doesNotMatch(await region(page, "Variables").innerText(), /TOKEN/);
  await follow(page, "Status");
}

/** @param {Page} page */
async function status(page) {
  const lane = (/** @type {string} */ name) => region(page, "Services").getByRole("listitem").filter({ hasText: name });
  await lane("shop-web").locator(`a[href$=":${port}/"]`).waitFor();
  await see(lane("shop-db"), "shop_data");
  await see(lane("shop-report"), "Scheduled job");
  await see(page.getByRole("figure", { name: "Latency" }), "#1");
  await see(region(page, "Live logs"), "v1 serves on port");
  await look(page, "project", { quick: true });
}

/** @param {Page} page */
async function secondRelease(page) {
  const progress = region(page, "Release 2");
  up("v2", ">/dev/null 2>&1 &");
  await see(progress, "Waiting for the job");
  await progress.getByText("steps done").click();
  await see(progress, "sample:v1 → sample:v2");
  await unblock(newest().steps.flatMap(({ tasks }) => tasks)[0]);

  await see(progress, "100 % of the traffic on shop-web:2");
  await see(progress, "100 % on shop-worker:1");
  await see(region(page, "Live logs"), "v2 serves on port");
  await look(page, "project-releasing", { quick: true });

  /** @type {{taskArn: string, taskDefinitionArn: string}[]} */
  const workers = ctl(`task describe ${ctl("task list --service shop-worker").taskArns.join(" ")}`).tasks;
  await unblock(workers.filter(({ taskDefinitionArn }) => taskDefinitionArn.endsWith(":2"))[0].taskArn);
  await progress.waitFor({ state: "detached" });
  assert.equal(await served(), "v2");
}

/** @param {Page} page */
async function scale(page) {
  const dialog = page.getByRole("dialog");
  await press(page, "Scale shop-web");
  await fill(dialog, "Tasks", 2);
  await see(dialog, "The next ctl up sets the number");
  await press(dialog, "Scale");
  await see(region(page, "Services"), "2 of 2");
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
  await see(page.getByRole("dialog"), "Ship v1");
  await see(page.getByRole("dialog"), "shop-web:2 → shop-web:1");
  await press(page.getByRole("dialog"), "Roll back to release 1");
  await see(historyRow(page, 3), "Current");
  await see(historyRow(page, 3), "Returns to release 1");
  await see(historyRow(page, 2), "Undone");
  await see(historyRow(page, 2), "Ship v2");
  await look(page, "project-releases", { quick: true });
  assert.equal(await served(), "v1");
}

/** @param {Page} page */
async function variablesAfterRollback(page) {
  const dialog = page.getByRole("dialog");
  const colour = page.getByRole("row", { name: "COLOUR" });
  await follow(page, "Variables");
  await see(colour, "Compose or project file");
  await press(page, "Edit COLOUR");
  await fill(dialog, "Value", "<b>red</b>");
  await press(dialog, "Save and deploy");
  await page.getByLabel("Show values").check();
  await see(colour, "<b>red</b>");
  await see(colour, "Stored in the cluster");
  await look(page, "project-variables", { quick: true });

  await eventually("release 4", () => newest().status === "SUCCEEDED");
  assert.equal(await served(), "v1");
  await press(page, "Edit PASSWORD");
  await fill(dialog, "Value", "rotated");
  assert.doesNotMatch(await dialog.locator(".command").innerText(), /rotated/);
  await press(dialog, "Save and deploy");
  await eventually("the new secret", () => password() === "rotated");
}

/** @param {Page} page */
async function restoreSecretOnRequest(page) {
  const dialog = page.getByRole("dialog");
  const restore = dialog.getByLabel("Restore the earlier value of PASSWORD");
  await follow(page, "Releases");
  await see(historyRow(page, 5), "Sets PASSWORD");
  await press(page, "Roll back to release 4");
  assert.equal(await restore.isChecked(), false);
  await restore.check();
  await see(dialog, "--restore-secrets");
  await look(page, "project-rollback", { quick: true });
  await press(dialog, "Roll back to release 4");
  await eventually("the earlier secret", () => password() === "hunter2");
}

shell("git init; git remote add origin https://github.com/acme/shop.git");
up("v1");
shell("ctl env set COLOUR=green --environment staging");
await addExpiringCertificates();
await story(async (/** @type {() => Promise<Page>} */ open) => {
  const page = await open();
  const steps = [
    home,
    stagingVariable,
    status,
    secondRelease,
    scale,
    eventsAppearOnce,
    rollback,
    variablesAfterRollback,
    restoreSecretOnRequest,
  ];
  for (const step of steps) await step(page);
});

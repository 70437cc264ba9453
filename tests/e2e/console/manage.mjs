// An operator manages each kind of resource. A viewer then gets the same pages without their buttons.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { resolve } from "node:path";
import {
  button,
  ctl,
  eventually,
  fill,
  follow,
  freePort,
  look,
  press,
  region,
  register,
  script,
  see,
  settled,
  shell,
  story,
  title,
  visit,
} from "./browser.mjs";
import { HIDDEN, MARKUP, createResources, createStacks } from "./resources.mjs";

/** @import {Locator, Page} from "playwright-core" */

const [port, webhookPort] = [await freePort(), await freePort()];
const webhook = `http://127.0.0.1:${webhookPort}/${HIDDEN}`;
await once(
  createServer((_, response) => response.setHeader("connection", "close").end("ok"))
    .listen(webhookPort, "127.0.0.1")
    .unref(),
  "listening",
);

/** @type {(page: Page, name: string) => Promise<void>} */
const inspect = (page, name) => look(page, name, { quick: true });

/**
 * Opens a dialog, fills it in and submits it. `outcome` is the text of a dialog that stays open.
 * @type {(page: Page, name: string, values?: Record<string, string | number>, outcome?: string | RegExp) => Promise<void>}
 */
async function submit(page, name, values = {}, outcome) {
  await press(page, name);
  const dialog = page.getByRole("dialog");
  for (const [label, value] of Object.entries(values)) {
    const field = dialog.getByLabel(label, { exact: true });
    if (await field.evaluate((element) => element.matches("select"))) await field.selectOption(String(value));
    else await field.fill(String(value));
  }
  await dialog.locator("form button").press("Enter");
  if (outcome) {
    await see(dialog, outcome);
    await inspect(page, name.toLowerCase().replaceAll(" ", "-"));
    await page.keyboard.press("Escape");
  }
  await dialog.waitFor({ state: "detached" });
}

/**
 * Opens a dialog, checks that it has a text, and cancels it.
 * @type {(within: Page | Locator, name: string, text: string | RegExp, values?: Record<string, string>) => Promise<void>}
 */
async function preview(within, name, text, values = {}) {
  await settled(within);
  await press(within, name);
  const dialog = within.getByRole("dialog");
  for (const [label, value] of Object.entries(values)) await fill(dialog, label, value);
  await see(dialog, text);
  await press(dialog, "Cancel");
  await dialog.waitFor({ state: "detached" });
}

/**
 * Calls an operation over the page's connection, and returns its error code.
 * @type {(page: Page, operation: string, input: object) => Promise<string>}
 */
const errorCode = (page, ...call) =>
  page.evaluate(`import("./connection.js").then(({ call }) => call(...${JSON.stringify(call)})).then(() => "none", (error) => error.code)`);

/** @param {Page} page */
async function routing(page) {
  await visit(page, "manage/certificates");
  await see(page, "No certificates.");
  await submit(page, "Import certificate", {
    "Certificate and chain (PEM)": readFileSync("chain.pem", "utf8"),
    "Private key (PEM)": readFileSync("key.pem", "utf8"),
  });
  await see(page, "90 days left");
  await inspect(page, "certificates");
  await follow(page, "Load balancers");
  await see(page, `HTTP ${port}`);
  await inspect(page, "load-balancers");
  await follow(page, "main");
  await submit(page, "Add rule", { Path: "/admin/*", Action: "Fixed response", "Status code": 403 });
  await eventually("the rule", async () => (await fetch(`http://127.0.0.1:${port}/admin/`)).status === 403);
  await submit(page, "Add rule", { Host: "shop.example", Priority: 10 }, /in use/);
  await submit(page, "Add listener", { Port: await freePort(), Certificate: "shop.example" });
  await see(region(page, "HTTPS"), "shop.example");
  await inspect(page, "listeners");
  await preview(page, `Delete main:${port}:10`, "if path is /admin/*, respond with 403");
  await submit(page, `Delete main:${port}:10`);
  assert.equal(ctl(`rule list main:${port}`).Rules.length, 1);
  await preview(region(page, `HTTP ${port}`), "Delete listener", "forward to web");
  await submit(page, "Delete load balancer", {}, "has no other route for requests to target group 'web'");
  await follow(page, "Overview");
  await region(page, "Health").getByRole("link", { name: "shop.example" }).click();
  await see(page, "Manual (imported)");
  await preview(page, "Delete certificate", "in use by load balancer main");
  await inspect(page, "certificate");
}

/** @param {Page} page */
async function images(page) {
  await visit(page, "manage/images");
  await see(page, "shop/web");
  await inspect(page, "repositories");
  await follow(page, "shop/web");
  await see(page, "1 CRITICAL");
  await inspect(page, "images");
  await follow(page, "1.0");
  await see(region(page, "Findings"), MARKUP);
  await inspect(page, "findings");
  await follow(page, "shop/web");
  await preview(page, "Delete repository", "the repository and its 1 image");
  await preview(page, "Delete 1.0", "with its tags: 1.0");
  await submit(page, "Delete 1.0");
  await see(page, "No images.");
}

/** @param {Page} page */
async function secretsAndVolumes(page) {
  await visit(page, "manage/secrets");
  await submit(page, "Create secret", { Name: "prod/db", Value: "first" });
  await submit(page, "Set value prod/db", { Value: HIDDEN });
  await inspect(page, "secrets");
  assert.equal(await errorCode(page, "secretsmanager:GetSecretValue", { SecretId: "prod/db" }), "InvalidParameterException");

  await visit(page, "create/definition");
  const form = {
    Image: "shell:1",
    Command: '/bin/sh\n-c\necho "$PASSWORD" >/data/password',
    Secrets: "PASSWORD=prod/db",
    Volumes: "uploads:/data",
    "Health check": "true",
  };
  for (const [label, value] of Object.entries(form)) await fill(page, label, value);
  await press(page, "Register task definition");
  await region(page, "my-app-task:1").waitFor();
  assert.deepEqual(ctl("task-definition describe my-app-task").taskDefinition.containerDefinitions[0].healthCheck.command, [
    "CMD-SHELL",
    "true",
  ]);
  shell("ctl task run my-app-task --wait; ctl volume backup uploads uploads.tar");
  assert.equal(shell("tar -xOf uploads.tar"), HIDDEN);

  await visit(page, "manage/volumes");
  await see(page, "Unused");
  await inspect(page, "volumes");
  await follow(page, "uploads");
  await see(page, "It has no off-host snapshots.");
  await submit(page, "Take snapshot");
  await see(page, "Manual");
  await inspect(page, "volume");
  await visit(page, "manage/volumes");
  await press(page, "Delete uploads");
  await see(page, "Its files and snapshots are destroyed after 7 days.");
  await inspect(page, "confirmation");
  await press(page, "Cancel");
  await submit(page, "Delete uploads");
  await see(page, "No volumes.");
  await follow(page, "Secrets");
  register("reader", { ...script("true"), secrets: [{ name: "PASSWORD", valueFrom: "prod/db" }] });
  shell("ctl service create reader --task-definition reader --desired-count 0");
  await submit(page, "Delete prod/db", {}, "Service reader in cluster default needs secret prod/db.");
  shell("ctl service delete reader");
  await submit(page, "Delete prod/db");
  await see(page, "No secrets.");
}

/** @param {Page} page */
async function schedules(page) {
  shell("ctl schedule run nightly-report");
  await follow(page, "Overview");
  await follow(page, "nightly-report");
  await submit(page, "Run now");
  await see(page.locator(".title"), "2 failed runs");

  // A later success does not hide the failures.
  register("report", script("true"));
  shell("ctl schedule set nightly-report report --when 'rate(1 day)'; ctl schedule run nightly-report");
  await follow(page, "Schedules");
  await see(page, "An earlier run failed");
  await inspect(page, "schedules");
  await follow(page, "Overview");
  await see(region(page, "Health"), "2 failed runs");
  await follow(page, "nightly-report");
  await see(region(page, "Runs"), "Finished");
  await inspect(page, "schedule");
  await press(page, "Acknowledge 2 failed runs");
  await see(page.locator(".title"), "Active");
}

/** @param {Page} page */
async function monitoring(page) {
  await visit(page, "manage/alarms");
  await see(page, "CPUUtilization > 90 for 5 min");
  await inspect(page, "alarms");
  await preview(page, "Create alarm", "It removes the actions: Notify", { Name: "web-cpu" });
  await follow(page, "web-cpu");
  await see(page, `Notify http://127.0.0.1:${webhookPort}`);
  await inspect(page, "alarm");
  await preview(page, "Delete alarm", "These actions no longer run: Notify");
  await submit(page, "Delete alarm");
  await see(page, "No alarms.");

  await follow(page, "Notifications");
  await submit(page, "Add channel", { Name: "on-call", URL: webhook });
  await submit(page, "Test on-call", {}, "The channel accepted the message.");
  await preview(page, "Delete on-call", "It is the only channel");
  await submit(page, "Add silence", { Name: "web", Reason: MARKUP });
  await see(region(page, "Silences"), MARKUP);
  await inspect(page, "notifications");

  await follow(page, "Backups");
  await see(page, "Backups are not scheduled.");
  const key = shell("mkdir backups; ctl backup key backup.key").match(/age1\w+/)?.[0] ?? "";
  await submit(page, "Schedule backups", { Destination: resolve("backups"), "Public key": key });
}

/** @param {Page} page */
async function servicesAndHosts(page) {
  await follow(page, "Projects");
  await see(region(page, "Project shop"), "1 service");
  await inspect(page, "projects");
  await follow(page, "shop");
  await follow(page, "web");
  await see(page, "sample:v1");
  await page.locator(`a[href^="http://"][href$=":${port}/"]`).waitFor();
  await see(region(page, "Events"), "Service web registered 1 target in target group web.");
  assert.doesNotMatch(await region(page, "Events").innerText(), /arn:|\((service|task) /);
  await follow(page, "Hosts");
  await see(page, /\d+ % of [\d.,]+ GiB/);
  await inspect(page, "usage");
  await visit(page, "manage/backups");
  await see(page, "The last backup succeeded");
  await preview(page, "Turn off backups", `written to ${resolve("backups")}`);
  await inspect(page, "backups");
}

/** @param {Page} page */
async function stacks(page) {
  createStacks();
  await visit(page, "manage/stacks");
  await see(page, "Rollback complete");
  await inspect(page, "stacks");
  await follow(page, "Jobs");
  await see(page, MARKUP);
  await see(region(page, "Resources"), "AWS::ECS::Service");
  await see(region(page, "Events"), "Create complete");
  await inspect(page, "stack");
  await follow(page, "worker");
  await follow(page, "Jobs");
  await title(page, "Jobs");

  await visit(page, "");
  await follow(page, "Broken");
  await see(region(page, "Resources"), "Create failed");
  await see(region(page, "Resources"), "between /16 and /28");
}

/** @type {(page: Page, open: (url: string) => Promise<Page>) => Promise<void>} */
async function people(page, open) {
  await visit(page, "manage/people");
  await submit(page, "Grant role", { Name: "ana" });
  await see(page, "Viewer in all clusters");
  await inspect(page, "people");

  const viewer = await open(ctl("console --user ana").url);
  await see(viewer, "1 service");
  await visit(viewer, "manage/people");
  await see(viewer, "You do not have permission to view this.");
  await inspect(viewer, "denied");
  await visit(viewer, "manage/schedules/default/nightly-report");
  await see(viewer, "Failed, acknowledged");
  await settled(viewer);
  assert.deepEqual(await viewer.locator("main button").allInnerTexts(), []);
  for (const operation of ["AcknowledgeRuns", "RunSchedule", "RemoveVolume", "PutSilence", "PutOperator"])
    assert.equal(await errorCode(viewer, operation, { name: "nightly-report" }), "AccessDeniedException", operation);

  await submit(page, "Change role ana", { Role: "operator" });
  await button(viewer, "Run now").waitFor();
  await submit(viewer, "Delete schedule");
  await see(viewer, "No schedules.");
  await see(page, "Operator in all clusters");
  await preview(page, "Grant role", "Removes: Operator in all clusters.", { Name: "ana" });
  await submit(page, "Remove ana");
  await see(page, "Removed ana and 0 access keys.");
  await title(viewer, "Log in");
}

await story(async (/** @type {(url?: string) => Promise<Page>} */ open) => {
  createResources(port, webhook);
  const page = await open();
  await see(page, "1 service");
  let received = "";
  page.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => (received += payload)));
  await page.reload();
  for (const step of [routing, images, secretsAndVolumes, schedules, monitoring, servicesAndHosts, stacks, people]) await step(page, open);
  assert(received.includes("prod/db") && !received.includes(HIDDEN), "the page received a secret");
});

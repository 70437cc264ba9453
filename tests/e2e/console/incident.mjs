// A night on call: a canary that answers with errors, a worker that crashes, a search in logs, a shell, a drain.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import {
  commandOf,
  ctl,
  eventually,
  fill,
  follow,
  freePort,
  look,
  pictures,
  press,
  region,
  register,
  script,
  see,
  shell,
  story,
  title,
  visit,
} from "./browser.mjs";

const MARKUP = "<img src=x onerror=alert(1)>";

function startServices(port) {
  const portMappings = [{ containerPort: 8080 }];
  register("web", { image: "sample:v1", portMappings });
  register("web", { image: "sample:v2", portMappings, environment: [{ name: "FAIL_EVERY", value: "4" }] });
  register("mailer", script(`echo 'from: ${MARKUP}'; n=0; while sleep 1; do n=$((n+1)); echo "sent message $n"; done`));
  register(
    "billing",
    script("echo 'billing 4.2 starts'; echo 'connecting to db:5432'; echo 'FATAL: no password for db'; echo 'giving up'; exit 3"),
  );
  shell(`ctl load-balancer create main
    for group in blue green; do ctl target-group create $group --health-check-path /health; done
    ctl listener create --load-balancer main --port ${port} --target-group blue
    ctl service create mailer --task-definition mailer --desired-count 2
    ctl service create web --task-definition web:1 --desired-count 2 --load-balancer blue:web:8080 --wait`);
}

async function readLogsAndOpenShell(page) {
  // By the keyboard alone.
  await page.keyboard.type("/mail");
  await page.getByRole("link", { name: "web" }).waitFor({ state: "detached" });
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("Enter");
  await title(page, /^mailer$/);
  await follow(page, "Logs");
  await see(page, "Following 2 of 2 logs.");
  await see(page, MARKUP);
  const lines = () => page.locator(".line").allInnerTexts();
  const before = (await lines()).length;
  await eventually("new lines", async () => (await lines()).length > before + 2);
  assert.equal(new Set((await lines()).map((line) => line.match(/\w+\/mailer/)[0])).size, 2);
  await look(page, "logs");

  await follow(page, "Status");
  await region(page, "Tasks").getByRole("link").first().click();
  await press(page, "Open a shell");
  const terminal = page.frameLocator("iframe");
  await see(terminal, "/ #");
  await page.keyboard.type("echo answer-$((6 * 7)); echo from the shell >/proc/1/fd/1\n");
  await see(terminal, "answer-42");
  await see(region(page, "Log"), "from the shell");
  await look(page, "task");
  await page.keyboard.type("exit 5\n");
  await see(terminal, "exit code 5");
  await press(page, "Stop task");
  await press(page, "Yes, stop task");
  await see(page.locator(".title"), "Stopped");
}

async function seeWhatIsBroken(page) {
  await follow(page, "Overview");
  shell(`ctl service update web --task-definition web:2 --alternate-target-group green --canary 25%:10m --when-worse report --no-wait
    ctl service create billing --task-definition billing`);
  await title(page, "billing is down, web is degraded");
  const first = region(page, "Problems").locator(".problem").first();
  await see(first, "exit code 3");
  await see(first, "FATAL: no password for db");
  await see(page, /\d+ % of its requests failed in the last minute/);
  await see(page, "The loss of one host would cause an outage");
  await look(page, "overview");
}

async function searchTasksThatAreGone(page) {
  await follow(page, "billing");
  await look(page, "crash");
  ctl("service delete billing --force");
  await see(page.locator(".title"), "Deleted");
  await follow(page, "Logs");
  await fill(page, "Search the log", "fatal");
  await press(page, "Search");
  await see(page.locator("mark"), "FATAL");
  assert.match(await page.locator(".log").last().innerText(), /connecting to db[^]*FATAL[^]*giving up/);
  await look(page, "search");
  await follow(page, "Search");
  await fill(page, "Services or log groups", "billing web");
  await fill(page, "Search the log", "serves on port");
  await press(page, "Search");
  await see(page.locator("mark"), "serves on port");
  await page.locator('.histogram rect[height="100"]').first().click();
  await see(page, "Show the whole time range");
  await see(page.getByRole("status"), /\d match/);
  await look(page, "logs");
  await page.getByLabel("Syntax").selectOption("query");
  await fill(page, "Search the log", "stats count(*) by @service");
  await press(page, "Search");
  await see(page.getByRole("status"), "2 rows.");
  await see(page.getByRole("rowheader"), "billing");
}

async function rollBack(page) {
  await follow(page, "Overview");
  await follow(page, "web");
  await look(page, "service");
  await follow(page, "Follow the deployment of web:2");
  await see(page, "The new revision has more errors than the old one.");
  await see(region(page, "Old revision"), "75 % of the traffic");
  await see(region(page, "Old revision"), /^0 %$/);
  await see(region(page, "New revision"), /^2\d(\.\d)? %$/);
  const requests = () => region(page, "New revision").getByRole("definition").nth(1).innerText();
  const before = await requests();
  await eventually("counts that go on after the verdict", async () => (await requests()) !== before);
  await see(region(page, "What changes"), "FAIL_EVERY");
  assert.match(await region(page, "What changes").innerText(), /FAIL_EVERY[^]*\*\*\*/);
  await eventually("three charts of both revisions", async () => (await page.locator(".curve.old, .curve.new").count()) === 6);
  const segments = async () => (await page.locator(".curve.new").first().getAttribute("d")).split("L").length - 1;
  if (pictures) await eventually("curves that are worth a picture", async () => (await segments()) >= 4);
  await look(page, "deployment");
  shell(await commandOf(page, "Pause"));
  await press(page, "Continue");
  await press(page, "Pause");
  await see(region(page, "Steps"), "Paused");
  await press(page, "Roll back to web:1");
  await see(page.locator(".title"), "Rolled back");
  assert.match(await region(page, "Receipt").innerText(), /Served\s+[1-9][^]*5xx from this revision\s+[1-9][^]*Unanswered\s+0/);
  await see(page, /\d requests failed during this deployment/);
  await look(page, "receipt");
  await follow(page, "web");
  await see(page, "Rolled back");
  await look(page, "deployments");
}

async function goBackInTime(page) {
  await page.keyboard.type("gt");
  await page.getByLabel("Range").selectOption("300");
  await see(region(page, "Deployments"), "Rolled back");
  await see(region(page, "Events"), "a user stopped it");
  const canary = ctl("service deployments web").serviceDeployments[1];
  await page.getByRole("slider").fill(String(Math.floor(canary.finishedAt) - 2));
  await see(region(page, "Deployments"), "In progress");
  await see(region(page, "Events"), "billing");
  assert.doesNotMatch(await region(page, "Events").innerText(), /a user stopped it/);
  await see(page.getByRole("figure", { name: "Errors" }).locator(".readings"), /^(?!0 %)[\d.]+ %$/);
  await look(page, "timeline");
}

async function drain(page) {
  await follow(page, "Hosts");
  await title(page, "Hosts");
  await look(page, "hosts");
  await region(page, "Health").getByRole("link").click();
  await see(region(page, "If it is drained"), "Service web then");
  await see(
    region(page, "If it is lost"),
    /Service web then runs 0 of 2 tasks.* has no connected agent\. See docs\/guides\/troubleshooting/,
  );
  await see(region(page, "Tasks"), "mailer");
  await look(page, "host");
  await press(page, "Drain");
  await press(page, "Yes, drain");
  await press(page, "Activate");
  await see(page.locator(".title"), "Healthy");
}

await story(async (open) => {
  const port = await freePort();
  startServices(port);
  const load = spawn("load", ["--url", `http://127.0.0.1:${port}/`, "--rate", "100", "--until-stdin-closes"]);
  try {
    const page = await open();
    await see(page, "mailer:1");
    for (const step of [readLogsAndOpenShell, seeWhatIsBroken, searchTasksThatAreGone, rollBack, goBackInTime, drain]) await step(page);
    await visit(page, "definitions");
    await look(page, "families");
    await follow(page, "web");
    await see(page.locator("ins"), "sample:v2");
    await look(page, "revisions");
  } finally {
    load.kill();
  }
});

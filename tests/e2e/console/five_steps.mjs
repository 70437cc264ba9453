// From an empty cluster to a service that answers, by the forms. Then the commands under their buttons make its twin.

import assert from "node:assert/strict";
import {
  button,
  commandOf,
  ctl,
  eventually,
  fill,
  follow,
  freePort,
  look,
  press,
  region,
  see,
  shell,
  story,
  title,
  visit,
} from "./browser.mjs";

const ODD = `it's "$(exit 1)" <b>=1`;
const commands = [];

async function submit(page, name) {
  commands.push(await commandOf(page, name));
  await press(page, name);
}

async function makeRepository(page) {
  await button(page, "Create repository").waitFor();
  await look(page, "repository");
  await submit(page, "Create repository");
  await see(page, "Created repository my-app.");
}

async function pushImage(page) {
  const [, image] = (await region(page, "Push an image").innerText()).match(/docker push (\S+)/);
  const { username, password } = ctl("registry login");
  shell(`sample-service image --version pushed --output image.tar
    skopeo --insecure-policy copy --dest-tls-verify=false --dest-creds ${username}:${password} oci-archive:image.tar docker://${image}`);
  await see(page, "It has 1 image.");
}

async function makeCluster(page) {
  await look(page, "cluster");
  await submit(page, "Create cluster");
  await see(page, "Created cluster production.");
}

async function makeDefinition(page) {
  const json = await page.getByLabel("JSON").inputValue();
  await fill(page, "JSON", json.replace("portMappings", "port_mappings"));
  await see(page.getByRole("status"), /port_mappings.*portMappings/);
  assert(await button(page, "Register task definition").isDisabled());
  await fill(page, "JSON", json.slice(0, -2));
  await see(page.getByRole("status"), /line \d+/);
  await fill(page, "JSON", `\ufeff${json.replace('"256"', "128")}`);
  assert.equal(await page.getByLabel("CPU").inputValue(), "128");
  await fill(page, "Memory", "128");
  await fill(page, "Environment", `PORT=80\nODD=${ODD}`);
  await see(page, "Valid. It becomes my-app-task:1.");
  await look(page, "definition");
  await submit(page, "Register task definition");
}

async function makeLoadBalancer(page, port) {
  const taken = await freePort();
  // A TCP listener cannot share its port.
  shell(`ctl load-balancer create other; ctl target-group create other --tcp
    ctl listener create --load-balancer other --port ${taken} --tcp --target-group other`);
  await fill(page, "HTTP port", taken);
  await press(page, "Create load balancer");
  await see(page, "Already completed: CreateTargetGroup, CreateLoadBalancer.");
  await look(page, "load-balancer");
  await fill(page, "HTTP port", port);
  await submit(page, "Create load balancer");
}

async function answers(port) {
  const ask = () => fetch(`http://127.0.0.1:${port}/`).then((response) => response.text(), String);
  await eventually(`an answer at ${port}`, async () => (await ask()).includes("pushed"));
}

/** What was made under a name, without that name, ids and times. */
function made(name, cluster) {
  const { environment } = ctl(`task-definition describe ${name}-task`).taskDefinition.containerDefinitions[0];
  const alarms = ctl("alarm list").MetricAlarms.filter((alarm) => alarm.AlarmName.includes(name));
  const settings = (key, value) => (/Time|ARN|Arn|^State|Actions$|Activities/.test(key) ? undefined : value);
  return JSON.parse(
    JSON.stringify({ environment, alarms, scaling: ctl(`scaling describe ${name}-service --cluster ${cluster}`) }, settings)
      .replaceAll(name, "")
      .replaceAll(cluster, ""),
  );
}

await story(async (open) => {
  const [page, port] = [await open(), await freePort()];
  await title(page, "Everything is healthy");
  await follow(page, "Create your first service.");
  await makeRepository(page);
  await makeCluster(page);
  await pushImage(page);
  await makeDefinition(page);
  await makeLoadBalancer(page, port);
  await see(page, "--load-balancer my-app:my-app:80");
  await page.getByRole("option", { name: "production, on the hosts of default", selected: true }).waitFor({ state: "attached" });
  await look(page, "create-service");
  await submit(page, "Create service");
  await see(page.locator(".title"), "Healthy");
  await answers(port);
  await see(region(page, "Events"), "in the console");
  await see(page, `HTTP ${port} of my-app`);

  const otherPort = await freePort();
  shell(
    commands
      .join("\n")
      .replace(/(?<!\/)my-app|production/g, "twin")
      .replace(`--port ${port}`, `--port ${otherPort}`),
  );
  await answers(otherPort);
  const byForms = made("my-app", "production");
  assert.deepEqual(byForms, made("twin", "twin"));
  assert.equal(byForms.environment.find(({ name }) => name === "ODD").value, ODD);
  assert.deepEqual(byForms.alarms.map((alarm) => alarm.Threshold).sort(), [30, 70]);

  // A new revision, and one click back.
  await follow(page, "Change");
  await follow(page, "Create a revision from my-app-task:1");
  await fill(page, "Environment", "PORT=80");
  await see(page, "It becomes my-app-task:2.");
  await press(page, "Register task definition");
  await see(region(page, "Revision").locator("del"), "***");
  await see(region(page, "Revision"), "Would start 2 tasks and stop 2, keeping at least 2 running.");
  await look(page, "change");
  await press(page, "Deploy my-app-task:2");
  await region(page, "Receipt").waitFor();
  await press(page, "Roll back to my-app-task:1");
  await eventually("the rollback", () =>
    ctl("service describe my-app-service --cluster production").services[0].taskDefinition.endsWith(":1"),
  );

  await visit(page, "service/twin/twin-service/change");
  await fill(page, "Desired count", 3);
  await see(region(page, "Number of tasks"), "Would start 1 task and stop 0");
  await press(page, "Scale");
  await eventually("three tasks", () => ctl("service describe twin-service --cluster twin").services[0].desiredCount === 3);
  await press(page, "Delete service");
  await press(page, "Yes, delete service");
  await title(page, "Everything is healthy");
  await page.getByRole("link", { name: "twin-service" }).waitFor({ state: "detached" });

  // Variables are masked until you ask for them.
  await follow(page, "Definitions");
  await follow(page, "my-app-task");
  await see(region(page, "Compare").locator("del"), "***");
  assert.doesNotMatch(await region(page, "my-app-task:2").innerText(), /"value": "80"/);
  await press(page, "Show environment values");
  await see(region(page, "Compare").locator("del"), ODD);
});

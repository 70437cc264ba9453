// Links, sessions and policies. A hidden button is no guard, so the calls behind the buttons are made too.

import assert from "node:assert/strict";
import {
  aws,
  button,
  ctl,
  eventually,
  fill,
  follow,
  look,
  press,
  region,
  register,
  script,
  see,
  settled,
  story,
  title,
  visit,
} from "./browser.mjs";

/** Makes a call over the page's own connection, and returns the code of its error. A page reconnects after a stall of four seconds. */
async function refusal(page, ...call) {
  const send = async (call) =>
    (await import("./connection.js")).call(...call).then(
      () => "none",
      (error) => error.code,
    );
  let code;
  await eventually("a connection", async () => !["NotConnected", "ConnectionLost"].includes((code = await page.evaluate(send, call))));
  return code;
}

async function logInOnce(open) {
  const { url } = ctl("console");
  const first = await open(url);
  await see(first, "shop:1");
  assert(!first.url().includes("login"));
  await first.goto(new URL("/", url).href);
  await see(first, "shop:1");
  assert.match((await fetch(url)).headers.get("content-security-policy"), /default-src 'none'.*trusted-types 'none'/);
  assert.equal(await refusal(first, "iam:CreateAccessKey", {}), "InvalidParameterException");

  const second = await open(url);
  await see(second, "This link was used already");
  await look(second, "login");

  const token = await first.evaluate(() => localStorage["roadstead-token"]);
  await press(first, "Log out");
  await title(first, "Log in");
  await second.evaluate((token) => (localStorage["roadstead-token"] = token), token);
  await second.reload();
  await see(second, "Your session has ended.");
  return second;
}

async function leaveBeforeATimerFires(page) {
  const address = await page.evaluate(async () => {
    const { go, setQuery } = await import("./route.js");
    go(["definitions"]);
    setQuery({ at: "1" });
    return location.hash;
  });
  assert.equal(address, "#/definitions");
}

async function viewOnly(page) {
  const [{ taskArn, containerInstanceArn }] = ctl(`task describe ${ctl("task list --service shop").taskArns[0]}`).tasks;
  const [{ serviceDeploymentArn }] = ctl("service deployments shop").serviceDeployments;
  const of = (arn) => arn.slice(arn.indexOf("/") + 1);
  const pages = {
    "service/default/shop/change": "1 running",
    "service/default/shop/metrics": "Requests per second",
    [`deployment/${of(serviceDeploymentArn)}`]: "New: shop:1",
    [`instance/${of(containerInstanceArn)}`]: "Service shop then",
    "create/repository": "not authorized to perform: ecr:CreateRepository",
    [`task/${of(taskArn)}`]: "shop is open",
  };
  for (const [path, text] of Object.entries(pages)) {
    await visit(page, path);
    await see(page, text);
    await settled(page);
    assert.deepEqual(
      await page.locator("button:not(.quiet), main [role=alert], nav a:text-matches('^(Create|Change)$')").allInnerTexts(),
      [],
      path,
    );
  }
  assert.equal(await refusal(page, "ecs:StopTask", { task: taskArn }), "AccessDeniedException");
  assert.equal(await refusal(page, "ecs:ExecuteCommand", { task: taskArn, command: "sh", interactive: true }), "AccessDeniedException");
  assert.equal(await refusal(page, "PauseDeployment", { serviceDeploymentArn }), "AccessDeniedException");
  assert.equal(await refusal(page, "OpenShell", { token: "made.up" }), "InvalidParameterException");
}

async function followPolicies(page) {
  const Statement = [
    { Effect: "Allow", Action: "ecs:StopTask", Resource: "*" },
    { Effect: "Deny", Action: "*", Resource: ["arn:aws:ecs:*:*:*payroll*", "arn:aws:logs:*:*:*payroll*"] },
    { Effect: "Deny", Action: ["cloudwatch:*", "ecs:DescribeClusters"], Resource: "*" },
  ];
  aws(
    `iam put-user-policy --user-name viewer --policy-name more --policy-document '${JSON.stringify({ Version: "2012-10-17", Statement })}'`,
  );
  await button(page, "Stop task").waitFor();
  await follow(page, "Overview");
  await see(page, "Your policies hide 1 row.");
  assert.doesNotMatch(await region(page, "Health").innerText(), /payroll/);
  const payroll = { cluster: "default", name: "payroll" };
  const calls = {
    WatchService: payroll,
    WatchDeployments: payroll,
    FollowLogs: payroll,
    SearchLogs: { names: ["payroll"], text: "open" },
    Explain: payroll,
    WatchActions: {},
    ListActions: {},
    ListDeployments: {},
    Plan: {},
    QueryMetrics: { query: "1" },
  };
  for (const call of Object.entries(calls)) assert.equal(await refusal(page, ...call), "AccessDeniedException", call[0]);
}

await story(async (open) => {
  for (const name of ["shop", "payroll"]) {
    register(name, script(`echo ${name} is open; sleep 600`));
    ctl(`service create ${name} --task-definition ${name}`);
  }
  assert.throws(() => ctl("console --user viewer"), /There is no IAM user viewer/);
  aws("iam create-user --user-name viewer");
  aws("iam attach-user-policy --user-name viewer --policy-arn arn:aws:iam::aws:policy/ReadOnlyAccess");
  const { AccessKeyId, SecretAccessKey } = aws("iam create-access-key --user-name viewer").AccessKey;

  const byKey = await logInOnce(open);
  await fill(byKey, "Access key ID", AccessKeyId);
  await fill(byKey, "Secret access key", "wrong");
  await press(byKey, "Log in");
  await see(byKey, "the secret is wrong");
  await fill(byKey, "Secret access key", SecretAccessKey);
  await press(byKey, "Log in");
  await see(byKey, "user/viewer");
  ctl(`access-key delete ${AccessKeyId}`);
  await see(byKey, "Your session has ended.");

  const byLink = await open(ctl("console --user viewer").url);
  await see(byLink, "payroll:1");
  await leaveBeforeATimerFires(byLink);
  await viewOnly(byLink);
  await followPolicies(byLink);
  assert.equal(ctl("console logout --user viewer").ended, 1);
  await see(byLink, "Your session has ended.");
});

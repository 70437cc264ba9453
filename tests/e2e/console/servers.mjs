// The console of a follower, from another host, while servers stand still. A frozen server closes no socket, like a laptop's sleep.

import assert from "node:assert/strict";
import { ctl, look, region, register, see, story, title, visit } from "./browser.mjs";

const [leader, follower, third] = JSON.parse(process.argv[2]).map(([address, pid]) => ({ address, pid }));
const at = (server, link) => link.replace("http://127.0.0.1", `https://${server.address}`);

async function whileFrozen(server, work) {
  process.kill(server.pid, "SIGSTOP");
  await work().finally(() => process.kill(server.pid, "SIGCONT"));
}

await story(async (open) => {
  assert.match(await (await fetch(`http://${follower.address}:7480/console/`)).text(), /Use https:\/\/ to reach/);
  const { url } = ctl("console");
  const page = await open(at(follower, url));
  await title(page, "Everything is healthy");
  await see(await open(at(third, url)), "This link was used already");

  register("web", { image: "sample:v1" });
  await whileFrozen(follower, async () => {
    await see(page, "Connection lost. Showing data from");
    await title(page, "The current state is unknown");
    await look(page, "lost");
    ctl("service create web --task-definition web");
  });
  await see(region(page, "Health"), "1 of 1 tasks, web:1");
  await visit(page, "service/default/web/logs");
  await see(page, "v1 serves on port 8080");
  await visit(page, "");

  await whileFrozen(third, async () => {
    await title(page, /server \d is down/);
    await page.getByText("The loss of one host").click();
    await see(page, "The control plane has no majority without it.");
    await whileFrozen(leader, async () => {
      await see(page, "This server cannot reach a majority");
      await page.reload();
      await title(page, "The current state is unknown");
      await see(region(page, "Health"), "web:1");
    });
  });
  await title(page, /Everything is healthy|web is changing/);

  // The servers have a log whose task is gone with its host.
  const [instance] = ctl("instance list").containerInstanceArns;
  ctl(`instance deregister ${instance} --force`);
  await title(page, "web is down");
  await visit(page, "service/default/web/logs?text=serves");
  await see(page.locator("mark"), "serves");
});

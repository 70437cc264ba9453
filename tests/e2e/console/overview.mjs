// Loads the overview of a cluster with projects once. `bench --only aged` measures what that costs the server.

import { settled, story } from "./browser.mjs";

/** @param {() => Promise<any>} open */
async function load(open) {
  const page = await open();
  await page.locator(".card.project").first().waitFor();
  await settled(page);
}

await story(load);

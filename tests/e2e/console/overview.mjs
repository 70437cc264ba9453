// Loads the overview of a cluster with projects once, and then the page at the path in its argument, if any.
// `bench --only aged` measures what that costs the server.

import { settled, story } from "./browser.mjs";

/** @param {() => Promise<any>} open */
async function load(open) {
  const page = await open();
  await page.locator(".card.project").first().waitFor();
  await settled(page);

  const [path] = process.argv.slice(2);
  if (path) {
    await page.evaluate((/** @type {string} */ hash) => (location.hash = hash), `#/${path}`);
    await page.locator("h1", { hasText: path.split("/").at(-1) }).waitFor();
    await settled(page);
  }
}

await story(load);

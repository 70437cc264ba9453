// Where the tab is: `#/service/default/web/logs?text=panic`. Every view has an address that can be passed on.

import { store } from "./store.js";

function read() {
  const [path, query] = location.hash.slice(2).split("?");
  // This decoder, unlike decodeURIComponent, takes a stray `%`.
  const decode = (part) => new URLSearchParams(`part=${part}`).get("part");
  return { path: path.split("/").map(decode), query: Object.fromEntries(new URLSearchParams(query)) };
}

export const route = store(read());
addEventListener("hashchange", () => route.set(read()));

export function link(path, query = {}) {
  const parameters = String(new URLSearchParams(Object.entries(query).filter(([, value]) => value)));
  return `#/${path.map(encodeURIComponent).join("/")}${parameters && `?${parameters}`}`;
}

export const go = (path, query) => location.assign(link(path, query));

/** Changes the address without an entry in the browser's history. */
export function replace(path, query) {
  history.replaceState(null, "", link(path, query));
  route.set(read());
}

export function setQuery(change) {
  // A page's timer can fire after the user has left, and before `hashchange` reports that.
  const { path, query } = read();
  if (link(path) === link(route.get().path)) replace(path, { ...query, ...change });
}

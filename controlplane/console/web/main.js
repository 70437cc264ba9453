// The console's frame and its table of pages. docs/design/0024 says how to add one.

import { connection, logOut } from "./connection.js";
import { useLive, usePermission, useStore } from "./data.js";
import { caller, time } from "./format.js";
import { useKeys } from "./keys.js";
import { Login } from "./pages/login.js";
import { Hosts, Overview } from "./pages/overview.js";
import { Failure, Loaded, Page } from "./parts/page.js";
import { link, route } from "./route.js";
import { store } from "./store.js";
import { html, render, useEffect, useErrorBoundary, useLayoutEffect, useState } from "./view.js";

// By the first part of the path. A page gets the rest as `path`, and `query` and `overview`. One with a label is in the menu.
// The first screen does not wait for the files of the others.
const PAGES = [
  { name: "", View: Overview, label: "Overview" },
  { name: "projects", View: later("Projects"), label: "Projects" },
  { name: "hosts", View: Hosts, label: "Hosts" },
  { name: "manage", View: later("Manage"), label: "Manage" },
  { name: "timeline", View: later("ClusterTimeline"), label: "Timeline" },
  { name: "logs", View: later("Logs"), label: "Search" },
  { name: "definitions", View: later("Definitions"), label: "Definitions" },
  { name: "create", View: later("Create"), label: "Create" },
  { name: "project", View: later("Project") },
  { name: "service", View: later("Service") },
  { name: "deployment", View: later("Deployment") },
  { name: "task", View: later("Task") },
  { name: "instance", View: later("Instance") },
];
/** Who has one of them has Create in the menu. */
const RIGHTS_TO_CREATE = ["ecr:CreateRepository", "ecs:RegisterTaskDefinition", "ecs:CreateService"];
const THEME = "roadstead-theme";

const otherPages = store({});
const loadOtherPages = () =>
  import("./pages.js").then(
    (data) => otherPages.set({ data }),
    () => otherPages.set({ error: new Error("This page failed to load. Reload it to try again.") }),
  );

/** Returns the page that pages.js exports by this name. */
function later(name) {
  return (properties) => html`<${Loaded} result=${useStore(otherPages)}>${(pages) => html`<${pages[name]} ...${properties} />`}<//>`;
}

function foldOverview(known, news) {
  const rows = new Map(known?.rows);
  for (const [key, row] of Object.entries(news.rows)) {
    if (row) rows.set(key, { ...row, key });
    else rows.delete(key);
  }
  return { ...news, rows };
}

/** Says why the page may not show the present. */
function staleness({ state, since, reason = "" }, overview) {
  if (state === "lost" && since) return `Connection lost. Showing data from ${time(since)}. Trying again… ${reason}`;
  if (state === "lost") return `The server cannot be reached. Trying again… ${reason}`;
  if (overview?.majority === "lost") {
    return "This server cannot reach a majority of the control plane. It shows the last known state and cannot make changes. Containers and load balancers keep running.";
  }
}

function Console({ status }) {
  const { path, query } = useStore(route);
  const live = useLive("WatchOverview", {}, foldOverview);
  const mayCreate = RIGHTS_TO_CREATE.map((action) => usePermission([[action, {}]])).some(({ allowed }) => allowed);
  const menu = PAGES.filter(({ name, label }) => label && (name !== "create" || mayCreate));
  const stale = staleness(status, live.data);
  const [health, word] = stale ? ["down", "Not live"] : live.data ? ["healthy", "Live"] : ["idle", "Connecting"];
  useKeys(menu);
  return html`
    <header>
      <div class="bar">
        <a class="brand" href="#/"><img src="icon.svg" alt="" />Roadstead</a>
        <nav aria-label="Main" class="tabs">
          ${menu.map(({ name, label }) => html`<a href=${link([name])} aria-current=${name === path[0] && "page"}>${label}</a>`)}
        </nav>
        <span class="badge ${health}">${word}</span>
      </div>
      ${stale && html`<p class="banner" role="alert">${stale}</p>`}
      ${status.loginError && status.name && html`<p class="banner" role="alert">${status.loginError} You are still logged in as ${caller(status.name)}.</p>`}
    </header>
    <main class=${stale && "stale"}>
      <${Loaded} result=${live}>
        ${(overview) => html`<${Routed} key=${path.slice(0, 3).join()} path=${path} query=${query} overview=${{ ...overview, stale }} />`}
      <//>
    </main>
    <${Footer} name=${status.name} />
  `;
}

function Routed({ path: [name, ...path], ...rest }) {
  const [error] = useErrorBoundary((cause) => reportError(cause));
  useEffect(() => void loadOtherPages(), []);
  const View = PAGES.find((page) => page.name === name)?.View;
  if (error) return html`<${Page} title="This page cannot be shown"><${Failure} error=${error} /><//>`;
  if (!View) return html`<${Page} title="Page not found"><a href="#/">Go to the overview</a><//>`;
  return html`<${View} path=${path} ...${rest} />`;
}

function Footer({ name }) {
  const [theme, setTheme] = useState(localStorage.getItem(THEME) ?? "system");
  const [error, setError] = useState();
  useLayoutEffect(() => {
    document.documentElement.dataset.theme = theme;
    localStorage.setItem(THEME, theme);
  }, [theme]);
  return html`
    <footer>
      <span class="keys"><kbd>/</kbd> search <kbd>j</kbd><kbd>k</kbd> rows <kbd>g</kbd> and a page's first letter</span>
      <span>Times are in ${Intl.DateTimeFormat().resolvedOptions().timeZone}</span>
      <select aria-label="Theme" value=${theme} onChange=${(event) => setTheme(event.target.value)}>
        ${["system", "light", "dark"].map((one) => html`<option value=${one}>Theme: ${one}</option>`)}
      </select>
      <span class="buttons">${name && caller(name)}<button class="quiet" onClick=${() => logOut().catch(setError)}>Log out</button></span>
      <${Failure} error=${error} />
    </footer>
  `;
}

function Root() {
  const status = useStore(connection);
  return status.state === "out" ? html`<${Login} reason=${status.reason} />` : html`<${Console} status=${status} />`;
}

render(html`<${Root} />`, document.getElementById("console"));

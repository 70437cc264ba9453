// The first screen: is it well, and if not, why?

import { count, plural } from "../format.js";
import { ProjectCards } from "../parts/cards.js";
import { Field } from "../parts/field.js";
import { Badge, HEALTHS, Name, Reason } from "../parts/health.js";
import { Failure, Page, Table } from "../parts/page.js";
import { KINDS, Problems, isProblem } from "../parts/problems.js";
import { useUsage } from "../parts/usage.js";
import { link, setQuery } from "../route.js";
import { html, useMemo } from "../view.js";

const KIND_ORDER = Object.keys(KINDS);
/** Each of these rows reads a log. */
const WITH_LOG = 5;
const { compare } = new Intl.Collator("en", { numeric: true });

const worstFirst = (one, other) =>
  HEALTHS.indexOf(one.health) - HEALTHS.indexOf(other.health) ||
  KIND_ORDER.indexOf(one.kind) - KIND_ORDER.indexOf(other.kind) ||
  compare(one.project ?? "", other.project ?? "") ||
  compare(one.name, other.name);

const useRows = (overview) => useMemo(() => [...overview.rows.values()].sort(worstFirst), [overview.rows]);

/** Says that all is well only when it is known to be. */
function verdict(rows, { stale, majority, hidden }) {
  if (stale) return "The current state is unknown";
  const told = (health) => {
    const some = rows.filter((row) => row.health === health);
    const noun = new Set(some.map((row) => row.kind)).size === 1 ? KINDS[some[0].kind].toLowerCase() : "resource";
    return some.length > 0 && (some.length === 1 ? `${some[0].name} is ${health}` : `${plural(some.length, noun)} are ${health}`);
  };
  const broken = [told("down"), told("degraded")].filter(Boolean);
  if (broken.length) return broken.join(", ");
  if (majority !== "present") return "Contacting the other servers…";
  if (!rows.length) return "You do not have permission to view any resources";
  return told("changing") || (hidden ? "Everything you can view is healthy" : "Everything is healthy");
}

function Risks({ rows }) {
  const risks = rows.filter((row) => row.risk);
  const columns = { Name: (row) => html`<${Name} row=${row} />`, Kind: (row) => KINDS[row.kind], Why: (row) => row.risk };
  return (
    risks.length > 0 &&
    html`
      <details class="note degraded">
        <summary>The loss of one host would cause an outage, for ${plural(risks.length, "reason")}.</summary>
        <${Table} rows=${risks} columns=${columns} />
      </details>
    `
  );
}

function Rows({ rows, overview, usage, query: { text = "", health } }) {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  const has = (row, word) =>
    `${row.name} ${KINDS[row.kind]} ${row.cluster ?? ""} ${row.project ?? ""} ${row.detail}`.toLowerCase().includes(word) ||
    row.id.startsWith(word);
  const found = rows.filter((row) => words.every((word) => has(row, word)));
  const columns = {
    Name: (row) => html`<${Name} row=${row} />`,
    Health: (row) => html`<${Badge} health=${row.health} />`,
    ...(usage ?? { Kind: (row) => KINDS[row.kind] }),
    ...(overview.clusters.length !== 1 && { Cluster: (row) => row.cluster }),
    [usage ? "Capacity" : "Details"]: (row) => row.detail,
  };
  function filter(one) {
    const number = found.filter((row) => row.health === one).length;
    const toggle = () => setQuery({ health: one !== health && one });
    const badge = html`<${Badge} health=${one} label="${count(number)} ${one}" />`;
    return (
      (number > 0 || one === health) &&
      html`<button key=${one} class="quiet" aria-pressed=${one === health} onClick=${toggle}>${badge}</button>`
    );
  }
  // Without a filter, problems and projects have their own sections, and the table has the rest.
  const isHome = !usage && !words.length && !health;
  const group = (row) => (isProblem(row) ? "0" : row.project ? `1 ${row.project} ${row.cluster}` : "2");
  const shown = found
    .filter((row) => (isHome ? !isProblem(row) && !row.project : !health || row.health === health))
    .sort((one, other) => compare(group(one), group(other)));
  const hasProjects = (isHome ? rows : shown).some((row) => row.project);
  function above(row, previous) {
    if (!hasProjects || (previous && group(previous) === group(row))) return;
    const project = html`<a href=${link(["project", row.cluster, row.project])}>Project ${row.project}</a>`;
    return { 0: "Problems", 2: "Other resources" }[group(row)] ?? project;
  }
  const below = (row, index) => row.reason && html`<${Reason} row=${row} withLog=${index < WITH_LOG} />`;
  return html`
    <div class="toolbar filters">
      <${Field} type="search" label="Filter" placeholder="Filter by name, kind, project or revision" value=${text} onValue=${(text) => setQuery({ text })} />
      ${HEALTHS.map(filter)}
    </div>
    <section class="stack" aria-label="Health">
      ${isHome && html`<${Problems} rows=${rows} /><${ProjectCards} overview=${overview} /><${Risks} rows=${rows} />`}
      <div key="table" class="card ${usage ? "labelled resources" : ""}">
        <${Table} rows=${shown} columns=${columns} above=${above} below=${below} empty=${isHome ? "No other resources." : "Nothing matches."} />
        ${overview.hidden > 0 && html`<p class="muted">Your policies hide ${plural(overview.hidden, "row")}.</p>`}
      </div>
    </section>
  `;
}

export function Overview({ overview, query }) {
  const rows = useRows(overview);
  const isEmpty = !overview.hidden && !rows.some((row) => row.kind === "service");
  return html`
    <${Page} title=${verdict(rows, overview)}>
      ${isEmpty && html`<p class="note idle">No services yet. <a href="#/create">Create your first service.</a></p>`}
      <${Rows} rows=${rows} overview=${overview} query=${query} />
    <//>
  `;
}

export function Hosts({ overview, query }) {
  const rows = useRows(overview);
  const usage = useUsage();
  return html`
    <${Page} title="Hosts">
      <${Failure} error=${usage.error} />
      <${Risks} rows=${rows} />
      <${Rows} rows=${rows.filter((row) => row.kind === "instance")} usage=${usage.columns} overview=${overview} query=${query} />
    <//>
  `;
}

// Searches stored logs, and shows the matches with their context, their number over time, or the table of a query.

import { now } from "../connection.js";
import { useLive } from "../data.js";
import { bytes, plural, sh, shortId, time } from "../format.js";
import { link, setQuery } from "../route.js";
import { html, useLayoutEffect, useMemo, useState } from "../view.js";
import { Command } from "./action.js";
import { Field, Form } from "./field.js";
import { findRow } from "./health.js";
import { Follow, Line } from "./log.js";
import { Failure, Table } from "./page.js";

const SINCE = [
  ["", "All time"],
  [900, "Last 15 minutes"],
  [3600, "Last hour"],
  [86400, "Last day"],
  [604800, "Last week"],
];
const MODES = new Map([
  ["", { label: "Text", flag: "-i --filter", request: (text) => ({ text, ignoreCase: true }) }],
  ["regex", { label: "Regular expression", flag: "--regex", example: "time.?out", request: (regex) => ({ regex }) }],
  ["field", { label: "JSON field", flag: "--field", example: "http.status>=500", request: (field) => ({ fields: [field] }) }],
  [
    "pattern",
    { label: "Filter pattern", flag: "--pattern", example: "{ $.level = error && $.ms > 500 }", request: (pattern) => ({ pattern }) },
  ],
  ["query", { label: "Insights query", flag: "--query", example: "stats count(*) by level", request: (query) => ({ query }) }],
]);
const CONTEXT = 3;
const INTERVALS = 60;

const fold = (known = { matches: [], notes: [] }, { matches = [], notes = [], ...rest }) => ({
  ...known,
  ...rest,
  matches: [...known.matches, ...matches],
  notes: [...known.notes, ...notes],
});

/** A click on a bar narrows the search to its interval. */
function Histogram({ start, step, counts }) {
  const max = Math.max(...counts);
  const bar = (count, index) => {
    const from = start + index * step;
    const height = count && Math.max(4, (100 * count) / max);
    return html`
      <rect x=${index + 0.1} y=${100 - height} width="0.8" height=${height} onClick=${() => setQuery({ from, until: from + step - 1 })}>
        <title>${time(from / 1000)}: ${plural(count, "match", "matches")}</title>
      </rect>
    `;
  };
  return html`
    <figure class="histogram">
      <svg role="img" aria-label="Matches over time" viewBox="0 0 ${counts.length} 100" preserveAspectRatio="none">${counts.map(bar)}</svg>
      <figcaption class="muted"><span>${time(start / 1000)}</span><span>${time((start + counts.length * step) / 1000)}</span></figcaption>
    </figure>
  `;
}

function Match({ cluster, overview, wanted, match: { service, task, container, logStreamName, before = [], event, after = [] } }) {
  const line = ({ timestamp, message }) => ({ at: timestamp / 1000, text: message });
  const context = (events) => html`<div class="muted">${events.map((event) => html`<${Line} line=${line(event)} />`)}</div>`;
  const source = logStreamName.endsWith(task)
    ? html`<a href=${link(["task", cluster, task])}>${shortId(task)}/${container}</a>`
    : logStreamName;
  const project = overview && findRow(overview, "service", cluster, service)?.project;
  const owner = overview && service && html`<b>${project ? `${service} in project ${project}` : service}</b> `;
  return html`<div class="log"><div>${owner}${source}</div>${context(before)}<${Line} line=${line(event)} wanted=${wanted} />${context(after)}</div>`;
}

function QueryResult({ columns, rows = [] }) {
  const cells = Object.fromEntries(columns.map((name, index) => [name, (row) => row.cells[index]]));
  return html`<${Table} rows=${rows} columns=${cells} empty="The query returned no rows." />`;
}

function Results({ request, seconds, overview }) {
  const since = useMemo(() => (seconds ? Math.floor(1000 * (now() - seconds)) : undefined), [seconds]);
  const { data, error, done } = useLive("SearchLogs", { since, context: CONTEXT, intervals: INTERVALS, ...request }, fold);
  const { matches = [], notes = [], histogram, table, scannedBytes = 0, totalBytes = 0 } = data ?? {};
  const total = (histogram?.counts ?? []).reduce((sum, count) => sum + count, 0);
  const shown = total > matches.length ? ` The newest ${matches.length} are shown.` : "";
  const counted = histogram ? `${plural(total, "match", "matches")}.${shown}` : `The newest ${plural(matches.length, "line")}.`;
  const summary = table ? `${plural(table.rows?.length ?? 0, "row")}.` : counted;
  return html`
    <${Failure} error=${error} />
    ${!error && html`<p role="status" aria-busy=${!done}>${done ? summary : `Searching… ${bytes(scannedBytes)} of ${bytes(totalBytes)}`}</p>`}
    ${notes.map((note) => html`<p class="note degraded">${note}</p>`)}
    ${total > 0 && html`<${Histogram} ...${histogram} />`}
    ${table && html`<${QueryResult} ...${table} />`}
    ${matches.toReversed().map((match) => html`<${Match} cluster=${request.cluster} overview=${overview} wanted=${request.text} match=${match} />`)}
  `;
}

/** The logs of services, groups or tasks. With `follows`, it shows the live log of the first name until the user searches. */
export function Log({ cluster, names, project, follows, overview, query: { text, since, mode: modeName, from, until } }) {
  const [typed, setTyped] = useState(text);
  useLayoutEffect(() => setTyped(text), [text]);
  const [round, setRound] = useState(0);
  const mode = MODES.get(modeName) ?? MODES.get("");
  const interval = [from, until].every((value) => /^\d{1,14}$/.test(value)) && { since: Number(from), until: Number(until) };
  function search(text) {
    setQuery({ text, from: "", until: "" });
    setRound(round + 1);
  }
  function type(value) {
    setTyped(value);
    if (!value) search("");
  }
  const isLive = follows && !text;
  const request = {
    cluster,
    names,
    project,
    ...interval,
    ...(text ? mode.request(text) : { context: 0, intervals: since || interval ? INTERVALS : undefined }),
  };
  const date = (milliseconds) => new Date(milliseconds).toISOString();
  const range = interval ? sh`--since ${date(interval.since)} --until ${date(interval.until)}` : since && sh`--since ${`${since}s`}`;
  const flags = isLive ? ["--follow"] : [text && mode.flag + sh` ${text}`, range];
  const words = ["ctl logs", ...names.map((name) => sh`${name}`), project && sh`--project ${project}`, sh`--cluster ${cluster}`, ...flags];
  return html`
    <${Form} class="toolbar" role="search" onSubmit=${() => search(typed)}>
      <${Field} type="search" label="Search the log" placeholder=${mode.example} value=${typed} onValue=${type} />
      <${Field} label="Syntax" options=${[...MODES].map(([name, { label }]) => [name, label])} value=${modeName} onValue=${(mode) => setQuery({ mode, text: "" })} />
      <${Field} label="Within" options=${SINCE} value=${since} onValue=${(since) => setQuery({ since, from: "", until: "" })} />
      <button class="quiet">Search</button>
    <//>
    ${interval && html`<p><button class="quiet" onClick=${() => search(text)}>Show the whole time range</button></p>`}
    ${isLive ? html`<${Follow} cluster=${cluster} name=${names[0]} />` : html`<${Results} key=${round} overview=${overview} request=${request} seconds=${Number(since)} />`}
    <${Command} text=${words.filter(Boolean).join(" ")} />
  `;
}

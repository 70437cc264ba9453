// Unhealthy resources with their reasons. Resources that have the same problem share one line.

import { plural } from "../format.js";
import { html } from "../view.js";
import { Badge, Name, Sentences } from "./health.js";
import { LastLines } from "./log.js";

/** @import {Row} from "./resources.js" */

/**
 * In the order of rows with the same health.
 * @type {Record<string, string>}
 */
export const KINDS = {
  service: "Service",
  task: "Task",
  instance: "Host",
  volume: "Volume",
  loadBalancer: "Load balancer",
  server: "Server",
  controlPlane: "Control plane",
  certificate: "Certificate",
  alarm: "Alarm",
  schedule: "Scheduled job",
  backup: "Backup",
  stack: "Stack",
};
/** Each log is a live call, and a tab has a limited number of those. */
const MAX_LOGS = 5;
const MAX_LINES = 100;

/** @param {{health: string}} row */
export const isProblem = ({ health }) => ["down", "degraded"].includes(health);

/**
 * Returns a row's reason without the sentence that only describes this resource.
 * @param {Row} row
 */
const cause = ({ reason = "" }) => reason.replace(/Service \S+ is \w+ with \S+ \d+ running[^.]*\./, "").trim();

/**
 * A failed task has its own log, so its row is never merged.
 * @param {Row} row
 */
const groupKey = (row) => (row.failedTask || !cause(row) ? row.key : `${row.kind} ${row.health} ${cause(row)}`);

/**
 * A task's ID means nothing to the reader, so its family names it. Its detail is `FAMILY:REVISION on HOST`.
 * @param {Row} row
 */
const withHeadline = (row) => (row.kind === "task" ? { ...row, name: `${row.detail.split(":")[0]} (${row.name})` } : row);

/** @type {(row: Row, withLog: boolean) => unknown} */
const single = (row, withLog) => html`
  <div key=${row.key} class="note problem ${row.health}">
    <div class="headline">
      <${Badge} health=${row.health} />${" "}
      <b><${Name} row=${withHeadline(row)} /></b>${" "}
      <small>${[KINDS[row.kind], row.detail].filter(Boolean).join(" · ")}</small>${" "}
      ${row.reason && html`<${Sentences} text=${row.reason} />`}
    </div>
    ${withLog && row.failedTask && html`<${LastLines} cluster=${row.cluster} task=${row.failedTask} />`}
  </div>
`;

/** @type {(key: string, rows: Row[]) => unknown} */
const merged = (key, rows) => html`
  <details key=${key} class="note problem ${rows[0].health}">
    <summary class="headline">
      <${Badge} health=${rows[0].health} />${" "}
      <b>${plural(rows.length, KINDS[rows[0].kind].toLowerCase())}</b>${" "}
      <${Sentences} text=${cause(rows[0])} />
    </summary>
    <ul class="names">${rows.map((row) => html`<li key=${row.key}><b><${Name} row=${row} /></b> <small>${row.detail}</small></li>`)}</ul>
  </details>
`;

/** @param {{rows: Row[]}} properties */
export function Problems({ rows }) {
  const groups = [...Map.groupBy(rows.filter(isProblem), groupKey)];
  const lines = groups
    .slice(0, MAX_LINES)
    .map(([key, group], index) => (group.length > 1 ? merged(key, group) : single(group[0], index < MAX_LOGS)));
  const omitted = groups.length - lines.length;
  return (
    lines.length > 0 &&
    html`
      <section class="problems" aria-label="Problems">
        ${lines}${omitted > 0 && html`<p class="muted">And ${plural(omitted, "more problem")}.</p>`}
      </section>
    `
  );
}

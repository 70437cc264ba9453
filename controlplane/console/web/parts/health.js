// The rows of the overview, wherever they stand: their health, their reason, and tables of tasks.

import { capital, plural, time } from "../format.js";
import { link } from "../route.js";
import { html } from "../view.js";
import { LastLines } from "./log.js";
import { Table } from "./page.js";

/** The worst first. */
export const HEALTHS = ["down", "degraded", "changing", "healthy", "idle"];

export const findRow = (overview, kind, cluster, id) => overview.rows.get(`${capital(kind)}/${cluster}/${id}`);

/** A colour never stands alone: each health has a shape and a word. */
export const Badge = ({ health, label }) => html`<span class="badge ${health}">${label ?? capital(health)}</span>`;

export const TaskBadge = ({ health, stopped }) =>
  html`<${Badge} health=${health} label=${stopped ? (health === "down" ? "Failed" : "Stopped") : undefined} />`;

function pathOf({ kind, cluster, id, project }) {
  if (kind === "controlPlane") return project && ["project", cluster, project];
  if (kind === "schedule" || kind === "volume") return ["manage", `${kind}s`, cluster, id];
  if (["alarm", "certificate", "stack"].includes(kind)) return ["manage", `${kind}s`, id];
  if (kind === "backup") return ["manage", "backups"];
  return cluster && [kind, cluster, id];
}

export const Name = ({ row }) => (pathOf(row) ? html`<a href=${link(pathOf(row))}>${row.name}</a>` : row.name);

/** A reason may have a command in backticks. */
export const Sentences = ({ text }) =>
  html`<p>${text.split(/`([^`]+)`/).map((part, at) => (at % 2 ? html`<code>${part}</code>` : part))}</p>`;

export const Reason = ({ row, withLog }) =>
  row?.reason &&
  html`
    <div class="note ${row.health}">
      <${Sentences} text=${row.reason} />
      ${withLog && row.failedTask && html`<${LastLines} cluster=${row.cluster} task=${row.failedTask} />`}
    </div>
  `;

export function Tasks({ rows, omitted, withService }) {
  const columns = {
    Task: (row) => html`<span class="id"><${Name} row=${row} /></span>`,
    Health: (row) => html`<${TaskBadge} ...${row} />`,
    ...(withService && {
      Service: ({ cluster, service }) => service && html`<a href=${link(["service", cluster, service])}>${service}</a>`,
    }),
    "Revision and host": (row) => row.detail,
    Created: (row) => time(row.createdAt),
  };
  return html`
    <${Table} rows=${rows} columns=${columns} below=${({ reason }) => reason && html`<p class="muted">${reason}</p>`} empty="No tasks." />
    ${omitted > 0 && html`<p class="muted">And ${plural(omitted, "more task")}.</p>`}
  `;
}

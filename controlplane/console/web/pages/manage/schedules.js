// Scheduled tasks and their runs.

import { capital, plural, quote, sh, shortId, time } from "../../format.js";
import { Action, Command } from "../../parts/action.js";
import { DialogButton, destructive } from "../../parts/dialog.js";
import { Reason, findRow } from "../../parts/health.js";
import { Facts, Loaded, Page, Section } from "../../parts/page.js";
import { badge, clusterChoice, list, note, useList, useResource } from "../../parts/resources.js";
import { go, link } from "../../route.js";
import { html } from "../../view.js";
import { resourceName, sentence } from "../../wording.js";

/** @import {Change, Form} from "../../parts/dialog.js" */
/** @import {PageProperties, Result, Row} from "../../parts/resources.js" */
/**
 * @typedef {object} ScheduleDescription
 * @property {string} name
 * @property {string} scheduleExpression
 * @property {string} [timezone]
 * @property {boolean} paused
 * @property {boolean} skipIfRunning
 * @property {number} [nextRunAt]
 * @property {{taskDefinition?: string, overrides?: {containerOverrides?: {command?: string[]}[]}}} runTask
 * @property {{dueAt: number}[]} [runs]
 * @typedef {{due: number, status: keyof typeof RUN_HEALTH, tasks: string[], reason: string, acknowledged: boolean}} Run `due` is in milliseconds.
 */

const RUN_HEALTH = { waiting: "changing", running: "changing", skipped: "idle", finished: "healthy", failed: "down" };

/** @type {(schedule: ScheduleDescription, problem?: Row) => unknown} */
function status({ paused, nextRunAt }, problem) {
  if (problem) return badge("degraded", problem.detail);
  return nextRunAt ? badge("healthy", "Active") : badge("idle", paused ? "Paused" : "Ended");
}

/** @param {ScheduleDescription} schedule */
const when = ({ scheduleExpression, timezone = "UTC" }) =>
  scheduleExpression.startsWith("rate") ? scheduleExpression : `${scheduleExpression} ${timezone}`;

/** @param {ScheduleDescription} schedule */
const nextRun = ({ nextRunAt, paused }) => (nextRunAt ? time(nextRunAt) : paused ? "Paused" : "None");

/** @param {PageProperties} page */
export function Schedules(page) {
  const { cluster, choice } = clusterChoice(page);
  /** @type {Result<ScheduleDescription[]>} */
  const result = useList("ListSchedules", { cluster }, "schedules");
  const problem = (/** @type {string} */ name) => findRow(page.overview, "schedule", cluster, name);
  const table = list({
    result,
    name: ({ name }) => name,
    columns: {
      Name: ({ name }) => html`<a href=${link(["manage", "schedules", cluster, name])}>${name}</a>`,
      Status: (schedule) => status(schedule, problem(schedule.name)),
      When: when,
      "Last run": ({ runs }) => (runs?.length ? time(runs[0].dueAt) : "Never"),
      "Next run": nextRun,
    },
    below: ({ name }) => note("degraded", problem(name)?.reason),
    empty: "No schedules.",
  });
  return html`
    <${Page} title="Schedules">
      ${choice}
      <div class="card">${table}</div>
      <${Section} title="Create or change a schedule">
        <${Command} text=${sh`ctl schedule set NAME FAMILY --when '0 3 * * *' --cluster ${cluster}`} />
      <//>
    <//>
  `;
}

/** @param {{cluster: string, name: string}} properties */
function Runs({ cluster, name }) {
  /** @type {Result<Run[]>} */
  const result = useResource("ListScheduleRuns", { cluster, name });
  const runs = result.data?.filter((run) => run.status === "failed" && !run.acknowledged).map((run) => run.due) ?? [];
  /** @type {Change} */
  const acknowledge = {
    label: `Acknowledge ${plural(runs.length, "failed run")}`,
    calls: [["AcknowledgeRuns", { cluster, name, runs }]],
    effect: "This removes the schedule from the overview for all users, until another run fails.",
  };
  const table = list({
    result,
    name: (run) => `${time(run.due / 1000)} ${run.status} ${run.due}`,
    columns: {
      Due: (run) => time(run.due / 1000),
      Status: (run) => badge(RUN_HEALTH[run.status], run.acknowledged ? "Failed, acknowledged" : capital(run.status)),
      "Tasks and logs": (run) => run.tasks.map((id) => html`<a class="id" href=${link(["task", cluster, id])}>${shortId(id)}</a> `),
      Result: (run) => run.reason && sentence(run.reason),
    },
    empty: "This schedule has not run yet.",
  });
  return html`<${Section} title="Runs">${runs.length > 0 && html`<${Action} action=${acknowledge} />`}${table}<//>`;
}

/** @type {(cluster: string, schedule: ScheduleDescription) => unknown} */
function details(cluster, schedule) {
  const { name, paused, runTask } = schedule;
  /** @type {(verb: string, operation: string, effect: string, input?: object) => Change} */
  const change = (verb, operation, effect, input) => ({
    label: `${capital(verb)} schedule`,
    command: sh`ctl schedule ${verb} ${name} --cluster ${cluster}`,
    calls: [[operation, { cluster, name, ...input }]],
    effect,
  });
  /** @type {Form[]} */
  const forms = [
    { change: () => ({ ...change("run", "RunSchedule", "The next scheduled run is not affected."), label: "Run now" }) },
    {
      change: () =>
        change(paused ? "resume" : "pause", "PauseSchedule", "Runs that are due during a pause are skipped.", { paused: !paused }),
    },
    destructive(change("delete", "DeleteSchedule", "Its history is deleted. Running tasks continue."), () =>
      go(["manage", "schedules"], { cluster }),
    ),
  ];
  const facts = {
    When: when(schedule),
    "Next run": nextRun(schedule),
    "Task definition": runTask.taskDefinition && resourceName(runTask.taskDefinition),
    Command: runTask.overrides?.containerOverrides?.[0]?.command?.map(quote).join(" "),
    "Overlapping runs": schedule.skipIfRunning ? "Skipped" : "Allowed",
  };
  return html`
    <div class="card">
      <${Facts} of=${facts} />
      <div class="buttons">${forms.map((form) => html`<${DialogButton} subject=${name} form=${form} />`)}</div>
    </div>
    <${Runs} cluster=${cluster} name=${name} />
  `;
}

/** @param {PageProperties} page */
export function Schedule({ path: [cluster, name], overview }) {
  const result = useResource("GetSchedule", { cluster, name });
  const problem = findRow(overview, "schedule", cluster, name);
  return html`
    <${Page} title=${name} above="Schedule in cluster ${cluster}" badge=${result.data && status(result.data, problem)}>
      <${Reason} row=${problem} withLog />
      <${Loaded} result=${result}>${() => details(cluster, result.data)}<//>
    <//>
  `;
}

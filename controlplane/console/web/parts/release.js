// The server's dry run of a release, as `ctl up --dry-run` prints it, and the submission of that plan.

import { call } from "../connection.js";
import { capital, lastPart } from "../format.js";
import { link } from "../route.js";
import { html } from "../view.js";
import { Sentences } from "./health.js";
import { LastLines } from "./log.js";
import { badge, note, remark } from "./resources.js";

/**
 * @typedef {{path: string, from?: string, to?: string}} Difference
 * @typedef {{kind: string, name: string, action: string, status?: string, deployment?: string, tasks?: string[], differences?: Difference[]}} Step
 * @typedef {{kind: string, name: string, reason: string, task?: string}} Failure
 * @typedef {{name: string, action: string, secret?: boolean}} VariableChange
 * @typedef {{changes?: Step[], variables?: VariableChange[], remarks?: string[], concerns?: string[], problems?: string[],
 *   rejection?: Failure, waitsFor?: number, keptSecrets?: string[], needsSecrets?: boolean}} Plan
 */

/** @type {Record<string, string>} */
const TONES = {
  RUNNING: "changing",
  ROLLING_BACK: "degraded",
  SUCCEEDED: "healthy",
  DONE: "healthy",
  ROLLED_BACK: "degraded",
  FAILED: "down",
};

/** @param {string} status */
export const statusBadge = (status) => badge(TONES[status] ?? "idle", capital(status.toLowerCase().replace("_", " ")));

/** @param {Failure} failure */
export const failureNote = ({ kind, name, reason }) => note("down", `${capital(kind)} ${name}: ${reason}`);

/** @type {(cluster: string, failure: Failure) => unknown} */
export const failureWithLog = (cluster, failure) => [
  failureNote(failure),
  failure.task && html`<${LastLines} cluster=${cluster} task=${lastPart(failure.task)} />`,
];

/** @type {(cluster: string, step: Step) => unknown} */
function stepItem(cluster, { kind, name, action, status, deployment, tasks, differences }) {
  const path = deployment ? ["deployment", cluster, name, lastPart(deployment)] : tasks?.length && ["task", cluster, tasks.at(-1)];
  return html`
    <li>
      ${status ? statusBadge(status) : html`<b>${capital(action)}</b>`}
      <div>
        ${status && capital(action)} ${kind} ${path ? html`<a href=${link(path)}>${name}</a>` : name}
        ${differences?.map(({ path, from = "nothing", to = "nothing" }) => html`<p class="muted"><small>${path}: ${from} → ${to}</small></p>`)}
      </div>
    </li>
  `;
}

/** @type {(cluster: string, steps?: Step[]) => unknown} */
export const stepList = (cluster, steps = []) => html`<ol class="steps">${steps.map((step) => stepItem(cluster, step))}</ol>`;

/** @type {(plan: Plan) => Step[]} */
const plannedSteps = ({ variables = [], changes = [] }) => [
  ...variables.map(({ name, action, secret }) => ({
    kind: secret ? "secret variable" : "variable",
    name,
    action: action === "unset" ? "remove" : action,
  })),
  ...changes.filter(({ action }) => action !== "keep"),
];

/** @type {(plan?: Plan) => boolean} */
export const canSubmit = (plan) => Boolean(plan && !plan.problems?.length && !plan.rejection && !plan.waitsFor);

/** @param {{cluster: string, plan: Plan}} properties */
export function ReleasePlan({ cluster, plan }) {
  const { remarks = [], concerns = [], problems = [], rejection, waitsFor } = plan;
  const steps = plannedSteps(plan);
  /** @type {(health: string) => (text: string) => unknown} */
  const message = (health) => (text) => html`<div class="note ${health}"><${Sentences} text=${capital(text)} /></div>`;
  return html`
    <section class="whole" aria-label="Plan">
      ${steps.length > 0 ? stepList(cluster, steps) : canSubmit(plan) && remark("Nothing would change.")}
      ${[...remarks, ...concerns].map(message("degraded"))}
      ${problems.map(message("down"))}
      ${rejection && failureNote(rejection)}
      ${waitsFor && note("changing", `Release ${waitsFor} must finish first.`)}
    </section>
  `;
}

/**
 * Leaves out the versions of secrets, because each dry run invents new ones.
 * @type {(plan: Plan) => string}
 */
const summary = (plan) =>
  JSON.stringify([plannedSteps(plan), plan.concerns], (_, value) => (value?.path?.endsWith(".secret-versions") ? value.path : value));

/**
 * Submits a release, unless its plan is no longer the one that the user has seen. The server also rejects any other deletion.
 * @type {(request: object, shown: Plan) => Promise<unknown>}
 */
export async function submitRelease(request, shown) {
  if (summary(await call("PlanRelease", request)) !== summary(shown)) {
    throw new Error("Nothing was changed, because the plan has changed. Review it again.");
  }

  const resources = shown.changes?.filter(({ action }) => action === "delete").map(({ kind, name }) => ({ kind, name }));
  const force = Boolean(shown.concerns?.length);
  // `crypto.randomUUID` is missing on plain HTTP, such as through an SSH tunnel on another host.
  const clientToken = crypto.getRandomValues(new Uint32Array(4)).join("-");
  return call("SubmitRelease", { ...request, confirmed: { resources }, force, clientToken });
}

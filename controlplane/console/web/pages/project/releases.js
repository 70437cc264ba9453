// A project's running release step by step, and its history with a rollback button.

import { useCall } from "../../data.js";
import { caller, capital, lastPart, plural, sh, time } from "../../format.js";
import { rowButtons } from "../../parts/dialog.js";
import { Sentences } from "../../parts/health.js";
import { Loaded, Section } from "../../parts/page.js";
import { badge, list, note, remark } from "../../parts/resources.js";
import { link } from "../../route.js";
import { html } from "../../view.js";

/** @import {ProjectId, TabProperties} from "../project.js" */
/**
 * @typedef {{path: string, from?: string, to?: string}} Difference
 * @typedef {{kind: string, name: string, action: string, status?: string, deployment?: string, tasks?: string[], differences?: Difference[]}} Step
 * @typedef {{kind: string, name: string, reason: string}} Failure
 * @typedef {{number: number, status: string, author: string, createdAt: number, restores?: number, waitingFor?: string,
 *   services: {name: string, images?: string[]}[], steps?: Step[], rollbackSteps?: Step[], failures: Failure[]}} Release
 * @typedef {{changes?: Step[], remarks?: string[], problems?: string[], rejection?: Failure}} Plan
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
const statusBadge = (status) => badge(TONES[status] ?? "idle", capital(status.toLowerCase().replace("_", " ")));

/** @param {{release: Release}} properties */
export const ReleaseBadge = ({ release }) => statusBadge(release.status);

/** @param {Release} release */
export const isActive = ({ status }) => ["RUNNING", "ROLLING_BACK"].includes(status);

/** @param {Failure} failure */
const failureNote = ({ kind, name, reason }) => note("down", `${capital(kind)} ${name}: ${reason}`);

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
const stepList = (cluster, steps = []) => html`<ol class="steps">${steps.map((step) => stepItem(cluster, step))}</ol>`;

/** @type {(cluster: string, release: Release) => unknown} */
const allSteps = (cluster, { steps, rollbackSteps }) => [
  stepList(cluster, steps),
  rollbackSteps && html`<p><b>Rollback</b></p>${stepList(cluster, rollbackSteps)}`,
];

/** @param {{id: ProjectId, release: Release}} properties */
export const Progress = ({ id, release }) => html`
  <${Section} title="Release ${release.number}" actions=${statusBadge(release.status)}>
    ${release.failures.map(failureNote)}
    ${release.waitingFor && html`<${Sentences} text="Waiting for ${release.waitingFor}." />`}
    ${allSteps(id.cluster, release)}
  <//>
`;

/** @param {{request: {cluster: string}}} properties */
function RollbackPlan({ request }) {
  /** @param {Plan} plan */
  function draw({ changes = [], remarks = [], problems = [], rejection }) {
    const steps = changes.filter(({ action }) => action !== "keep");
    return html`
      ${steps.length > 0 ? stepList(request.cluster, steps) : remark("The project is already in that state.")}
      ${remarks.map((text) => html`<div class="note degraded"><${Sentences} text=${capital(text)} /></div>`)}
      ${problems.map((text) => note("down", capital(text)))}
      ${rejection && failureNote(rejection)}
    `;
  }
  return html`<div class="whole"><${Loaded} result=${useCall("PlanRelease", request)}>${draw}<//></div>`;
}

/** @type {(id: ProjectId, release: Release) => import("../../parts/dialog.js").Form} */
function rollback({ cluster, project }, { number, services }) {
  const request = { cluster, rollback: { project, number } };
  return {
    fields: () => html`<${RollbackPlan} request=${request} />`,
    change: () => ({
      label: "Roll back",
      command: sh`ctl up --rollback ${number} --project ${project} --cluster ${cluster}`,
      needs: [["ecs:UpdateService", { cluster, service: services[0]?.name ?? project }]],
      calls: [["SubmitRelease", request]],
      effect: "Completed jobs, such as migrations, are not undone. The next ctl up deploys your files again.",
    }),
  };
}

/** @param {Release} release */
function changedImages({ services, steps = [] }) {
  const images = services.filter(({ name }) => steps.some((step) => step.name === name)).flatMap(({ images }) => images ?? []);
  return [...new Set(images)].map(
    (image) => html`<p><code title=${image}>${image.replace(/^[^/]+[.:][^/]+\/(.+@)sha256:(\w{12})\w+/, "$1$2")}</code></p>`,
  );
}

/** @param {TabProperties} properties */
export function History({ id, description: { releases } }) {
  const current = releases.find(({ status }) => !["ROLLED_BACK", "SUPERSEDED"].includes(status));
  /** @param {Release} release */
  const details = (release) => html`
    ${release.failures.map(failureNote)}
    <details>
      <summary>${plural(release.steps?.length ?? 0, "change")}${release.restores ? `, to return to release ${release.restores}` : ""}</summary>
      ${allSteps(id.cluster, release)}
    </details>
  `;
  const table = list({
    result: { data: releases },
    name: ({ number, author }) => `${number} ${author}`,
    columns: {
      Release: (release) => `${release.number}${release === current && release.status === "SUCCEEDED" ? " (current)" : ""}`,
      Status: ({ status }) => statusBadge(status),
      Author: ({ author }) => caller(author),
      Started: ({ createdAt }) => time(createdAt),
      Images: changedImages,
      Actions: (release) =>
        release.status === "SUCCEEDED" &&
        release !== current &&
        rowButtons(`to release ${release.number}`, { "Roll back": rollback(id, release) }),
    },
    below: (release) => !isActive(release) && details(release),
    empty: "No releases. The next change with ctl up creates one.",
  });
  return html`<${Section} title="History">${table}<//>`;
}

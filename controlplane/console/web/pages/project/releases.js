// A project's running release step by step, and its history with a rollback button.

import { useCall } from "../../data.js";
import { caller, lastPart, plural, sh, time } from "../../format.js";
import { DialogButton } from "../../parts/dialog.js";
import { Sentences } from "../../parts/health.js";
import { Section } from "../../parts/page.js";
import { Commit } from "../../parts/projects.js";
import { failureNote, statusBadge, stepList } from "../../parts/release.js";
import { badge, list } from "../../parts/resources.js";
import { html } from "../../view.js";
import { shortImage } from "./diagram.js";
import { Shift } from "./shift.js";

/** @import {Call, DrawField, Form} from "../../parts/dialog.js" */
/** @import {Source} from "../../parts/projects.js" */
/** @import {Failure, Plan, Step} from "../../parts/release.js" */
/** @import {ProjectId, TabProperties, Workload} from "../project.js" */
/**
 * @typedef {{number: number, status: string, author: string, createdAt: number, restores?: number, waitingFor?: string,
 *   services: {name: string, images?: string[]}[], steps?: Step[], rollbackSteps?: Step[], failures: Failure[],
 *   crashLoop?: Failure, source?: Source, variables?: {name: string, action: string}[]}} Release
 */

/** Each service needs two live calls, and a tab has a limited number of those. */
const MAX_SHIFTS = 6;

/** @param {{release: Release, undoneBy?: number}} properties */
export function ReleaseBadge({ release: { status, crashLoop }, undoneBy }) {
  if (crashLoop) return badge("down", "Crashed after release");
  return status === "SUCCEEDED" && undoneBy ? badge("idle", "Undone") : statusBadge(status);
}

/**
 * The server checks each step of a release. This call stands for them when the page decides whether to show a button.
 * @type {(id: ProjectId, workloads: Workload[]) => Call[]}
 */
export const releasePermission = ({ cluster, project }, workloads) => [
  ["ecs:UpdateService", { cluster, service: workloads.find(({ kind }) => kind === "service")?.name ?? project }],
];

/** @param {Release} release */
export const isActive = ({ status }) => ["RUNNING", "ROLLING_BACK"].includes(status);

/** @type {(cluster: string, release: Release) => unknown} */
const allSteps = (cluster, { steps, rollbackSteps }) => [
  stepList(cluster, steps),
  rollbackSteps && html`<p><b>Rollback</b></p>${stepList(cluster, rollbackSteps)}`,
];

/**
 * Says what a release did besides deploying its commit.
 * @param {Release} release
 */
export function purpose({ restores, variables = [] }) {
  const changes = [...Map.groupBy(variables, ({ action }) => (action === "unset" ? "Removes" : "Sets"))];
  return html`
    ${restores !== undefined && html`<p>Returns to ${restores ? `release ${restores}` : "the state before release 1"}</p>`}
    ${changes.map(([verb, group]) => html`<p>${verb} <code>${group.map(({ name }) => name).join(", ")}</code></p>`)}
  `;
}

/** @param {{id: ProjectId, release: Release}} properties */
export function Progress({ id: { cluster }, release }) {
  const steps = release.rollbackSteps?.length ? release.rollbackSteps : (release.steps ?? []);
  const deploying = steps.filter(({ deployment }) => deployment).slice(0, MAX_SHIFTS);
  const shift = (/** @type {Step} */ { name, deployment }) =>
    html`<${Shift} key=${name} cluster=${cluster} service=${name} number=${lastPart(deployment)} />`;
  return html`
    <${Section} title="Release ${release.number}" actions=${statusBadge(release.status)}>
      <div>${purpose(release)}<${Commit} source=${release.source} /></div>
      ${release.failures.map(failureNote)}
      ${deploying.length > 0 && html`<div class="columns">${deploying.map(shift)}</div>`}
      ${release.waitingFor && html`<${Sentences} text="Waiting for ${release.waitingFor}." />`}
      <details>
        <summary>${steps.filter(({ status }) => status === "DONE").length} of ${plural(steps.length, "step")} done</summary>
        ${allSteps(cluster, release)}
      </details>
    <//>
  `;
}

/** @type {(id: ProjectId, number: number, restoreSecrets: boolean) => object} */
const rollbackRequest = ({ cluster, project }, number, restoreSecrets) => ({
  cluster,
  rollback: { project, number, ...(restoreSecrets && { restoreSecrets }) },
});

/** @param {{id: ProjectId, release: Release, field: DrawField}} properties */
function RollbackFields({ id, release, field }) {
  const keeping = useCall("PlanRelease", rollbackRequest(id, release.number, false));
  /** @type {Plan} */
  const { keptSecrets = [], needsSecrets = false } = keeping.data ?? {};
  const hint = needsSecrets
    ? "The later releases changed only secrets, so this rollback must restore them. Do not restore a credential that has leaked."
    : "Otherwise secrets keep their current values. Do not restore a credential that has leaked.";

  return html`
    <div class="whole">
      <${Commit} source=${release.source} />
      ${keptSecrets.length > 0 && field("secrets", `Restore the earlier value of ${keptSecrets.join(", ")}`, { type: "checkbox", required: needsSecrets, hint })}
    </div>
  `;
}

/** @type {(id: ProjectId, release: Release, workloads: Workload[]) => Form} */
const rollback = (id, release, workloads) => ({
  fields: (field) => html`<${RollbackFields} id=${id} release=${release} field=${field} />`,
  change: ({ secrets }) => ({
    label: `Roll back to release ${release.number}`,
    command: sh`ctl rollback ${release.number} -p ${id.project} --cluster ${id.cluster}` + (secrets ? " --restore-secrets" : ""),
    needs: releasePermission(id, workloads),
    release: rollbackRequest(id, release.number, Boolean(secrets)),
    effect:
      "Completed jobs, such as migrations, are not undone. The next ctl up deploys your files again, but does not restore a removed variable. " +
      "To get one back, set it again or roll back to a release that has it.",
  }),
});

/** @param {Release} release */
function changedImages({ services, steps = [] }) {
  const images = services.filter(({ name }) => steps.some((step) => step.name === name)).flatMap(({ images }) => images ?? []);
  return [...new Set(images)].map((image) => html`<p><code title=${image}>${shortImage(image)}</code></p>`);
}

/**
 * Maps each undone release to the rollback that undid it. A rollback that was itself undone has no effect.
 * @param {Release[]} releases Newest first.
 */
function undoneReleases(releases) {
  /** @type {Map<number, number>} */
  const undoneBy = new Map();
  let [target, rollback] = [Infinity, 0];
  for (const { number, status, restores } of releases) {
    if (number > target) undoneBy.set(number, rollback);
    else if (status === "SUCCEEDED" && restores !== undefined) [target, rollback] = [restores, number];
  }
  return undoneBy;
}

/** @param {TabProperties} properties */
export function History({ id, description: { releases, workloads } }) {
  const current = releases.find(({ status }) => !["ROLLED_BACK", "SUPERSEDED"].includes(status));
  const undoneBy = undoneReleases(releases);

  /** @param {Release} release */
  const outcome = (release) => html`
    <${ReleaseBadge} release=${release} undoneBy=${undoneBy.get(release.number)} />
    ${release.status === "SUCCEEDED" && undoneBy.has(release.number) && html` <small>${release.crashLoop && "undone "}by release ${undoneBy.get(release.number)}</small>`}
  `;
  /** @param {Release} release */
  const changes = (release) => html`
    ${purpose(release)}
    ${release.source?.commit ? html`<${Commit} source=${release.source} />` : changedImages(release)}
    ${[...release.failures, ...(release.crashLoop ? [release.crashLoop] : [])].map(failureNote)}
    <details><summary><small>${plural(release.steps?.length ?? 0, "step")}</small></summary>${allSteps(id.cluster, release)}</details>
  `;
  const table = list({
    result: { data: releases },
    name: ({ number, author, source }) => [number, author, source?.commit, source?.subject].join(" "),
    columns: {
      Release: (release) =>
        html`#${release.number} ${release === current && release.status === "SUCCEEDED" && html`<span class="tag">Current</span>`}`,
      Outcome: outcome,
      Changes: changes,
      Started: ({ createdAt, author }) => html`${time(createdAt)} <small>${caller(author)}</small>`,
      Actions: (release) =>
        release.status === "SUCCEEDED" &&
        release !== current &&
        html`<div class="buttons row"><${DialogButton} subject=${id.project} form=${rollback(id, release, workloads)} /></div>`,
    },
    empty: "No releases. The next change with ctl up creates one.",
  });
  return html`<${Section} title="History"><div class="whole history">${table}</div><//>`;
}

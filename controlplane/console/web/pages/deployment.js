// A deployment: the verdict, old and new side by side, its steps, and at its end the receipt.

import * as actions from "../actions.js";
import { now } from "../connection.js";
import { useLive, useTick } from "../data.js";
import { capital, count, deploymentReason, duration, lastPart, latency, percent, plural, time } from "../format.js";
import { traffic } from "../metrics.js";
import { Action } from "../parts/action.js";
import { Charts } from "../parts/chart.js";
import { DeploymentBadge, deploymentLink, failedRequests, isWorse } from "../parts/deployments.js";
import { Reason, Tasks, findRow } from "../parts/health.js";
import { Facts, Failure, Loaded, Page, Section } from "../parts/page.js";
import { Comparison } from "../parts/revisions.js";
import { isHttp } from "../parts/traffic.js";
import { link } from "../route.js";
import { html } from "../view.js";

const VERDICTS = {
  TOO_FEW_REQUESTS: ["idle", "There are too few requests to compare the revisions."],
  NOT_WORSE: ["healthy", "The new revision performs no worse than the old one."],
  MORE_ERRORS: ["down", "The new revision has more errors than the old one."],
  SLOWER: ["down", "The new revision is slower than the old one."],
};
/** Charts show so many seconds before it, at least. */
const MARGIN = 60;

const awaitedHook = (deployment) => deployment.lifecycleHookDetails?.findLast((hook) => hook.status === "AWAITING_ACTION");

/** The tasks of a deployment that is over may run on under a later one, so they are not counted. */
function Side({ side, revision, summary, answers, isOver }) {
  const weight = summary.requestedProductionTrafficWeight;
  const facts = {
    Tasks: !isOver && `${summary.runningTaskCount} running${summary.pendingTaskCount ? `, ${summary.pendingTaskCount} pending` : ""}`,
    Requests: answers && count(answers.requests),
    Errors: answers?.requests > 0 && percent((100 * answers.errors) / answers.requests),
    "Latency, p95": answers?.requests > 0 && latency(answers.p95Milliseconds / 1000),
  };
  return html`
    <section class="card side ${side}" aria-label="${capital(side)} revision">
      <h2>${capital(side)}: ${revision ?? "unknown revision"}</h2>
      ${weight !== undefined && html`<label>${percent(weight)} of the traffic<progress max="100" value=${weight} /></label>`}
      <${Facts} of=${facts} />
    </section>
  `;
}

function Steps({ deployment: { steps, stepsDone, stepEndsAt, status }, isPaused }) {
  useTick(1);
  const all = steps.length ? [...steps, "stops the old tasks"] : ["starts its tasks, and stops old ones as the new ones become healthy"];
  function state(index) {
    if (status === "SUCCESSFUL" || index < stepsDone) return ["healthy", "Done"];
    if (index > stepsDone) return ["idle", status === "IN_PROGRESS" ? "Pending" : "Skipped"];
    if (status !== "IN_PROGRESS") return ["degraded", "Ended here"];
    return ["changing", isPaused ? "Paused" : stepEndsAt ? `${duration(stepEndsAt - now())} left` : "Now"];
  }
  const draw = (text, [health, label]) => html`<li><span class="badge ${health}">${label}</span>${capital(text)}</li>`;
  return html`<ol class="steps">${all.map((text, index) => draw(text, state(index)))}</ol>`;
}

function Receipt({ deployment: { createdAt, finishedAt, report } }) {
  const counts = {
    Served: report.served,
    "5xx from this revision": report.serverErrors,
    Retried: report.retried,
    Unanswered: report.failed,
    "Cut at the deadline": report.cut,
  };
  const told = Object.entries(counts).map(([name, value]) => [name, value === undefined ? "unknown" : count(value)]);
  return html`
    <${Section} title="Receipt">
      <${Facts} of=${{ Started: time(createdAt), Duration: duration(finishedAt - createdAt), ...Object.fromEntries(told) }} />
      <small>These are all requests to the service during the deployment. Served includes 5xx responses.</small>
    <//>
  `;
}

function Controls({ of, view, deployment }) {
  const [hook, back] = [awaitedHook(deployment), actions.rollBack(of, view)];
  const step = hook ? actions.resume(of, deployment, hook) : actions.pause(of, deployment);
  return html`
    <div class="card columns">
      ${!deployment.finishedAt && html`<${Action} key="step" action=${step} />`}
      ${back && html`<${Action} key="back" action=${back} refresh=${view.service.runningCount} />`}
    </div>
  `;
}

function Traffic({ of, deployment: { createdAt, report, sourceServiceRevisions } }) {
  const ids = [report.deployment, ...sourceServiceRevisions.map(({ arn }) => `ecs-svc/${lastPart(arn)}`)];
  const seconds = (Math.ceil((now() - createdAt) / MARGIN) + 1) * MARGIN;
  const nameOf = (labels) => (labels.deployment === report.deployment ? "new" : "old");
  return html`<div class="card"><${Charts} metrics=${traffic(of, ids)} seconds=${seconds} marks=${[createdAt]} nameOf=${nameOf} /></div>`;
}

function Rollout({ of, view, deployment }) {
  const {
    report,
    finishedAt,
    sourceDefinition,
    newestFailure,
    sourceServiceRevisions: [source],
  } = deployment;
  const revision = lastPart(report.taskDefinition);
  const [health, verdict] = VERDICTS[report.comparison?.verdict] ?? [];
  const tasks = view.tasks.rows.filter((task) => task.deployment === lastPart(report.deployment));
  const failure = newestFailure && {
    ...tasks.find((task) => task.failedTask),
    health: "down",
    reason: `A new task has failed: ${newestFailure}`,
  };
  const failures = failedRequests(deployment);
  const isNewest = view.deployments[0].report.deployment === report.deployment && view.service.status === "ACTIVE";
  const next = view.deployments[view.deployments.findIndex((other) => other.report.deployment === report.deployment) - 1];
  return html`
    ${next?.rollsBack && html`<p class="note degraded" role="status">This deployment was undone. <a href=${deploymentLink(next)}>Follow the rollback</a></p>`}
    ${deployment.stoppedAt && html`<p class="note degraded">${deploymentReason(deployment.statusReason)}</p>`}
    ${failures > 0 && html`<p class="note degraded"><b>${plural(failures, "request")} failed during this deployment.</b></p>`}
    ${verdict && !(failures > 0 && health === "healthy") && html`<p class="note ${health}" role="status"><b>${verdict}</b></p>`}
    <${Reason} row=${failure} withLog />
    ${finishedAt && html`<${Receipt} deployment=${deployment} />`}
    <div class="sides">
      ${source && html`<${Side} side="old" revision=${sourceDefinition} summary=${source} answers=${report.comparison?.oldRevision} isOver=${finishedAt} />`}
      <${Side} side="new" revision=${revision} summary=${deployment.targetServiceRevision} answers=${report.comparison?.newRevision} isOver=${finishedAt} />
    </div>
    ${finishedAt && isWorse(deployment) && html`<small>The comparison is based on these responses.</small>`}
    ${isNewest && html`<${Controls} of=${of} view=${view} deployment=${deployment} />`}
    ${view.listeners.some(isHttp) && html`<${Traffic} of=${of} deployment=${deployment} />`}
    <div class="columns">
      <${Section} title="Steps"><${Steps} deployment=${deployment} isPaused=${awaitedHook(deployment)} /><//>
      ${sourceDefinition && html`<${Section} title="What changes"><${Comparison} from=${sourceDefinition} to=${revision} /><//>`}
    </div>
    <${Section} title="New tasks"><${Tasks} rows=${tasks} /><//>
  `;
}

export function Deployment({ path: [cluster, service, number], overview }) {
  const isMeant = (one) => lastPart(one.serviceDeploymentArn) === number;
  const { data: view, error } = useLive("WatchService", { cluster, name: service, deployment: number });
  const stored = view && (view.deployments.find(isMeant) ?? null);
  // Until its receipt is stored, only the leader has its counts.
  const counted = useLive("WatchDeployments", stored && stored.report.served === undefined && { cluster, name: service });
  const deployment = stored && { ...stored, report: counted.data?.find(isMeant)?.report ?? stored.report };
  const above = html`Service <a href=${link(["service", cluster, service, "deployments"])}>${service}</a> in cluster ${cluster}`;
  const title = stored ? `${stored.rollsBack ? "Rollback to" : "Deployment of"} ${lastPart(stored.report.taskDefinition)}` : "Deployment";
  // What holds up a deployment without a failure of its own is known of its service: a lack of room, for one.
  const row = findRow(overview, "service", cluster, service);
  const isHeldUp = deployment?.status === "IN_PROGRESS" && !isWorse(deployment) && !deployment.newestFailure && row?.health !== "changing";
  return html`
    <${Page} title=${title} above=${above} badge=${deployment && html`<${DeploymentBadge} deployment=${deployment} />`}>
      <${Failure} error=${counted.error && { message: `The counts are not live: ${counted.error.message}` }} />
      ${isHeldUp && html`<${Reason} row=${row} />`}
      <${Loaded} result=${{ data: deployment, error }} missing="Deployment not found. Deployments are kept for 90 days.">
        ${() => html`<${Rollout} of=${{ cluster, service }} view=${view} deployment=${deployment} />`}
      <//>
    <//>
  `;
}

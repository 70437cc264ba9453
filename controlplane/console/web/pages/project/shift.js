// Shows a service moving from its old revision to the new one during a release.

import { useLive } from "../../data.js";
import { count, lastPart, percent, plural } from "../../format.js";
import { failedRequests } from "../../parts/deployments.js";
import { link } from "../../route.js";
import { html } from "../../view.js";

/**
 * @typedef {{serviceDeploymentArn: string, sourceDefinition?: string, targetServiceRevision: {requestedProductionTrafficWeight?: number},
 *   report: {taskDefinition: string, served?: number, failed?: number}}} Deployment
 * @typedef {{deployment: string, health: string, stopped: boolean}} Task
 */

/** @param {{cluster: string, service: string, number: string}} properties */
export function Shift({ cluster, service, number }) {
  const isWanted = (/** @type {Deployment} */ { serviceDeploymentArn }) => lastPart(serviceDeploymentArn) === number;
  const view = useLive("WatchService", { cluster, name: service, deployment: number }).data;
  const hasTraffic = view?.listeners.length > 0;
  /** @type {Deployment | undefined} */
  const counted = useLive("WatchDeployments", hasTraffic && { cluster, name: service }).data?.find(isWanted);
  /** @type {Deployment | undefined} */
  const deployment = view?.deployments.find(isWanted);
  if (!deployment) return null;

  // A canary has a weight. A rolling update spreads the requests over all healthy tasks.
  const healthy = view.tasks.rows.filter((/** @type {Task} */ task) => !task.stopped && task.health === "healthy");
  const newTasks = healthy.filter((/** @type {Task} */ task) => task.deployment === number).length;
  const weight = deployment.targetServiceRevision.requestedProductionTrafficWeight;
  const share = Math.round(weight ?? (100 * newTasks) / (healthy.length || 1));
  const oldShare = healthy.length > 0 ? 100 - share : 0;
  const served = counted?.report.served;

  return html`
    <div class="shift">
      <div class="heading">
        <b><a href=${link(["deployment", cluster, service, number])}>${service}</a></b>
        ${counted && served !== undefined && html`<small>${plural(served, "request")} served, ${count(failedRequests(counted))} failed</small>`}
      </div>
      <div class="shares" aria-hidden="true">
        <span class="new" style=${{ width: `${share}%` }} /><span class="old" style=${{ width: `${oldShare}%` }} />
      </div>
      <div class="heading">
        <small class="new"><b>${percent(share)} of the ${hasTraffic ? "traffic" : "tasks"}</b> on ${lastPart(deployment.report.taskDefinition)}</small>
        ${deployment.sourceDefinition && html`<small>${percent(oldShare)} on ${deployment.sourceDefinition}</small>`}
      </div>
    </div>
  `;
}

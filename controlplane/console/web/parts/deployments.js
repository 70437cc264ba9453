// Deployments in lists.

import { count, deploymentReason, duration, lastPart, time } from "../format.js";
import { link } from "../route.js";
import { html } from "../view.js";
import { Badge } from "./health.js";
import { Table } from "./page.js";

const STATUSES = {
  IN_PROGRESS: ["changing", "In progress"],
  SUCCESSFUL: ["healthy", "Completed"],
  STOPPED: ["degraded", "Stopped"],
  ROLLBACK_IN_PROGRESS: ["degraded", "Rolling back"],
  ROLLBACK_SUCCESSFUL: ["degraded", "Rolled back"],
  ROLLBACK_FAILED: ["down", "Rollback failed"],
};

export const isWorse = ({ report }) => ["MORE_ERRORS", "SLOWER"].includes(report.comparison?.verdict);

/** Counts the requests that got no response, were cut off, or got a 5xx from the new revision. */
export const failedRequests = ({ report: { failed = 0, cut = 0, serverErrors = 0 } }) => failed + cut + serverErrors;

/** Its ARN ends with its cluster, its service and its number. */
export const deploymentLink = (deployment) => link(["deployment", ...deployment.serviceDeploymentArn.split("/").slice(-3)]);

export function DeploymentBadge({ deployment }) {
  const [health, label] = STATUSES[deployment.status];
  if (health === "healthy" && failedRequests(deployment) > 0) return html`<${Badge} health="degraded" label="Completed with errors" />`;
  return health === "healthy" && isWorse(deployment)
    ? html`<${Badge} health="degraded" label="Completed with regression" />`
    : html`<${Badge} health=${health} label=${label} />`;
}

export function Deployments({ deployments, withService }) {
  const columns = {
    Revision: (one) =>
      html`<a href=${deploymentLink(one)}>${lastPart(one.report.taskDefinition)}</a>${one.rollsBack && html` <small>rollback</small>`}`,
    Status: (one) => html`<${DeploymentBadge} deployment=${one} />`,
    ...(withService && { Service: (one) => lastPart(one.serviceArn) }),
    Started: (one) => time(one.createdAt),
    Duration: (one) => one.finishedAt && duration(one.finishedAt - one.createdAt),
    "Failed requests": ({ finishedAt, report }) =>
      finishedAt && report.served + report.failed > 0 && `${count(failedRequests({ report }))} of ${count(report.served + report.failed)}`,
  };
  const why = (one) => one.finishedAt && one.stoppedAt && html`<p class="muted">${deploymentReason(one.statusReason)}</p>`;
  return html`<div class="labelled"><${Table} rows=${deployments} columns=${columns} below=${why} empty="No deployments." /></div>`;
}

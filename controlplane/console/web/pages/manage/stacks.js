// CloudFormation stacks, with their resources and events.

import { capital, time } from "../../format.js";
import { Facts, Loaded, Page, Section } from "../../parts/page.js";
import { badge, externalLink, list, note, remark, useList, useResource } from "../../parts/resources.js";
import { link } from "../../route.js";
import { html } from "../../view.js";

/** @import {PageProperties, Result} from "../../parts/resources.js" */
/**
 * @typedef {object} StackDescription
 * @property {string} StackName
 * @property {string} StackId
 * @property {string} StackStatus
 * @property {string} [StackStatusReason]
 * @property {string} CreationTime
 * @property {string} [LastUpdatedTime]
 * @property {string} [Description]
 * @property {string} [RoleARN]
 * @property {string} [ParentId]
 * @property {boolean} [EnableTerminationProtection]
 * @property {{OutputKey: string, OutputValue: string}[]} [Outputs]
 * @typedef {object} Entry A resource or an event.
 * @property {string} LogicalResourceId
 * @property {string} [PhysicalResourceId]
 * @property {string} ResourceType
 * @property {string} ResourceStatus
 * @property {string} [ResourceStatusReason]
 * @property {string} Timestamp
 * @property {string} [EventId]
 */

/** @param {string} status */
function health(status) {
  if (status.endsWith("FAILED")) return "down";
  if (status.includes("ROLLBACK")) return "degraded";
  if (status.endsWith("IN_PROGRESS")) return "changing";
  return status.startsWith("DELETE") ? "idle" : "healthy";
}

/** @param {string} status */
const statusBadge = (status) => badge(health(status), capital(status.toLowerCase().replaceAll("_", " ")));

/** @param {string} date */
const when = (date) => time(Date.parse(date) / 1000);

/** @param {string} id */
const nameOf = (id) => id.split("/")[1];

/** @param {string} id */
const regionOf = (id) => id.split(":")[3];

/** @param {string} id Only the ID finds a stack in every region. */
const stackLink = (id) => html`<a href=${link(["manage", "stacks", id])}>${nameOf(id)}</a>`;

/** @param {StackDescription} stack */
const reason = ({ StackStatus, StackStatusReason }) =>
  StackStatusReason !== "User Initiated" && note(health(StackStatus) === "down" ? "down" : "degraded", StackStatusReason);

/** @param {{name?: string}} properties With a name, shows the only stack of that name, or lists those of all regions. */
export function Stacks({ name }) {
  /** @type {Result<StackDescription[]>} */
  const all = useList("cloudformation:ListStacks", {}, "StackSummaries");
  const stacks = all.data?.filter((stack) => stack.StackStatus !== "DELETE_COMPLETE" && (!name || stack.StackName === name));
  if (name && stacks?.length === 1) return html`<${StackPage} id=${stacks[0].StackId} />`;

  const table = list({
    result: { ...all, data: stacks },
    name: (stack) => `${stack.StackName} ${regionOf(stack.StackId)}`,
    columns: {
      Name: (stack) => stackLink(stack.StackId),
      Region: (stack) => regionOf(stack.StackId),
      Status: (stack) => statusBadge(stack.StackStatus),
      "Last deployed": (stack) => when(stack.LastUpdatedTime ?? stack.CreationTime),
    },
    below: reason,
    empty: html`No stacks. Create one with <code>cdk deploy</code> or <code>aws cloudformation deploy</code>.`,
  });
  return html`<${Page} title=${name ?? "Stacks"}><div class="card">${table}</div><//>`;
}

/** @param {Entry} resource */
function physicalId({ ResourceType, PhysicalResourceId: id = "" }) {
  const [, first, second] = id.split("/");
  if (ResourceType === "AWS::ECS::Service" && second) return html`<a href=${link(["service", first, second])}>${second}</a>`;
  if (ResourceType === "AWS::CloudFormation::Stack" && first) return stackLink(id);
  return html`<code>${id}</code>`;
}

/** @param {StackDescription} stack */
function details(stack) {
  const facts = {
    Description: stack.Description,
    Region: regionOf(stack.StackId),
    Created: when(stack.CreationTime),
    "Last deployed": stack.LastUpdatedTime && when(stack.LastUpdatedTime),
    "Part of": stack.ParentId && stackLink(stack.ParentId),
    Role: stack.RoleARN?.split("/").at(-1),
    "Termination protection": stack.EnableTerminationProtection && "On",
  };
  const outputs = list({
    result: { data: stack.Outputs ?? [] },
    name: (output) => output.OutputKey,
    columns: { Name: (output) => output.OutputKey, Value: (output) => externalLink(output.OutputValue) },
    empty: "No outputs.",
  });
  return html`
    ${reason(stack)}
    <div class="card"><${Facts} of=${facts} /></div>
    <${Section} title="Outputs">${outputs}<//>
    <${Entries} id=${stack.StackId} />
  `;
}

/**
 * Returns the first failure of each resource in the stack's last operation, oldest first.
 * @type {(id: string, events: Entry[]) => Entry[]}
 */
function lastFailures(id, events) {
  const start = events.findIndex((event) => event.PhysicalResourceId === id && event.ResourceStatusReason === "User Initiated");
  const operation = start < 0 ? events : events.slice(0, start);
  const failures = operation.filter((event) => event.PhysicalResourceId !== id && event.ResourceStatus.endsWith("FAILED")).reverse();
  return [...Map.groupBy(failures, (event) => event.LogicalResourceId).values()].map(([first]) => first);
}

/** @param {{id: string}} properties */
function Entries({ id }) {
  /** @type {Result<Entry[]>} */
  const resources = useList("cloudformation:DescribeStackResources", { StackName: id }, "StackResources");
  /** @type {Result<Entry[]>} */
  const events = useList("cloudformation:DescribeStackEvents", { StackName: id }, "StackEvents");

  // A rollback deletes or restores the resource that has failed, so only the events still have its failure.
  const failures = lastFailures(id, events.data ?? []);
  const hasFailed = (/** @type {Entry} */ resource) => failures.some((event) => event.LogicalResourceId === resource.LogicalResourceId);
  const rows = resources.data && [...failures, ...resources.data.filter((resource) => !hasFailed(resource))];

  const resourceTable = list({
    result: { ...resources, data: rows },
    name: (resource) => `${resource.LogicalResourceId} ${resource.ResourceType}`,
    columns: {
      "Logical ID": (resource) => resource.LogicalResourceId,
      Type: (resource) => resource.ResourceType,
      Status: (resource) => statusBadge(resource.ResourceStatus),
      ID: physicalId,
    },
    below: (resource) => remark(resource.ResourceStatusReason),
    empty: "No resources.",
  });
  const eventTable = list({
    result: events,
    name: (event) => `${event.LogicalResourceId} ${event.ResourceStatus} ${event.EventId}`,
    columns: {
      Resource: (event) => event.LogicalResourceId,
      Time: (event) => when(event.Timestamp),
      Status: (event) => statusBadge(event.ResourceStatus),
    },
    below: (event) => remark(event.ResourceStatusReason),
    empty: "No events.",
  });
  return html`<${Section} title="Resources">${resourceTable}<//><${Section} title="Events">${eventTable}<//>`;
}

/** @param {PageProperties} page A service's tag has only the name of its stack. */
export function Stack({ path: [nameOrId] }) {
  return nameOrId.includes("/") ? html`<${StackPage} id=${nameOrId} />` : html`<${Stacks} name=${nameOrId} />`;
}

/** @param {{id: string}} properties */
function StackPage({ id }) {
  /** @type {Result<{Stacks: StackDescription[]}>} */
  const result = useResource("cloudformation:DescribeStacks", { StackName: id });
  const stack = result.data?.Stacks[0];
  return html`
    <${Page} title=${nameOf(id)} above="Stack" badge=${stack && statusBadge(stack.StackStatus)}>
      <${Loaded} result=${result}>${() => stack && details(stack)}<//>
    <//>
  `;
}

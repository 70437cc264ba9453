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
 * @property {string} PhysicalResourceId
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

/** @param {string} name */
const stackLink = (name) => html`<a href=${link(["manage", "stacks", name])}>${name}</a>`;

/** @param {StackDescription} stack */
const reason = ({ StackStatus, StackStatusReason }) =>
  StackStatusReason !== "User Initiated" && note(health(StackStatus) === "down" ? "down" : "degraded", StackStatusReason);

export function Stacks() {
  /** @type {Result<StackDescription[]>} */
  const all = useList("cloudformation:ListStacks", {}, "StackSummaries");
  const table = list({
    result: { ...all, data: all.data?.filter((stack) => stack.StackStatus !== "DELETE_COMPLETE") },
    name: (stack) => stack.StackName,
    columns: {
      Name: (stack) => stackLink(stack.StackName),
      Status: (stack) => statusBadge(stack.StackStatus),
      "Last deployed": (stack) => when(stack.LastUpdatedTime ?? stack.CreationTime),
    },
    below: reason,
    empty: html`No stacks. Create one with <code>cdk deploy</code> or <code>aws cloudformation deploy</code>.`,
  });
  return html`<${Page} title="Stacks"><div class="card">${table}</div><//>`;
}

/** @param {Entry} resource */
function physicalId({ ResourceType, PhysicalResourceId: id }) {
  const [, first, second] = id.split("/");
  if (ResourceType === "AWS::ECS::Service" && second) return html`<a href=${link(["service", first, second])}>${second}</a>`;
  if (ResourceType === "AWS::CloudFormation::Stack" && first) return stackLink(first);
  return html`<code>${id}</code>`;
}

/** @param {StackDescription} stack */
function details(stack) {
  const facts = {
    Description: stack.Description,
    Created: when(stack.CreationTime),
    "Last deployed": stack.LastUpdatedTime && when(stack.LastUpdatedTime),
    "Part of": stack.ParentId && stackLink(stack.ParentId.split("/")[1]),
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
    <${Entries} name=${stack.StackName} />
  `;
}

/** @param {{name: string}} properties */
function Entries({ name }) {
  /** @type {Result<Entry[]>} */
  const resources = useList("cloudformation:DescribeStackResources", { StackName: name }, "StackResources");
  /** @type {Result<{StackEvents: Entry[]}>} */
  const events = useResource("cloudformation:DescribeStackEvents", { StackName: name });

  const resourceTable = list({
    result: resources,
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
    result: { ...events, data: events.data?.StackEvents },
    name: (event) => `${event.LogicalResourceId} ${event.ResourceStatus} ${event.EventId}`,
    columns: {
      Resource: (event) => event.LogicalResourceId,
      Time: (event) => when(event.Timestamp),
      Status: (event) => statusBadge(event.ResourceStatus),
    },
    below: (event) => remark(event.ResourceStatusReason),
    empty: "No events.",
  });
  return html`<${Section} title="Resources">${resourceTable}<//><${Section} title="Recent events">${eventTable}<//>`;
}

/** @param {PageProperties} page */
export function Stack({ path: [name] }) {
  /** @type {Result<{Stacks: StackDescription[]}>} */
  const result = useResource("cloudformation:DescribeStacks", { StackName: name });
  const stack = result.data?.Stacks[0];
  return html`
    <${Page} title=${name} above="Stack" badge=${stack && statusBadge(stack.StackStatus)}>
      <${Loaded} result=${result}>${() => stack && details(stack)}<//>
    <//>
  `;
}

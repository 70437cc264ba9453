// Reads a deployed project back into the service form, and keeps the form away from the resources of other owners.

import { call } from "../../connection.js";
import { content } from "../../definition.js";
import { scalingResource } from "../../parts/scaling.js";
import { FORM_TAG, POLICY } from "./request.js";

/** @import {Plan} from "../../parts/release.js" */
/** @import {Settings} from "./request.js" */

/** @param {{tags?: {key: string, value: string}[]}} service */
export const isFromForm = ({ tags = [] }) => tags.some(({ key, value }) => key === FORM_TAG.key && value === FORM_TAG.value);

/** @type {(cluster: string, image?: string) => Settings} */
export function initialSettings(cluster, image = "") {
  const container = { name: "app", image, portMappings: [{ containerPort: 80 }] };
  const json = JSON.stringify({ networkMode: "awsvpc", containerDefinitions: [container] }, null, 2);
  return { cluster, name: "", json, count: "1", port: "", healthPath: "", scales: false, minimum: "1", maximum: "10", cpuPercent: "70" };
}

/**
 * A release also updates resources that exist. The form never changes those of another owner, or joins their target group.
 * @type {(plan: Plan, owned: {kind: string, name: string}[]) => string | undefined}
 */
export function foreignResource({ changes = [] }, owned) {
  const existing = changes.filter(({ kind, action, differences = [] }) =>
    kind === "task definition"
      ? action === "keep" || differences.length > 0
      : ["service", "target group", "load balancer"].includes(kind) && action !== "create",
  );
  const foreign = existing.find((change) => !owned.some(({ kind, name }) => kind === change.kind && name === change.name));
  return foreign && `A ${foreign.kind} named ${foreign.name} already exists. Choose another name.`;
}

/** @type {(name: string) => Promise<Partial<Settings>>} */
async function loadRouting(name) {
  const [group] = (await call("elasticloadbalancing:DescribeTargetGroups", { Names: [name] })).TargetGroups;
  const [LoadBalancerArn] = group.LoadBalancerArns;
  const listeners = LoadBalancerArn ? (await call("elasticloadbalancing:DescribeListeners", { LoadBalancerArn })).Listeners : [];
  return { port: String(listeners[0]?.Port ?? ""), healthPath: group.Matcher?.HttpCode === "200-499" ? "" : group.HealthCheckPath };
}

/** @type {(ResourceId: string) => Promise<Partial<Settings>>} */
async function loadScaling(ResourceId) {
  const namespace = { ServiceNamespace: "ecs" };
  const [{ ScalableTargets }, { ScalingPolicies }] = await Promise.all([
    call("application-autoscaling:DescribeScalableTargets", { ...namespace, ResourceIds: [ResourceId] }),
    call("application-autoscaling:DescribeScalingPolicies", { ...namespace, ResourceId, PolicyNames: [POLICY] }),
  ]);
  const [target] = ScalableTargets;
  const percent = ScalingPolicies[0]?.TargetTrackingScalingPolicyConfiguration?.TargetValue;
  if (!target || !percent) return {};
  return { scales: true, minimum: String(target.MinCapacity), maximum: String(target.MaxCapacity), cpuPercent: String(percent) };
}

/** @type {(cluster: string, name: string) => Promise<Settings>} */
export async function loadSettings(cluster, name) {
  const [service] = (await call("ecs:DescribeServices", { cluster, services: [name] })).services;
  const [{ taskDefinition }, routing, scaled] = await Promise.all([
    call("ecs:DescribeTaskDefinition", { taskDefinition: service.taskDefinition }),
    service.loadBalancers.length > 0 ? loadRouting(name) : {},
    loadScaling(scalingResource({ cluster, service: name })),
  ]);
  const json = JSON.stringify({ ...content(taskDefinition), family: undefined }, null, 2);
  return { ...initialSettings(cluster), name, json, count: String(service.desiredCount), ...routing, ...scaled };
}

// Converts the service form to a project, and a deployed project back to the form.

import { call } from "../../connection.js";
import { content } from "../../definition.js";
import { scalingResource } from "../../parts/scaling.js";

/** @import {Plan} from "../../parts/release.js" */
/**
 * @typedef {{family?: string, containerDefinitions: {name: string, image?: string, portMappings?: {containerPort: number}[]}[]}} Definition
 * @typedef {object} Settings
 * @property {string} cluster
 * @property {string} name The name of the project, and of each of its resources.
 * @property {string} json The task definition.
 * @property {string} count
 * @property {string} port Empty for a service without a load balancer.
 * @property {string} healthPath
 * @property {boolean} scales
 * @property {string} minimum
 * @property {string} maximum
 * @property {string} cpuPercent
 */

/** Marks a service whose settings the form can replace. */
const FORM_TAG = { key: "managed-by", value: "console" };
const POLICY = "cpu";
/** How long `ctl up` lets a service behind a load balancer take to start. */
const START_SECONDS = 300;

/** @param {{tags?: {key: string, value: string}[]}} service */
export const isFromForm = ({ tags = [] }) => tags.some(({ key, value }) => key === FORM_TAG.key && value === FORM_TAG.value);

/** @type {(cluster: string, image?: string) => Settings} */
export function initialSettings(cluster, image = "") {
  const container = { name: "app", image, memoryReservation: 64, portMappings: [{ containerPort: 80 }] };
  const json = JSON.stringify({ networkMode: "awsvpc", containerDefinitions: [container] }, null, 2);
  return { cluster, name: "", json, count: "1", port: "", healthPath: "", scales: false, minimum: "1", maximum: "10", cpuPercent: "70" };
}

/**
 * Has the settings that `ctl up` gives to an HTTP port of a Compose file.
 * @param {Settings} settings
 */
const targetGroup = ({ name, healthPath }) => ({
  Name: name,
  Protocol: "HTTP",
  HealthCheckPath: healthPath || "/",
  Matcher: { HttpCode: healthPath ? "200-399" : "200-499" },
  HealthCheckIntervalSeconds: 5,
  HealthCheckTimeoutSeconds: 4,
  HealthyThresholdCount: 2,
  Attributes: [{ Key: "deregistration_delay.timeout_seconds", Value: "90" }],
});

/** @param {Settings} settings */
const scaling = ({ name, minimum, maximum, cpuPercent }) => ({
  Service: name,
  MinCapacity: Number(minimum),
  MaxCapacity: Number(maximum),
  Policies: [
    {
      PolicyName: POLICY,
      PolicyType: "TargetTrackingScaling",
      TargetTrackingScalingPolicyConfiguration: {
        TargetValue: Number(cpuPercent),
        PredefinedMetricSpecification: { PredefinedMetricType: "ECSServiceAverageCPUUtilization" },
      },
    },
  ],
});

/**
 * Returns the request that `ctl up --prune` sends for a Compose file with these settings. The server adds its defaults.
 * @type {(settings: Settings, definition: Definition) => object}
 */
export function releaseRequest(settings, definition) {
  const { cluster, name, count, port, scales } = settings;
  const [container] = definition.containerDefinitions;
  const target = { targetGroupArn: name, containerName: container.name, containerPort: container.portMappings?.[0]?.containerPort };
  const listener = { Protocol: "HTTP", Port: Number(port), DefaultActions: [{ Type: "forward", TargetGroupArn: name }] };
  const service = {
    serviceName: name,
    taskDefinition: name,
    desiredCount: Number(scales ? settings.minimum : count),
    loadBalancers: port ? [target] : [],
    healthCheckGracePeriodSeconds: port ? START_SECONDS : undefined,
    tags: [FORM_TAG],
  };
  const spec = {
    project: { name },
    up: true,
    fromCompose: true,
    prune: true,
    configuration: JSON.stringify({ source: {}, containers: { [`${name}/${container.name}`]: { receives: "Unmentioned" } } }),
    taskDefinitions: [{ ...definition, family: name }],
    targetGroups: port ? [targetGroup(settings)] : [],
    loadBalancers: port ? [{ loadBalancer: { Name: name }, listeners: [{ listener }] }] : [],
    services: [service],
    scaling: scales ? [JSON.stringify(scaling(settings))] : [],
  };
  return { cluster, spec };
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

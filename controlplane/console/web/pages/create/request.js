// Converts the service form to the request that `ctl up` sends for the equivalent Compose file.
//
// The Compose converter owns these defaults, but it runs only in `ctl`. Its test `console_form.rs` loads this file in Node.js and
// compares the results, so this file must import nothing.

/**
 * @typedef {object} Container
 * @property {string} name
 * @property {string} [image]
 * @property {number} [memory]
 * @property {number} [stopTimeout]
 * @property {{containerPort: number}[]} [portMappings]
 * @property {{sourceVolume: string, readOnly?: boolean}[]} [mountPoints]
 * @property {object} [healthCheck]
 * @property {object} [dockerLabels]
 * @property {{imageHealthCheck?: object}} [roadstead]
 */
/**
 * @typedef {object} Definition
 * @property {string} [networkMode]
 * @property {string} [memory]
 * @property {Container[]} containerDefinitions
 * @property {{name: string, dockerVolumeConfiguration?: object}[]} [volumes]
 * @property {{networks?: {name: string}[]}} [roadstead]
 */
/**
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
export const FORM_TAG = { key: "managed-by", value: "console" };
export const POLICY = "cpu";

const MEMORY_RESERVATION = 64;
const STOP_SECONDS = 10;
const HEALTH_TIMEOUT_SECONDS = 30;
const START_SECONDS = 300;
/** For a service that only its container's health check judges. */
const CHECKED_START_SECONDS = 120;
const DRAIN_SECONDS = { startFirst: 90, stopFirst: 10, max: 3600 };
const STOP_FIRST = { minimumHealthyPercent: 0, maximumPercent: 100 };
const START_FIRST = { minimumHealthyPercent: 100, maximumPercent: 200 };

/**
 * The JSON is user input. The server reports a value that is not a list.
 * @type {<T>(value: T[] | undefined) => T[]}
 */
const list = (value) => (Array.isArray(value) ? value.filter(Boolean) : []);

/**
 * Adds the defaults that the user's definition does not set. They apply to a pasted definition too.
 * @type {(project: string, definition: Definition) => Definition}
 */
function withDefaults(project, definition) {
  const { networkMode = "awsvpc", roadstead } = definition;
  const aliases = [definition.containerDefinitions[0].name];
  const own = { name: `${project}_default`, access: "isolated", aliases };
  const needsNetwork = networkMode === "awsvpc" && !roadstead?.networks?.length;
  // A definition that was read back has the default network, which no other mode accepts.
  const networks = needsNetwork ? [own] : list(roadstead?.networks).filter(({ name }) => networkMode === "awsvpc" || name !== own.name);

  const containerDefinitions = list(definition.containerDefinitions).map((container, index) => ({
    memoryReservation: container.memory || definition.memory ? undefined : MEMORY_RESERVATION,
    stopTimeout: STOP_SECONDS,
    ...container,
    healthCheck: container.healthCheck && { timeout: HEALTH_TIMEOUT_SECONDS, ...container.healthCheck },
    dockerLabels: { ...container.dockerLabels, "com.docker.compose.project": project, "com.docker.compose.service": container.name },
    roadstead: {
      ownNames: needsNetwork && index === 0 ? aliases : undefined,
      ...container.roadstead,
      imageHealthCheck: container.healthCheck ? undefined : (container.roadstead?.imageHealthCheck ?? {}),
    },
  }));
  return { ...definition, networkMode, containerDefinitions, roadstead: { ...roadstead, networks } };
}

/**
 * Keeps the only task of a service from sharing its volumes or its host's ports with its replacement.
 * @type {(definition: Definition, count: number) => {deploymentConfiguration?: object, placementConstraints?: object[]}}
 */
function rollout({ networkMode, containerDefinitions, volumes }, count) {
  if (count <= 1 && networkMode === "host")
    return { deploymentConfiguration: STOP_FIRST, placementConstraints: [{ type: "sameInstance" }] };
  const writable = containerDefinitions.flatMap(({ mountPoints }) => list(mountPoints)).filter(({ readOnly }) => !readOnly);
  const isWritten = list(volumes).some(
    (volume) => volume.dockerVolumeConfiguration && writable.some(({ sourceVolume }) => sourceVolume === volume.name),
  );
  return isWritten ? { deploymentConfiguration: count <= 1 ? STOP_FIRST : START_FIRST } : {};
}

/** @type {(settings: Settings, definition: Definition, stopsFirst: boolean) => object} */
function targetGroup({ name, healthPath }, { containerDefinitions }, stopsFirst) {
  const stopTimeouts = containerDefinitions.map(({ stopTimeout }) => Number(stopTimeout) || 0);
  const drain = Math.max(stopsFirst ? DRAIN_SECONDS.stopFirst : DRAIN_SECONDS.startFirst, ...stopTimeouts);
  return {
    Name: name,
    Protocol: "HTTP",
    HealthCheckProtocol: "HTTP",
    HealthCheckPath: healthPath || undefined,
    Matcher: { HttpCode: healthPath ? "200-399" : "200-499" },
    HealthCheckIntervalSeconds: 5,
    HealthCheckTimeoutSeconds: 4,
    HealthyThresholdCount: 2,
    Attributes: [{ Key: "deregistration_delay.timeout_seconds", Value: String(Math.min(drain, DRAIN_SECONDS.max)) }],
  };
}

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
 * The server adds the remaining defaults, such as the automatic rollback.
 * @type {(settings: Settings, entered: Definition) => object}
 */
export function releaseRequest(settings, entered) {
  const { cluster, name, count, port, scales } = settings;
  const definition = withDefaults(name, entered);
  const [container] = definition.containerDefinitions;
  const target = { targetGroupArn: name, containerName: container.name, containerPort: container.portMappings?.[0]?.containerPort };
  const listener = { Protocol: "HTTP", Port: Number(port), DefaultActions: [{ Type: "forward", TargetGroupArn: name }] };
  const desiredCount = Number(scales ? settings.minimum : count);
  const service = {
    serviceName: name,
    taskDefinition: name,
    desiredCount,
    loadBalancers: port ? [target] : [],
    healthCheckGracePeriodSeconds: !port && container.healthCheck ? CHECKED_START_SECONDS : START_SECONDS,
    tags: [FORM_TAG],
    ...rollout(definition, desiredCount),
  };
  const spec = {
    project: { name },
    up: true,
    fromCompose: true,
    prune: true,
    configuration: JSON.stringify({ source: {}, containers: { [`${name}/${container.name}`]: { receives: "Unmentioned" } } }),
    taskDefinitions: [{ ...definition, family: name }],
    targetGroups: port ? [targetGroup(settings, definition, service.deploymentConfiguration === STOP_FIRST)] : [],
    loadBalancers: port ? [{ loadBalancer: { Name: name }, listeners: [{ listener }] }] : [],
    services: [service],
    scaling: scales ? [JSON.stringify(scaling(settings))] : [],
  };
  return { cluster, spec };
}

// Every button that changes something, as a value. parts/action.js draws it.
//
//   label     what the button says          command   what does the same in a shell
//   calls     [operation, input], in order; an input may be a function of the answers so far
//   needs     the calls that policies are asked about, where these are others
//   plan      the request of `ctl plan`     effect    what follows, where no plan can tell
//   danger    it asks once more

import { quote, sh } from "./format.js";

function updateService({ cluster, service }, label, flags, change) {
  const update = { cluster, service, ...change };
  const command = `${sh`ctl service update ${service}`} ${flags} ${sh`--cluster ${cluster}`}`;
  return { label, command, calls: [["ecs:UpdateService", update]], plan: { cluster, update } };
}

export const scale = (of, desiredCount) => updateService(of, "Scale", sh`--desired-count ${desiredCount}`, { desiredCount });

export const deploy = (of, taskDefinition) =>
  updateService(of, `Deploy ${taskDefinition}`, sh`--task-definition ${taskDefinition}`, { taskDefinition });

export const redeploy = (of) => updateService(of, "Replace all tasks", "--force-new-deployment", { forceNewDeployment: true });

/** The rollback that the server has chosen. There is none when the service has no earlier revision. */
export function rollBack(of, { rollback }) {
  if (!rollback) return null;
  const { to, serviceDeploymentArn } = rollback;
  const [label, command] = [`Roll back to ${to}`, sh`ctl service rollback ${of.service} --cluster ${of.cluster}`];
  if (!serviceDeploymentArn) return { ...updateService(of, label, "", { taskDefinition: to, rollback: true }), command };
  return {
    label,
    command,
    calls: [["ecs:StopServiceDeployment", { serviceDeploymentArn }]],
    effect: `Traffic returns to ${to}, and its tasks keep running. The new tasks drain and stop.`,
  };
}

export const pause = ({ cluster, service }, { serviceDeploymentArn }) => ({
  label: "Pause",
  command: sh`ctl service deployment pause ${service} --cluster ${cluster}`,
  calls: [["PauseDeployment", { serviceDeploymentArn }]],
  needs: [["ecs:StopServiceDeployment", { serviceDeploymentArn }]],
  effect: "The deployment pauses at its current step. The revisions are still compared.",
});

export const resume = ({ cluster, service }, { serviceDeploymentArn }, { hookId }) => ({
  label: "Continue",
  command: sh`ctl service deployment continue ${service} --cluster ${cluster}`,
  calls: [["ecs:ContinueServiceDeployment", { serviceDeploymentArn, hookId }]],
  effect: "The deployment resumes.",
});

export const deleteService = ({ cluster, service }) => ({
  label: "Delete service",
  danger: true,
  command: sh`ctl service delete ${service} --force --cluster ${cluster}`,
  calls: [["ecs:DeleteService", { cluster, service, force: true }]],
  effect: "All its tasks drain and stop. Its task definitions, volumes and logs are kept.",
});

export const stopTask = (cluster, task, service) => ({
  label: "Stop task",
  danger: true,
  command: sh`ctl task stop ${task} --cluster ${cluster}`,
  calls: [["ecs:StopTask", { cluster, task }]],
  effect: service ? `The task stops, and service ${service} starts another.` : "The task stops, and nothing replaces it.",
});

const setStatus = (cluster, id, status) => [["ecs:UpdateContainerInstancesState", { cluster, containerInstances: [id], status }]];

export const drain = (cluster, id) => ({
  label: "Drain",
  danger: true,
  command: sh`ctl instance drain ${id} --cluster ${cluster}`,
  calls: setStatus(cluster, id, "DRAINING"),
});

export const activate = (cluster, id) => ({
  label: "Activate",
  command: sh`ctl instance activate ${id} --cluster ${cluster}`,
  calls: setStatus(cluster, id, "ACTIVE"),
  effect: "The host accepts new tasks again.",
});

export const openShell = (cluster, task, container) => ({
  label: "Open a shell",
  command: sh`ctl exec -it ${task} --container ${container} --cluster ${cluster} -- sh`,
  calls: [["ecs:ExecuteCommand", { cluster, task, container, command: "sh", interactive: true }]],
});

export const createRepository = ({ repository, scanOnPush }) => ({
  label: "Create repository",
  command: sh`ctl repository create ${repository} --scan-on-push=${scanOnPush}`,
  calls: [["ecr:CreateRepository", { repositoryName: repository, imageScanningConfiguration: { scanOnPush } }]],
});

export const createCluster = (clusterName) => ({
  label: "Create cluster",
  command: sh`ctl cluster create ${clusterName}`,
  calls: [["ecs:CreateCluster", { clusterName }]],
});

export const registerDefinition = (json) => ({
  label: "Register task definition",
  command: `ctl task-definition register - <<< ${quote(json.includes("//") ? json : json.replace(/\s*\n\s*/g, " "))}`,
  calls: [["ecs:RegisterTaskDefinition", json]],
});

export const createLoadBalancer = ({ loadBalancer, port, targetGroup, healthCheckPath }) => ({
  label: "Create load balancer",
  command: [
    sh`ctl target-group create ${targetGroup} --health-check-path ${healthCheckPath}`,
    sh`ctl load-balancer create ${loadBalancer}`,
    sh`ctl listener create --load-balancer ${loadBalancer} --port ${port} --target-group ${targetGroup}`,
  ].join("\n"),
  calls: [
    ["elasticloadbalancing:CreateTargetGroup", { Name: targetGroup, HealthCheckPath: healthCheckPath }],
    ["elasticloadbalancing:CreateLoadBalancer", { Name: loadBalancer }],
    [
      "elasticloadbalancing:CreateListener",
      { LoadBalancerArn: loadBalancer, Protocol: "HTTP", Port: port, DefaultActions: [{ Type: "forward", TargetGroupArn: targetGroup }] },
    ],
  ],
  effect: `Every load balancer process opens port ${port} to any client that can reach its host.`,
});

/** The defaults of `ctl service create`, which the dialog shows as the equivalent command. */
const SAFE_DEFAULTS = { minReadySeconds: 10, deploymentCircuitBreaker: { enable: true, rollback: true, retryFirstDeployment: true } };

/** `target` is ECS's `{targetGroupArn, containerName, containerPort}`. It and `scaling` may be absent. */
export function createService({ cluster, service, taskDefinition, desiredCount, target, scaling }) {
  const balanced = target ? sh` --load-balancer ${`${target.targetGroupArn}:${target.containerName}:${target.containerPort}`}` : "";
  const create = sh`ctl service create ${service} --task-definition ${taskDefinition} --desired-count ${desiredCount} --cluster ${cluster}`;
  const scaled = scaling && setScaling({ cluster, service }, scaling);
  return {
    label: "Create service",
    command: create + balanced + (scaled ? `\n${scaled.command}` : ""),
    calls: [
      [
        "ecs:CreateService",
        {
          cluster,
          serviceName: service,
          taskDefinition,
          desiredCount,
          loadBalancers: target ? [target] : [],
          deploymentConfiguration: SAFE_DEFAULTS,
          enableExecuteCommand: true,
        },
      ],
      ...(scaled ? scaled.calls : []),
    ],
  };
}

/** Makes the policies and alarms that `ctl scaling set` makes, under the same names. */
function setScaling({ cluster, service }, { minimum, maximum, outPercent, outMinutes, inPercent, inMinutes }) {
  const ResourceId = `service/${cluster}/${service}`;
  const target = { ServiceNamespace: "ecs", ScalableDimension: "ecs:service:DesiredCount", ResourceId };
  const step = (PolicyName, ScalingAdjustment, ComparisonOperator, Threshold, EvaluationPeriods) => [
    [
      "application-autoscaling:PutScalingPolicy",
      {
        ...target,
        PolicyName,
        PolicyType: "StepScaling",
        StepScalingPolicyConfiguration: { AdjustmentType: "ChangeInCapacity", StepAdjustments: [{ ScalingAdjustment }], Cooldown: 60 },
      },
    ],
    [
      "cloudwatch:PutMetricAlarm",
      (answers) => ({
        AlarmName: `${ResourceId}/${PolicyName}`,
        Namespace: "AWS/ECS",
        MetricName: "CPUUtilization",
        Dimensions: [
          { Name: "ClusterName", Value: cluster },
          { Name: "ServiceName", Value: service },
        ],
        Statistic: "Average",
        Period: 60,
        EvaluationPeriods,
        ComparisonOperator,
        Threshold,
        AlarmActions: [answers.at(-1)?.PolicyARN],
      }),
    ],
  ];
  const [above, below] = [`cpu>${outPercent} for ${outMinutes}m`, `cpu<${inPercent} for ${inMinutes}m`];
  return {
    command: sh`ctl scaling set ${service} --min ${minimum} --max ${maximum} --out ${above} --in ${below} --cluster ${cluster}`,
    calls: [
      ["application-autoscaling:RegisterScalableTarget", { ...target, MinCapacity: minimum, MaxCapacity: maximum }],
      ...step("cpu-out", 1, "GreaterThanThreshold", outPercent, outMinutes),
      ...step("cpu-in", -1, "LessThanThreshold", inPercent, inMinutes),
    ],
  };
}

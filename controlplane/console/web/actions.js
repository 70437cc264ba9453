// Every button that changes something, as a value. parts/action.js draws it.
//
//   label     what the button says          command   what does the same in a shell
//   calls     [operation, input], in order
//   release   in place of calls: a request whose dry run is shown, and then submitted
//   conflict  a function of that dry run that returns why the form does not submit it
//   isIncomplete   the form lacks a value, so there is no dry run yet
//   needs     the calls that policies are asked about, where these are others
//   plan      the request of `ctl plan`     effect    what follows, where no plan can tell
//   danger    it asks once more

import { plural, quote, sh } from "./format.js";

function updateService({ cluster, service }, label, flags, change) {
  const update = { cluster, service, ...change };
  const command = `${sh`ctl service update ${service}`} ${flags} ${sh`--cluster ${cluster}`}`;
  return { label, command, calls: [["ecs:UpdateService", update]], plan: { cluster, update } };
}

export const scale = (of, desiredCount) => updateService(of, "Scale", sh`--desired-count ${desiredCount}`, { desiredCount });

export const deploy = (of, taskDefinition) =>
  updateService(of, `Deploy ${taskDefinition}`, sh`--task-definition ${taskDefinition}`, { taskDefinition });

export const redeploy = (of) => ({
  ...updateService(of, "Replace all tasks", "--force-new-deployment", { forceNewDeployment: true }),
  effect: "The new tasks get the current values of secrets. If an image's tag has moved, they run the new image.",
});

/** Keeps the images. Otherwise a tag that has moved would deploy an image that no release lists. */
export const restart = (of, project) => ({
  ...updateService(of, "Restart", "", { forceNewDeployment: true, keepImages: true }),
  command: sh`ctl restart ${of.service} -p ${project} --cluster ${of.cluster}`,
});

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

/** Auto scaling belongs to the service's name, so it would outlive the service. */
export function deleteService({ cluster, service }, { hasScaling, runningCount, listeners, project }) {
  const first = hasScaling ? [endScaling({ cluster, service })] : [];
  const effects = [
    `The service stops its ${plural(runningCount, "running task")}.`,
    listeners.length > 0 && `It no longer serves ${listeners.map(({ loadBalancer, port }) => `${loadBalancer}:${port}`).join(", ")}.`,
    hasScaling && "Its auto scaling is deleted too.",
    "Its task definitions, volumes and logs are kept.",
    project && `The other resources of project ${project} are kept.`,
  ];
  return {
    label: "Delete service",
    danger: true,
    command: [...first.map(({ command }) => command), sh`ctl service delete ${service} --force --cluster ${cluster}`].join("\n"),
    calls: [...first.flatMap(({ calls }) => calls), ["ecs:DeleteService", { cluster, service, force: true }]],
    effect: effects.filter(Boolean).join(" "),
  };
}

export const endScaling = ({ cluster, service }, rules = []) => ({
  label: "Turn off auto scaling",
  danger: true,
  command: sh`ctl scaling delete ${service} --cluster ${cluster}`,
  calls: [
    [
      "application-autoscaling:DeregisterScalableTarget",
      { ServiceNamespace: "ecs", ScalableDimension: "ecs:service:DesiredCount", ResourceId: `service/${cluster}/${service}` },
    ],
  ],
  effect: `This deletes ${rules.join(", ") || "its scaling policies and scheduled actions"}. The number of tasks stays as it is.`,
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
  effect: "The host accepts no new tasks until you activate it.",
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

// Turns ECS's event messages into sentences. The action log stores ECS's wording, so this also covers old entries.

import { capital, plural } from "./format.js";

/**
 * Returns the name in an ARN. The ARNs of load balancing end with an ID after the name.
 * @param {string} arn
 */
export function resourceName(arn) {
  if (!arn.startsWith("arn:")) return arn;
  const [, , service, , , ...rest] = arn.split(":");
  const resource = rest.join(":");
  const parts = resource.split("/");
  if (service === "elasticloadbalancing") return parts[parts[0] === "targetgroup" ? 1 : 2] ?? resource;
  if (service === "ecs" || service === "autoscaling") return parts[parts.length - 1];
  return resource.replace(/^[\w-]+[:/]/, "");
}

/** @param {string} message */
export function sentence(message) {
  const text = message
    .replace(/\barn:aws[\w-]*:[^\s,()"']*[^\s,.:()"']/g, resourceName)
    .replace(/, taskSet [^)]+\)/, ")")
    .replace(/^\(service ([^)]+)\) \(deployment [^)]+\) (?:deployment )?/, "The deployment of service $1 ")
    .replace(/^\(service ([^)]+)\) \(task (\w+)\)/, "Task $2 of service $1")
    .replace(/ \(deployment ecs-svc\/\d+\)/g, "")
    .replace(/ \(instance ([^)]+)\) \(port (\d+)\)/, " at $1:$2")
    .replace(/Replaced by deployment ecs-svc\/\d+/, "Replaced by a newer deployment")
    .replace(/(\d+) container instance\(s\)/, (_, hosts) => plural(Number(hosts), "host"))
    .replace(/ due to \(reason (.*)\)/, ": $1")
    .replace(/\) \(task /g, "), (task ")
    .replace(/\((service|task|target-group|container-instance) ([^\s)]+)\)/g, (_, kind, name) => `${kind.replace("-", " ")} ${name}`)
    .replace(/\b([0-9a-f]{8})[0-9a-f]{24}\b/g, "$1")
    .replace(/(?<![\d.]|of )1 ((?:running )?task|target)s\b/g, "1 $1");
  return capital(/[.!?]$/.test(text) ? text : `${text}.`);
}

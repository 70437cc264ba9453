// Finds out whether the load balancer counts the requests to some services. It does so only for HTTP.

import { call } from "../connection.js";
import { useLoad } from "../data.js";

export const NOT_MEASURED = "Requests are not measured on a TCP port. In a Compose file, set app_protocol: http on the port.";

/** The limit of DescribeServices. */
const SERVICES_PER_CALL = 10;
const RELOAD_SECONDS = 30;

/** @param {{protocol: string}} listener */
export const isHttp = ({ protocol }) => protocol.startsWith("HTTP");

/** @type {(cluster: string, names: string[]) => Promise<boolean>} */
async function hasHttpGroup(cluster, names) {
  for (let start = 0; start < names.length; start += SERVICES_PER_CALL) {
    /** @type {{services: {loadBalancers: {targetGroupArn: string}[]}[]}} */
    const { services } = await call("ecs:DescribeServices", { cluster, services: names.slice(start, start + SERVICES_PER_CALL) });
    const TargetGroupArns = [...new Set(services.flatMap(({ loadBalancers }) => loadBalancers.map((target) => target.targetGroupArn)))];
    if (!TargetGroupArns.length) continue;

    /** @type {{TargetGroups: {Protocol: string}[]}} */
    const { TargetGroups } = await call("elasticloadbalancing:DescribeTargetGroups", { TargetGroupArns });
    if (TargetGroups.some(({ Protocol }) => isHttp({ protocol: Protocol }))) return true;
  }
  return false;
}

/**
 * Returns `undefined` while it loads. For a user who may not read target groups, the URLs decide.
 * @type {(cluster: string, services: string[], urls: string[]) => boolean | undefined}
 */
export function useCountsRequests(cluster, services, urls) {
  const { data, error } = useLoad(urls.length > 0 && [cluster, services], () => hasHttpGroup(cluster, services), { every: RELOAD_SECONDS });
  return error || !urls.length ? urls.some((url) => url.startsWith("http")) : data;
}

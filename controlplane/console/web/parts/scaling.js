// A service's auto scaling.

import { callPages } from "../connection.js";
import { useCall, useLoad, useStore, writes } from "../data.js";
import { plural } from "../format.js";

/** @typedef {{cluster: string, service: string}} ServiceId */

/** @param {ServiceId} id */
export const scalingResource = ({ cluster, service }) => `service/${cluster}/${service}`;

/**
 * Returns the limits as text. `range` is absent if the service has no auto scaling.
 * @param {ServiceId | false} id
 */
export function useScaling(id) {
  const request = id && { ServiceNamespace: "ecs", ResourceIds: [scalingResource(id)] };
  const { data, error } = useCall("application-autoscaling:DescribeScalableTargets", request, { every: 30, refresh: useStore(writes) });
  const target = data?.ScalableTargets[0];
  return { range: target && `${target.MinCapacity} to ${plural(target.MaxCapacity, "task")}`, isLoading: !data && !error };
}

/** @type {(id: ServiceId) => Promise<string[]>} */
async function loadRules(id) {
  const request = { ServiceNamespace: "ecs", ResourceId: scalingResource(id) };
  const [policies, actions] = await Promise.all([
    callPages("application-autoscaling:DescribeScalingPolicies", request, "ScalingPolicies"),
    callPages("application-autoscaling:DescribeScheduledActions", request, "ScheduledActions"),
  ]);
  return [
    ...policies.map(({ PolicyName }) => `scaling policy ${PolicyName}`),
    ...actions.map(({ ScheduledActionName }) => `scheduled action ${ScheduledActionName}`),
  ];
}

/**
 * Names a service's scaling policies and scheduled actions.
 * @type {(id: ServiceId) => string[] | undefined}
 */
export const useScalingRules = (id) => useLoad(id, () => loadRules(id), { every: 30, refresh: useStore(writes) }).data;

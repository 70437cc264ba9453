// A service's auto scaling.

import { useCall, useStore, writes } from "../data.js";
import { plural } from "../format.js";

/** @typedef {{cluster: string, service: string}} ServiceId */

/** @param {ServiceId} id */
export const scalingResource = ({ cluster, service }) => `service/${cluster}/${service}`;

/**
 * Returns the limits as text, or nothing if the service has no auto scaling.
 * @param {ServiceId | false} id
 */
export function useScalingRange(id) {
  const request = id && { ServiceNamespace: "ecs", ResourceIds: [scalingResource(id)] };
  const { data } = useCall("application-autoscaling:DescribeScalableTargets", request, { every: 30, refresh: useStore(writes) });
  const target = data?.ScalableTargets[0];
  return target && `${target.MinCapacity} to ${plural(target.MaxCapacity, "task")}`;
}

// The actions and conditions of listener rules: their descriptions, and the forms that create them.

import { sh } from "../../format.js";
import { resourceName } from "../../wording.js";

/** @import {DrawField, Form, Values} from "../../parts/dialog.js" */
/**
 * @typedef {object} RuleAction
 * @property {string} Type
 * @property {string} [TargetGroupArn]
 * @property {{TargetGroups: {TargetGroupArn: string, Weight?: number}[]}} [ForwardConfig]
 * @property {Record<string, string>} [RedirectConfig]
 * @property {{StatusCode: string}} [FixedResponseConfig]
 * @property {{Issuer: string}} [AuthenticateOidcConfig]
 * @typedef {{Values?: (string | {Key?: string, Value: string})[], RegexValues?: string[], HttpHeaderName?: string}} Patterns
 * @typedef {Patterns & {Field: string}} Condition
 * @typedef {{RuleArn: string, Priority: string, IsDefault?: boolean, Conditions?: Condition[], Actions: RuleAction[], Transforms?: object[]}} Rule
 */

export const ELB = "elasticloadbalancing";

/** @type {Record<string, string>} */
const CONDITIONS = {
  "host-header": "host",
  "path-pattern": "path",
  "http-request-method": "method",
  "query-string": "query",
  "source-ip": "client address",
};

/** @param {Condition} condition */
export function describeCondition(condition) {
  const config = /** @type {Patterns} */ (Object.entries(condition).find(([field]) => field.endsWith("Config"))?.[1] ?? condition);
  const subject = config.HttpHeaderName ? `header ${config.HttpHeaderName}` : (CONDITIONS[condition.Field] ?? condition.Field);
  if (config.RegexValues?.length) return `${subject} matches ${config.RegexValues.join(" or ")}`;
  const values = config.Values?.map((value) => (typeof value === "string" ? value : `${value.Key ?? "*"}=${value.Value}`));
  return `${subject} is ${values?.join(" or ")}`;
}

/** @param {RuleAction} action */
export function describeAction({ TargetGroupArn = "", ForwardConfig, RedirectConfig, FixedResponseConfig, AuthenticateOidcConfig }) {
  if (AuthenticateOidcConfig) return `log in at ${AuthenticateOidcConfig.Issuer}`;
  if (FixedResponseConfig) return `respond with ${FixedResponseConfig.StatusCode}`;
  if (RedirectConfig) {
    const { Protocol = "#{protocol}", Host = "#{host}", Port = "#{port}", Path = "/#{path}" } = RedirectConfig;
    return `redirect to ${Protocol.toLowerCase()}://${Host}:${Port}${Path}`;
  }
  const groups = ForwardConfig?.TargetGroups ?? [{ TargetGroupArn }];
  const names = groups.map((group) => resourceName(group.TargetGroupArn) + (groups.length > 1 ? ` (weight ${group.Weight})` : ""));
  return `forward to ${names.join(" and ")}`;
}

/** @type {(values: Values) => {action: RuleAction, flags: string}} */
function chosenAction({ type, group, status }) {
  if (type === "forward") return { action: { Type: type, TargetGroupArn: group }, flags: sh` --target-group ${group}` };
  if (type === "fixed-response")
    return { action: { Type: type, FixedResponseConfig: { StatusCode: status } }, flags: sh` --fixed-response ${status}` };
  return {
    action: { Type: type, RedirectConfig: { Protocol: "HTTPS", Port: "443", StatusCode: "HTTP_301" } },
    flags: " --redirect 'https://#{host}:443/#{path}?#{query}' --permanent",
  };
}

/** @param {string[]} groups */
const initialAction = (groups) => ({ type: "forward", group: groups[0] ?? "", status: "404" });

/** @type {(field: DrawField, values: Values, groups: string[]) => unknown} */
const actionFields = (field, { type }, groups) => [
  field("type", "Action", {
    options: [
      ["forward", "Forward"],
      ["redirect", "Redirect to HTTPS"],
      ["fixed-response", "Fixed response"],
    ],
  }),
  type === "forward" && field("group", "Target group", { options: groups }),
  type === "fixed-response" && field("status", "Status code", { type: "number", min: 200, max: 599 }),
];

/** @type {(listener: string, ListenerArn: string, rules: Rule[], groups: string[]) => Form} */
export const addRule = (listener, ListenerArn, rules, groups) => ({
  initial: { priority: String(Math.max(0, ...rules.map((rule) => Number(rule.Priority) || 0)) + 10), ...initialAction(groups) },
  fields: (field, values) => [
    field("host", "Host", { required: !values.path, placeholder: "shop.example", hint: "Enter a host, a path or both." }),
    field("path", "Path", { required: false, placeholder: "/api/*" }),
    actionFields(field, values, groups),
    field("priority", "Priority", { type: "number", min: 1, max: 50000, hint: "The lowest number is evaluated first." }),
  ],
  change(values) {
    const [{ priority, host, path }, { action, flags }] = [values, chosenAction(values)];
    const Conditions = [host && { Field: "host-header", Values: [host] }, path && { Field: "path-pattern", Values: [path] }].filter(
      Boolean,
    );
    const matches = (host ? sh` --host ${host}` : "") + (path ? sh` --path ${path}` : "");
    return {
      label: "Add rule",
      command: sh`ctl rule create --listener ${listener} --priority ${priority}` + matches + flags,
      calls: [[`${ELB}:CreateRule`, { ListenerArn, Priority: Number(priority), Conditions, Actions: [action] }]],
    };
  },
});

/** @type {(LoadBalancerArn: string, groups: string[], certificates: string[][]) => Form} */
export const addListener = (LoadBalancerArn, groups, certificates) => ({
  initial: { port: "", certificate: "", ...initialAction(groups) },
  fields: (field, values) => [
    field("port", "Port", { type: "number", min: 1, max: 65535 }),
    field("certificate", "Certificate", { required: false, options: [["", "None (HTTP)"], ...certificates] }),
    field("shares", "Share the port with other load balancers", { type: "checkbox", required: false }),
    actionFields(field, values, groups),
  ],
  change(values) {
    const [{ port, certificate }, { action, flags }] = [values, chosenAction(values)];
    const protocol = certificate ? { Protocol: "HTTPS", Certificates: [{ CertificateArn: certificate }] } : { Protocol: "HTTP" };
    const options = (certificate && sh` --certificate ${certificate}`) + (values.shares ? " --share-port" : "");
    const listener = { LoadBalancerArn, Port: Number(port), ...protocol, SharePort: values.shares ? true : undefined };
    return {
      label: "Add listener",
      command: sh`ctl listener create --load-balancer ${resourceName(LoadBalancerArn)} --port ${port}` + options + flags,
      calls: [[`${ELB}:CreateListener`, { ...listener, DefaultActions: [action] }]],
    };
  },
});

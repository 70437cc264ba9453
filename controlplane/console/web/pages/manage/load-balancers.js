// Load balancers with their listeners, rules and certificates, and the health of target groups.

import { plural, sh, time } from "../../format.js";
import { DialogButton, destructive, rowButtons, sentences } from "../../parts/dialog.js";
import { Facts, Loaded, Page, Section } from "../../parts/page.js";
import { badge, list, note, remark, useList } from "../../parts/resources.js";
import { go, link } from "../../route.js";
import { html } from "../../view.js";
import { resourceName } from "../../wording.js";
import { certificateLink, certificateStatus, useCertificates } from "./certificates.js";
import { ELB, addListener, addRule, describeAction, describeCondition } from "./routing.js";

/** @import {Change, Form} from "../../parts/dialog.js" */
/** @import {PageProperties, Result} from "../../parts/resources.js" */
/** @import {Rule} from "./routing.js" */
/**
 * @typedef {{LoadBalancerArn: string, LoadBalancerName: string, Type: string, DNSName?: string, CreatedTime: number}} Balancer
 * @typedef {{ListenerArn: string, LoadBalancerArn: string, Protocol: string, Port: number, Certificates?: {CertificateArn: string}[]}} Listener
 * @typedef {{TargetGroupArn: string, TargetGroupName: string, Protocol: string, HealthCheckPath?: string, LoadBalancerArns?: string[]}} Group
 * @typedef {import("./certificates.js").CertificateSummary} CertificateSummary
 */

const KEEPS_TRAFFIC = "This fails if a service would lose all its traffic.";

/** @type {() => Result<Group[]>} */
const useGroups = () => useList(`${ELB}:DescribeTargetGroups`, {}, "TargetGroups");

/** @type {(LoadBalancerArn: string) => Result<Listener[]>} */
const useListeners = (LoadBalancerArn) => useList(`${ELB}:DescribeListeners`, { LoadBalancerArn }, "Listeners");

/** @param {Listener} listener */
const listenerName = ({ LoadBalancerArn, Port }) => `${resourceName(LoadBalancerArn)}:${Port}`;

/** @param {Rule} rule */
const describeMatch = (rule) => rule.Conditions?.map(describeCondition).join(", and ") || "no other rule matches";

/** @param {Rule} rule */
const describeActions = (rule) => (rule.Transforms?.length ? "rewrite, then " : "") + rule.Actions.map(describeAction).join(", then ");

/** @param {Group} group */
function TargetHealth({ TargetGroupArn }) {
  /** @param {{TargetHealth: {State: string, Description?: string}}[]} targets */
  function draw(targets) {
    if (!targets.length) return badge("idle", "No targets");
    const healthy = targets.filter((target) => target.TargetHealth.State === "healthy").length;
    const failure = targets.find((target) => target.TargetHealth.State === "unhealthy")?.TargetHealth;
    const health = failure ? (healthy ? "degraded" : "down") : healthy === targets.length ? "healthy" : "changing";
    return [badge(health, `${healthy} of ${targets.length} healthy`), remark(failure?.Description)];
  }
  return html`<${Loaded} result=${useList(`${ELB}:DescribeTargetHealth`, { TargetGroupArn }, "TargetHealthDescriptions")}>${draw}<//>`;
}

/** @param {Group} group */
const deleteGroup = ({ TargetGroupArn, TargetGroupName }) =>
  destructive({
    label: "Delete target group",
    command: sh`ctl target-group delete ${TargetGroupName}`,
    calls: [[`${ELB}:DeleteTargetGroup`, { TargetGroupArn }]],
    effect: "No listener or rule forwards to it, so no route changes.",
  });

/** @param {Result<Group[]>} result */
const groupList = (result) =>
  list({
    result,
    name: (group) => group.TargetGroupName,
    columns: {
      Name: (group) => group.TargetGroupName,
      Targets: (group) => html`<${TargetHealth} ...${group} />`,
      Protocol: (group) => group.Protocol,
      "Health check": (group) => group.HealthCheckPath,
      Actions: (group) => !group.LoadBalancerArns?.length && rowButtons(group.TargetGroupName, { Delete: deleteGroup(group) }),
    },
    empty: "No target groups.",
  });

/** @param {Balancer} balancer */
function Ports({ LoadBalancerArn }) {
  const draw = (/** @type {Listener[]} */ listeners) => listeners.map(({ Protocol, Port }) => `${Protocol} ${Port}`).join(", ") || "None";
  return html`<${Loaded} result=${useListeners(LoadBalancerArn)}>${draw}<//>`;
}

/** @type {Form} */
const CREATE_BALANCER = {
  fields: (field) => field("name", "Name"),
  change: ({ name = "" }) => ({
    label: "Create load balancer",
    command: sh`ctl load-balancer create ${name}`,
    calls: [[`${ELB}:CreateLoadBalancer`, { Name: name }]],
    effect: "It accepts connections after you add a listener.",
  }),
};

/** @type {Form} */
const CREATE_GROUP = {
  initial: { name: "", path: "/" },
  fields: (field) => [field("name", "Name"), field("path", "Health check path")],
  change: ({ name, path }) => ({
    label: "Create target group",
    command: sh`ctl target-group create ${name} --health-check-path ${path}`,
    calls: [[`${ELB}:CreateTargetGroup`, { Name: name, HealthCheckPath: path }]],
  }),
};

export function LoadBalancers() {
  /** @type {Result<Balancer[]>} */
  const result = useList(`${ELB}:DescribeLoadBalancers`, {}, "LoadBalancers");
  const table = list({
    result,
    name: (balancer) => balancer.LoadBalancerName,
    columns: {
      Name: ({ LoadBalancerName: name }) => html`<a href=${link(["manage", "load-balancers", name])}>${name}</a>`,
      Listeners: (balancer) => html`<${Ports} ...${balancer} />`,
      "DNS name": (balancer) => balancer.DNSName,
    },
    empty: "No load balancers. Create one to route requests to a service.",
  });
  return html`
    <${Page} title="Load balancers" actions=${html`<${DialogButton} form=${CREATE_BALANCER} />`}>
      <div class="card">${table}</div>
      <${Section} title="Target groups" actions=${html`<${DialogButton} form=${CREATE_GROUP} />`}>${groupList(useGroups())}<//>
    <//>
  `;
}

/** @param {CertificateSummary[]} certificates */
const certificateOptions = (certificates) =>
  certificates.filter(({ Status }) => Status === "ISSUED").map(({ CertificateArn, DomainName }) => [CertificateArn, DomainName]);

/** @param {{listener: Listener, certificates: CertificateSummary[]}} properties */
function ListenerCertificates({ listener, certificates }) {
  const [{ ListenerArn }, name] = [listener, listenerName(listener)];
  /** @type {Result<{CertificateArn: string, IsDefault?: boolean}[]>} */
  const { data, error } = useList(`${ELB}:DescribeListenerCertificates`, { ListenerArn }, "Certificates");
  const rows = data?.map((row) => ({
    DomainName: resourceName(row.CertificateArn),
    ...certificates.find(({ CertificateArn }) => CertificateArn === row.CertificateArn),
    ...row,
  }));
  const options = certificateOptions(certificates).filter(([arn]) => rows?.every((row) => row.CertificateArn !== arn));
  /** @type {(verb: "Add" | "Remove", arn: string) => Change} */
  const change = (verb, arn) => ({
    label: `${verb} certificate`,
    command: sh`ctl listener ${verb.toLowerCase()}-certificate ${name} ${arn}`,
    calls: [[`${ELB}:${verb}ListenerCertificates`, { ListenerArn, Certificates: [{ CertificateArn: arn }] }]],
    effect: `Listener ${name} ${verb === "Add" ? "also" : "no longer"} presents this certificate to clients that request its names.`,
  });
  /** @type {Form} */
  const add = {
    initial: { arn: options[0]?.[0] },
    fields: (field) => field("arn", "Certificate", { options }),
    change: ({ arn }) => change("Add", arn),
  };
  const table = list({
    result: { data: rows, error },
    name: (row) => `${row.DomainName} ${row.CertificateArn} ${row.IsDefault}`,
    columns: {
      Certificate: (row) => html`${certificateLink(row)}${row.IsDefault && html` <small>default</small>`}`,
      Status: certificateStatus,
      Actions: (row) => !row.IsDefault && rowButtons(row.DomainName, { Remove: destructive(change("Remove", row.CertificateArn)) }),
    },
    empty: "No certificates.",
  });
  return html`${table}${options.length > 0 && html`<${DialogButton} form=${add} subject=${name} />`}`;
}

/** @param {{listener: Listener, groups: string[], certificates: CertificateSummary[]}} properties */
function ListenerSection({ listener, groups, certificates }) {
  const [{ ListenerArn, Protocol, Port }, name] = [listener, listenerName(listener)];
  /** @type {Result<Rule[]>} */
  const result = useList(`${ELB}:DescribeRules`, { ListenerArn }, "Rules");
  /** @param {Rule} rule */
  const deleteRule = (rule) =>
    destructive({
      label: "Delete rule",
      command: sh`ctl rule delete ${name}:${rule.Priority}`,
      calls: [[`${ELB}:DeleteRule`, { RuleArn: rule.RuleArn }]],
      effect: sentences(
        `The rule is: if ${describeMatch(rule)}, ${describeActions(rule)}.`,
        "Its requests go to the next matching rule, or to the default action.",
        KEEPS_TRAFFIC,
      ),
    });
  const rules = list({
    result,
    name: (rule) => `${rule.Priority} ${rule.Conditions?.map(describeCondition) ?? ""}`,
    columns: {
      Rule: (rule) => (rule.IsDefault ? "Default" : `Priority ${rule.Priority}`),
      If: describeMatch,
      Then: describeActions,
      Actions: (rule) => !rule.IsDefault && rowButtons(`${name}:${rule.Priority}`, { Delete: deleteRule(rule) }),
    },
    empty: "No rules.",
  });
  const remove = destructive({
    label: "Delete listener",
    command: sh`ctl listener delete ${name}`,
    calls: [[`${ELB}:DeleteListener`, { ListenerArn }]],
    effect: sentences(
      `The load balancer stops serving port ${Port}.`,
      result.data && `This deletes ${plural(result.data.length, "rule")}: ${[...new Set(result.data.map(describeActions))].join("; ")}.`,
      KEEPS_TRAFFIC,
    ),
  });
  const buttons = html`
    ${Protocol.startsWith("HTTP") && result.data && html`<${DialogButton} key="add" subject=${name} form=${addRule(name, ListenerArn, result.data, groups)} />`}
    <${DialogButton} key="delete" subject=${name} form=${remove} />
  `;
  return html`
    <${Section} title="${Protocol} ${Port}" actions=${buttons}>
      ${rules}
      ${listener.Certificates?.[0] && html`<${ListenerCertificates} listener=${listener} certificates=${certificates} />`}
    <//>
  `;
}

/** @param {Balancer} balancer */
function Details({ LoadBalancerArn, LoadBalancerName, DNSName, Type, CreatedTime }) {
  const [groups, certificates] = [useGroups(), useCertificates().data ?? []];
  const names = groups.data?.map((group) => group.TargetGroupName) ?? [];
  const result = useListeners(LoadBalancerArn);
  const ports = result.data?.map(({ Protocol, Port }) => `${Protocol} ${Port}`).join(", ");
  const remove = destructive(
    {
      label: "Delete load balancer",
      command: sh`ctl load-balancer delete ${LoadBalancerName}`,
      calls: [[`${ELB}:DeleteLoadBalancer`, { LoadBalancerArn }]],
      effect: sentences(
        `Its listeners${ports ? ` (${ports})` : ""} and their rules are deleted, and clients can no longer connect.`,
        "Its target groups and certificates are kept.",
        KEEPS_TRAFFIC,
      ),
    },
    () => go(["manage", "load-balancers"]),
  );
  /** @param {Listener[]} listeners */
  const draw = (listeners) =>
    listeners.length
      ? listeners.map(
          (listener) =>
            html`<${ListenerSection} key=${listener.ListenerArn} listener=${listener} groups=${names} certificates=${certificates} />`,
        )
      : note("idle", "No listeners. Add one to accept connections.");
  return html`
    <div class="card">
      <${Facts} of=${{ "DNS name": DNSName, Type, Created: time(CreatedTime) }} />
      <div class="buttons">
        ${Type !== "network" && html`<${DialogButton} form=${addListener(LoadBalancerArn, names, certificateOptions(certificates))} />`}
        <${DialogButton} subject=${LoadBalancerName} form=${remove} />
      </div>
    </div>
    <${Loaded} result=${result}>${draw}<//>
    <${Section} title="Target groups">
      ${groupList({ ...groups, data: groups.data?.filter((group) => group.LoadBalancerArns?.includes(LoadBalancerArn)) })}
    <//>
  `;
}

/** @param {PageProperties} page */
export function LoadBalancer({ path: [name] }) {
  const result = useList(`${ELB}:DescribeLoadBalancers`, { Names: [name] }, "LoadBalancers");
  const draw = (/** @type {Balancer[]} */ [balancer]) => html`<${Details} ...${balancer} />`;
  return html`<${Page} title=${name} above="Load balancer"><${Loaded} result=${result}>${draw}<//><//>`;
}

// Metric alarms and their history.

import { duration, lastPart, plural, sh, time } from "../../format.js";
import { DialogButton, destructive, sentences } from "../../parts/dialog.js";
import { Facts, Loaded, Page, Section } from "../../parts/page.js";
import { badge, list, remark, useList } from "../../parts/resources.js";
import { go, link } from "../../route.js";
import { html } from "../../view.js";
import { resourceName, sentence } from "../../wording.js";

/** @import {Form} from "../../parts/dialog.js" */
/** @import {PageProperties, Result} from "../../parts/resources.js" */
/**
 * @typedef {object} MetricAlarm
 * @property {string} AlarmName
 * @property {string} [AlarmDescription]
 * @property {string} StateValue
 * @property {string} StateReason
 * @property {number} StateUpdatedTimestamp
 * @property {string} [MetricName]
 * @property {string} [Statistic]
 * @property {string} [ExtendedStatistic]
 * @property {{Name: string, Value: string}[]} [Dimensions]
 * @property {string} ComparisonOperator
 * @property {number} Threshold
 * @property {number} [Period]
 * @property {number} EvaluationPeriods
 * @property {number} [DatapointsToAlarm]
 * @property {boolean} [ActionsEnabled]
 * @property {string[]} [AlarmActions]
 * @property {string[]} [OKActions]
 * @property {string[]} [InsufficientDataActions]
 */

/** @type {Record<string, string>} */
const OPERATORS = {
  GreaterThanThreshold: ">",
  GreaterThanOrEqualToThreshold: "≥",
  LessThanThreshold: "<",
  LessThanOrEqualToThreshold: "≤",
};

/** @param {string} action */
const isScaling = (action) => action.includes(":scalingPolicy:");

/**
 * A scaling alarm fires in normal operation, so it is not shown as a problem.
 * @param {MetricAlarm} alarm
 */
function state({ StateValue, AlarmActions }) {
  if (StateValue === "ALARM") return AlarmActions?.some(isScaling) ? badge("changing", "Scaling") : badge("degraded", "Firing");
  return StateValue === "OK" ? badge("healthy", "OK") : badge("idle", "No data");
}

/** @param {MetricAlarm} alarm */
function condition(alarm) {
  const { Period, EvaluationPeriods: periods, DatapointsToAlarm: needed = periods, ComparisonOperator: operator } = alarm;
  const metric = alarm.MetricName ? `${alarm.Statistic ?? alarm.ExtendedStatistic} ${alarm.MetricName}` : "Expression";
  const span = Period && needed === periods ? duration(Period * periods) : `${needed} of ${plural(periods, "period")}`;
  return `${metric} ${OPERATORS[operator] ?? operator} ${alarm.Threshold} for ${span}`;
}

/** @param {string} action */
function describeAction(action) {
  if (isScaling(action)) return `Apply scaling policy ${lastPart(action)}`;
  return action.includes("rollback/") ? `Roll back ${lastPart(action)}` : `Notify ${resourceName(action)}`;
}

/**
 * Returns a sentence that lists an alarm's actions in all states, if it has any.
 * @type {(lead: string, alarm: MetricAlarm) => string | false}
 */
function listActions(lead, { AlarmActions = [], OKActions = [], InsufficientDataActions = [] }) {
  const actions = new Set([...AlarmActions, ...OKActions, ...InsufficientDataActions].map(describeAction));
  return actions.size > 0 && `${lead}: ${[...actions].join(", ")}.`;
}

/** @type {(services: string[], alarms: MetricAlarm[]) => Form} */
const setAlarm = (services, alarms) => ({
  initial: { name: "", target: services[0], metric: "cpu", percent: "90", minutes: "5" },
  fields: (field) => [
    field("name", "Name", { hint: "An alarm with this name is replaced." }),
    field("target", "Service", { options: services }),
    field("metric", "Metric", {
      options: [
        ["cpu", "CPU"],
        ["memory", "Memory"],
      ],
    }),
    field("percent", "Above % of the reservation", { type: "number", min: 0 }),
    field("minutes", "For minutes", { type: "number", min: 1, max: 1440 }),
  ],
  change({ name, target, metric, percent, minutes }) {
    const [cluster, service] = target.split("/");
    const alarm = {
      AlarmName: name,
      Namespace: "AWS/ECS",
      MetricName: metric === "cpu" ? "CPUUtilization" : "MemoryUtilization",
      Dimensions: [
        { Name: "ClusterName", Value: cluster },
        { Name: "ServiceName", Value: service },
      ],
      Statistic: "Average",
      Period: 60,
      EvaluationPeriods: Number(minutes),
      ComparisonOperator: "GreaterThanThreshold",
      Threshold: Number(percent),
    };
    const existing = alarms.find(({ AlarmName }) => AlarmName === name);
    return {
      label: existing ? "Replace alarm" : "Create alarm",
      command: sh`ctl alarm set ${name} --service ${service} --when ${`${metric}>${percent} for ${minutes}m`} --cluster ${cluster}`,
      calls: [["cloudwatch:PutMetricAlarm", alarm]],
      effect: existing && sentences(`This replaces the condition ${condition(existing)}.`, listActions("It removes the actions", existing)),
    };
  },
});

/** @param {PageProperties} page */
export function Alarms({ overview }) {
  /** @type {Result<MetricAlarm[]>} */
  const result = useList("cloudwatch:DescribeAlarms", { MaxRecords: 100 }, "MetricAlarms");
  const services = [...overview.rows.values()].filter((row) => row.kind === "service").map((row) => `${row.cluster}/${row.name}`);
  const rank = (/** @type {MetricAlarm} */ alarm) => (alarm.AlarmActions?.some(isScaling) ? 2 : alarm.StateValue === "ALARM" ? 0 : 1);
  const table = list({
    result: { ...result, data: result.data?.toSorted((a, b) => rank(a) - rank(b)) },
    name: (alarm) => alarm.AlarmName,
    columns: {
      Name: ({ AlarmName }) => html`<a href=${link(["manage", "alarms", AlarmName])}>${AlarmName}</a>`,
      State: state,
      Condition: condition,
      Since: (alarm) => time(alarm.StateUpdatedTimestamp),
    },
    below: (alarm) => alarm.ActionsEnabled === false && remark("Its actions are disabled."),
    empty: "No alarms. An alarm reports when a service's metric crosses a threshold.",
  });
  const create = services.length > 0 && result.data && html`<${DialogButton} form=${setAlarm(services, result.data)} />`;
  return html`<${Page} title="Alarms" actions=${create}><div class="card">${table}</div><//>`;
}

/** @param {MetricAlarm} alarm */
function Details(alarm) {
  const { AlarmName, ActionsEnabled = true } = alarm;
  /** @type {Result<{Timestamp: number, HistorySummary: string}[]>} */
  const result = useList("cloudwatch:DescribeAlarmHistory", { AlarmName }, "AlarmHistoryItems");
  const [verb, input] = [ActionsEnabled ? "Disable" : "Enable", { AlarmNames: [AlarmName] }];
  /** @type {Form} */
  const toggle = {
    change: () => ({
      label: `${verb} actions`,
      command: sh`ctl alarm ${verb.toLowerCase()} ${AlarmName}`,
      calls: [[`cloudwatch:${verb}AlarmActions`, input]],
      effect: listActions(`This ${verb.toLowerCase()}s`, alarm) || "The alarm has no actions.",
    }),
  };
  const remove = destructive(
    {
      label: "Delete alarm",
      command: sh`ctl alarm delete ${AlarmName}`,
      calls: [["cloudwatch:DeleteAlarms", input]],
      effect: sentences(listActions("These actions no longer run", alarm), "Deployments that watch this alarm no longer roll back for it."),
    },
    () => go(["manage", "alarms"]),
  );
  const facts = {
    Condition: condition(alarm),
    Dimensions: alarm.Dimensions?.map(({ Name, Value }) => `${Name}=${Value}`).join(", "),
    [ActionsEnabled ? "Actions" : "Actions (disabled)"]: alarm.AlarmActions?.map(describeAction).join(", ") || "None",
    Description: alarm.AlarmDescription,
    "Reason for its state": alarm.StateReason,
  };
  const history = list({
    result,
    name: (item) => `${item.Timestamp} ${item.HistorySummary}`,
    columns: { Time: (item) => time(item.Timestamp), Event: (item) => sentence(item.HistorySummary) },
    empty: "Its state has not changed yet.",
  });
  return html`
    <div class="card">
      <${Facts} of=${facts} />
      <div class="buttons">${[toggle, remove].map((form) => html`<${DialogButton} subject=${AlarmName} form=${form} />`)}</div>
    </div>
    <${Section} title="History">${history}<//>
  `;
}

/** @param {PageProperties} page */
export function Alarm({ path: [name] }) {
  const { data, error } = useList("cloudwatch:DescribeAlarms", { AlarmNames: [name] }, "MetricAlarms");
  const alarm = data && (data[0] ?? null);
  return html`
    <${Page} title=${name} above="Alarm" badge=${alarm && state(alarm)}>
      <${Loaded} result=${{ data: alarm, error }} missing="This alarm does not exist.">${() => html`<${Details} ...${alarm} />`}<//>
    <//>
  `;
}

// Notification channels, silences and incidents. The server sends only the host of a channel's URL.

import { now } from "../../connection.js";
import { capital, duration, sh, time } from "../../format.js";
import { DialogButton, destructive, rowButtons } from "../../parts/dialog.js";
import { Loaded, Page, Section } from "../../parts/page.js";
import { badge, list, note, remark, useResource } from "../../parts/resources.js";
import { html } from "../../view.js";

/** @import {Form} from "../../parts/dialog.js" */
/**
 * @typedef {{name: string, kind: string, target: string, mailTo?: string[], failure?: string}} Channel
 * @typedef {{name: string, until: number, reason?: string, unmatched?: boolean}} Silence
 * @typedef {{id: string, title: string, cause: string, openedAt: number, resolvedAt?: number, silenced: boolean, waiting?: string[]}} Incident
 */

/**
 * A webhook is missing because adding one returns a signing key, which pages never receive.
 * @type {Record<string, string>}
 */
const KINDS = { slack: "Slack", mail: "Mail", pagerduty: "PagerDuty", heartbeat: "Heartbeat" };

/** @param {Channel} channel */
const destination = ({ mailTo, target }) => mailTo?.join(", ") || target;

/** @type {Form} */
const ADD_CHANNEL = {
  initial: { kind: "slack", name: "", from: "", to: "" },
  fields: (field, { kind }) => [
    field("name", "Name"),
    field("kind", "Kind", { options: Object.entries(KINDS), hint: "Add a signed webhook with ctl notify add." }),
    field("secret", kind === "pagerduty" ? "Integration key" : "URL", {
      hint: kind === "mail" ? "smtps://USER:PASSWORD@HOST" : "The console cannot show it again.",
    }),
    kind === "mail" && [field("from", "Sender"), field("to", "Recipients", { hint: "Separate addresses with commas." })],
  ],
  change({ name, kind, secret, from, to }) {
    const mail = kind === "mail" ? { mailFrom: from, mailTo: to.split(/[\s,]+/).filter(Boolean) } : undefined;
    const flags = mail ? sh` --from ${from}` + mail.mailTo.map((address) => sh` --to ${address}`).join("") : "";
    return {
      label: "Add channel",
      command: sh`ctl notify add ${kind} - --name ${name}` + flags,
      needs: [["PutChannel", {}]],
      calls: [["PutChannel", { name, kind, [kind === "pagerduty" ? "routingKey" : "url"]: secret, ...mail }]],
    };
  },
};

/** @type {(silences: Silence[]) => Form} */
const addSilence = (silences) => ({
  initial: { name: "", hours: "1", reason: "" },
  fields: (field) => [
    field("name", "Name", { hint: "A host, service, schedule or alarm. * matches any text." }),
    field("hours", "Hours", { type: "number", min: 1, max: 90 * 24 }),
    field("reason", "Reason", { required: false }),
  ],
  change({ name, hours, reason }) {
    const existing = silences.find((silence) => silence.name === name);
    return {
      label: "Add silence",
      command: sh`ctl notify silence ${name} --for ${hours}h` + (reason && sh` --reason ${reason}`),
      calls: [["PutSilence", { name, seconds: Number(hours) * 3600, reason: reason || undefined }]],
      effect: existing && `This replaces the silence that ends at ${time(existing.until)}.`,
    };
  },
  outcome: (/** @type {Silence} */ { name, unmatched }) =>
    unmatched && note("degraded", `The silence was added, but nothing matches ${name} now. Check the spelling.`),
});

/** @type {(name: string, destination: string, isLast: boolean) => Record<string, Form>} */
const channelForms = (name, destination, isLast) => ({
  Test: {
    change: () => ({ label: "Send test message", command: sh`ctl notify test ${name}`, calls: [["TestChannels", { name }]] }),
    outcome: (/** @type {{channels: Channel[]}} */ { channels: [{ failure }] }) =>
      failure ? note("down", `Delivery failed: ${failure}`) : note("healthy", "The channel accepted the message."),
  },
  Delete: destructive({
    label: "Delete channel",
    command: sh`ctl notify delete ${name}`,
    calls: [["DeleteChannel", { name }]],
    effect: `No more messages are sent to ${destination}.${isLast ? " It is the only channel, so problems will notify no one." : ""}`,
  }),
});

/** @type {(name: string) => Form} */
const endSilence = (name) => ({
  change: () => ({
    label: "End silence",
    command: sh`ctl notify unsilence ${name}`,
    calls: [["PutSilence", { name }]],
    effect: `Messages about ${name} are sent again.`,
  }),
});

/** @param {Channel[]} data */
const channelList = (data) =>
  list({
    result: { data },
    name: ({ name }) => name,
    columns: {
      Name: ({ name }) => name,
      Delivery: ({ failure }) => (failure ? badge("down", "Failing") : badge("healthy", "No failures")),
      Kind: ({ kind }) => KINDS[kind] ?? capital(kind),
      Destination: destination,
      Actions: (channel) => rowButtons(channel.name, channelForms(channel.name, destination(channel), data.length === 1)),
    },
    below: ({ failure }) => note("down", failure),
    empty: "No channels. Add one to receive a message for every problem.",
  });

/** @param {Silence[]} data */
const silenceList = (data) =>
  list({
    result: { data },
    name: ({ name }) => name,
    columns: {
      Name: ({ name }) => name,
      Until: ({ until }) => time(until),
      Reason: ({ reason }) => reason,
      Actions: ({ name }) => rowButtons(name, { End: endSilence(name) }),
    },
    empty: "No silences. A silence holds back messages during maintenance.",
  });

/** @param {Incident[]} incidents */
const incidentList = (incidents) =>
  list({
    result: { data: incidents.toReversed().sort((a, b) => Number(!b.resolvedAt) - Number(!a.resolvedAt)) },
    name: ({ id, title }) => `${title} ${id}`,
    columns: {
      Incident: ({ title }) => title,
      Status: ({ resolvedAt, silenced }) =>
        resolvedAt ? badge("healthy", "Resolved") : badge("degraded", silenced ? "Open, silenced" : "Open"),
      Opened: ({ openedAt }) => time(openedAt),
      Duration: ({ openedAt, resolvedAt = now() }) => duration(resolvedAt - openedAt),
      "Not yet sent to": ({ waiting }) => waiting?.join(", "),
    },
    below: ({ cause }) => remark(cause),
    empty: "No incidents in the last day.",
  });

export function Notifications() {
  /** @param {{channels: Channel[], silences: Silence[], incidents: Incident[]}} response */
  const draw = ({ channels, silences, incidents }) => html`
    <${Section} title="Channels" actions=${html`<${DialogButton} form=${ADD_CHANNEL} />`}>${channelList(channels)}<//>
    <${Section} title="Silences" actions=${html`<${DialogButton} form=${addSilence(silences)} />`}>${silenceList(silences)}<//>
    <${Section} title="Incidents">${incidentList(incidents)}<//>
  `;
  return html`<${Page} title="Notifications"><${Loaded} result=${useResource("DescribeNotifications")}>${draw}<//><//>`;
}

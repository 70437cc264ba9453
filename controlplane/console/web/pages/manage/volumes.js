// Volumes that outlive their tasks.

import { bytes, capital, duration, lastPart, sh, shortId, time } from "../../format.js";
import { Command } from "../../parts/action.js";
import { DialogButton, destructive, rowButtons, sentences } from "../../parts/dialog.js";
import { Reason } from "../../parts/health.js";
import { Facts, Loaded, Page, Section } from "../../parts/page.js";
import { badge, clusterChoice, list, note, useList, useResource } from "../../parts/resources.js";
import { link } from "../../route.js";
import { html } from "../../view.js";

/** @import {PageProperties, Result} from "../../parts/resources.js" */
/**
 * @typedef {{id: string, takenAt: number, ageSeconds: number, location: string, sizeBytes: number, addedBytes: number, manual: boolean, damaged: boolean}} Snapshot
 * @typedef {{health: "down" | "degraded" | "changing" | "healthy", reason?: string, newestOffHostSnapshot?: Snapshot, snapshotEverySeconds?: number, drilledAt?: number, job?: {kind: string}}} Protection
 * @typedef {{name: string, containerInstanceArn: string, hostName?: string, createdAt: number, taskArns?: string[], protection: Protection}} Summary
 * @typedef {{protection: Protection, settings: Record<string, string>, snapshots: Snapshot[]}} Description
 */

/** @param {Protection} protection */
export const offHostCopy = ({ newestOffHostSnapshot: newest, snapshotEverySeconds }) =>
  newest ? `${duration(newest.ageSeconds)} old, ${newest.location}` : snapshotEverySeconds ? "None yet" : "None";

/** @param {Summary} volume */
export function volumeStatus({ hostName, taskArns, protection: { health } }) {
  if (!hostName) return badge("down", "Host removed");
  if (health !== "healthy") return badge(health, capital(health));
  return taskArns?.length ? badge("healthy", "In use") : badge("idle", "Unused");
}

/** @param {PageProperties} page */
export function Volumes(page) {
  const { cluster, choice } = clusterChoice(page);
  /** @type {Result<Summary[]>} */
  const result = useList("ListVolumes", { cluster }, "volumes");
  /** @param {Summary} volume */
  const remove = ({ name, hostName }) =>
    destructive({
      label: "Delete volume",
      command: sh`ctl volume delete ${name} --cluster ${cluster}`,
      calls: [["RemoveVolume", { cluster, name }]],
      effect: sentences(
        hostName && `The volume is on ${hostName}.`,
        "Its files and snapshots are destroyed after 7 days. Until then, ctl volume use can recover them.",
      ),
    });
  const table = list({
    result,
    name: ({ name }) => name,
    columns: {
      Name: ({ name }) => html`<a href=${link(["manage", "volumes", cluster, name])}>${name}</a>`,
      Status: volumeStatus,
      "Off-host copy": ({ protection }) => offHostCopy(protection),
      Host: ({ hostName, containerInstanceArn }) =>
        hostName && html`<a href=${link(["instance", ...containerInstanceArn.split("/").slice(1)])}>${hostName}</a>`,
      Tasks: ({ taskArns }) =>
        taskArns?.map((arn) => html`<a class="id" href=${link(["task", cluster, lastPart(arn)])}>${shortId(arn)}</a> `),
      Created: ({ createdAt }) => time(createdAt),
      Actions: (volume) => !volume.taskArns?.length && rowButtons(volume.name, { Delete: remove(volume) }),
    },
    empty: "No volumes. A volume is created when the first task that mounts it starts.",
  });
  return html`
    <${Page} title="Volumes">
      ${choice}
      <div class="card">${table}</div>
      <p class="muted">If a volume's host is lost, <code>ctl volume failover</code> starts its tasks from the off-host copy.</p>
    <//>
  `;
}

/** @type {(cluster: string, name: string, data: Snapshot[], protection: Protection) => unknown} */
const snapshotList = (cluster, name, data, { newestOffHostSnapshot }) =>
  list({
    result: { data },
    name: ({ id }) => id,
    columns: {
      Snapshot: ({ id }) => html`<span class="id">${shortId(id)}</span>`,
      Taken: ({ takenAt }) => time(takenAt),
      Type: ({ manual, damaged }) => (damaged ? badge("down", "Damaged") : manual ? "Manual" : "Scheduled"),
      Size: ({ sizeBytes }) => bytes(sizeBytes),
      Added: ({ addedBytes }) => bytes(addedBytes),
      Location: ({ location }) => location,
      Actions: ({ id, takenAt, location }) =>
        rowButtons(shortId(id), {
          Delete: destructive({
            label: "Delete snapshot",
            command: sh`ctl volume delete ${name} --snapshot ${shortId(id)} --cluster ${cluster}`,
            calls: [["DeleteVolumeSnapshot", { cluster, name, snapshot: id }]],
            effect: sentences(
              `This deletes the snapshot taken at ${time(takenAt)} from ${location}.`,
              id === newestOffHostSnapshot?.id && "It is the newest off-host copy, which a failover would use.",
              "The volume and its other snapshots are not affected.",
            ),
          }),
        }),
    },
    empty: "No snapshots.",
  });

/** @param {PageProperties} page */
export function Volume({ path: [cluster, name] }) {
  const result = useResource("DescribeVolume", { cluster, name });
  /** @type {import("../../parts/dialog.js").Form} */
  const takeSnapshot = {
    change: () => ({
      label: "Take snapshot",
      command: sh`ctl volume snapshot ${name} --cluster ${cluster}`,
      calls: [["StartVolumeJob", { cluster, name, kind: "snapshot" }]],
      effect: "The volume's tasks pause briefly. The snapshot is kept until you delete it.",
    }),
    outcome: (job) => job.status === "blocked" && note("degraded", "Another job is using the volume. Try again when it has finished."),
  };
  /** @param {Description} description */
  const draw = ({ protection, settings, snapshots }) => {
    const facts = {
      "Off-host copy": offHostCopy(protection),
      "Snapshot interval": settings["snapshot-every"],
      Keeps: `${settings["snapshot-keep"]} recent and ${settings["snapshot-keep-daily"]} daily snapshots`,
      "Automatic failover": settings["failover-after"],
      "Last restore drill": protection.drilledAt ? time(protection.drilledAt) : "Never",
      "Running job": protection.job?.kind,
    };
    return html`
      <${Reason} row=${{ reason: protection.reason, health: protection.health === "healthy" ? "idle" : protection.health }} />
      <${Section} title="Protection"><${Facts} of=${facts} /><//>
      <${Section} title="Snapshots">${snapshotList(cluster, name, snapshots, protection)}<//>
      <${Section} title="Restore a snapshot"><${Command} text=${sh`ctl volume restore ${name} --snapshot ID --cluster ${cluster}`} /><//>
    `;
  };
  return html`
    <${Page} title=${name} above="Volume" actions=${html`<${DialogButton} form=${takeSnapshot} />`}>
      <${Loaded} result=${result}>${draw}<//>
    <//>
  `;
}

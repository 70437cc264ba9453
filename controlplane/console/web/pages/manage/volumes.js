// Volumes that outlive their tasks.

import { lastPart, sh, shortId, time } from "../../format.js";
import { destructive, rowButtons } from "../../parts/dialog.js";
import { Page } from "../../parts/page.js";
import { badge, clusterChoice, list, useList } from "../../parts/resources.js";
import { link } from "../../route.js";
import { html } from "../../view.js";

/** @import {PageProperties, Result} from "../../parts/resources.js" */
/** @typedef {{name: string, containerInstanceArn: string, hostName?: string, createdAt: number, taskArns?: string[]}} Volume */

/** @param {PageProperties} page */
export function Volumes(page) {
  const { cluster, choice } = clusterChoice(page);
  /** @type {Result<Volume[]>} */
  const result = useList("ListVolumes", { cluster }, "volumes");
  /** @param {string} name */
  const remove = (name) =>
    destructive({
      label: "Delete volume",
      command: sh`ctl volume delete ${name} --cluster ${cluster}`,
      calls: [["RemoveVolume", { cluster, name }]],
      effect: "All its files are deleted permanently.",
    });
  const table = list({
    result,
    name: ({ name }) => name,
    columns: {
      Name: ({ name }) => name,
      Status: ({ hostName, taskArns }) =>
        !hostName ? badge("down", "Host removed") : taskArns?.length ? badge("healthy", "In use") : badge("idle", "Unused"),
      Host: ({ hostName, containerInstanceArn }) =>
        hostName && html`<a href=${link(["instance", ...containerInstanceArn.split("/").slice(1)])}>${hostName}</a>`,
      Tasks: ({ taskArns }) =>
        taskArns?.map((arn) => html`<a class="id" href=${link(["task", cluster, lastPart(arn)])}>${shortId(arn)}</a> `),
      Created: ({ createdAt }) => time(createdAt),
      Actions: ({ name, taskArns }) => !taskArns?.length && rowButtons(name, { Delete: remove(name) }),
    },
    empty: "No volumes. A volume is created when the first task that mounts it starts.",
  });
  return html`
    <${Page} title="Volumes">
      ${choice}
      <div class="card">${table}</div>
      <p class="muted">Each volume is stored on one host. Copy its files with <code>ctl volume backup</code>.</p>
    <//>
  `;
}

// The revisions of a family, and what differs between two.

import { callPages } from "../connection.js";
import { useCall, useLoad } from "../data.js";
import { differences } from "../definition.js";
import { lastPart } from "../format.js";
import { html } from "../view.js";
import { Loaded, Table } from "./page.js";

export const useFamilies = () =>
  useLoad("families", () => callPages("ecs:ListTaskDefinitionFamilies", { status: "ACTIVE" }, "families"), { every: 30 });

/** Lists the active ones as FAMILY:REVISION, newest first. */
export function useRevisions(family, refresh) {
  const list = () => callPages("ecs:ListTaskDefinitions", { familyPrefix: family, sort: "DESC" }, "taskDefinitionArns");
  return useLoad(family, async () => (await list()).map(lastPart).filter((name) => name.startsWith(`${family}:`)), { refresh, every: 10 });
}

export const useDefinition = (taskDefinition) =>
  useCall("ecs:DescribeTaskDefinition", taskDefinition && { taskDefinition, include: ["TAGS"] });

export function Comparison({ from, to, showsValues }) {
  const [before, after] = [useDefinition(from), useDefinition(to)];
  const data = before.data && after.data && differences(before.data.taskDefinition, after.data.taskDefinition, showsValues);
  const absent = html`<span class="muted">not set</span>`;
  const columns = {
    Field: (row) => row.path,
    [from]: (row) => (row.before ? html`<del>${row.before}</del>` : absent),
    [to]: (row) => (row.after ? html`<ins>${row.after}</ins>` : absent),
  };
  const table = (rows) =>
    html`<div class="labelled differences"><${Table} rows=${rows} columns=${columns} empty="The definitions do not differ." /></div>`;
  return html`<${Loaded} result=${{ data, error: before.error ?? after.error }}>${table}<//>`;
}

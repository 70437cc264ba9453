// Loads and lists resources that have no live view.

import { call, callPages } from "../connection.js";
import { writes, useLoad, useStore } from "../data.js";
import { setQuery } from "../route.js";
import { html, useState } from "../view.js";
import { Field } from "./field.js";
import { Loaded, Table } from "./page.js";

/**
 * @typedef {{key: string, kind: string, cluster: string, id: string, name: string, health: string, detail: string, reason?: string, project?: string,
 *   failedTask?: string}} Row
 * @typedef {{clusters: string[], rows: Map<string, Row>, hidden: number}} Overview
 * @typedef {{path: string[], query: Record<string, string | undefined>, overview: Overview}} PageProperties
 */
/** @template T @typedef {{data?: T, error?: Error & {code?: string}}} Result */
/** @template T @typedef {Record<string, (row: T) => unknown>} Columns */

const RELOAD_SECONDS = 5;
const MIN_ROWS_FOR_FILTER = 8;

/**
 * Reloads periodically, and after every change that this tab makes.
 * @type {<T>(key: unknown, load: () => Promise<T>) => Result<T>}
 */
export const usePolled = (key, load) => useLoad(key, load, { every: RELOAD_SECONDS, refresh: useStore(writes) });

/** @type {(operation: string, input?: object) => Result<any>} */
export const useResource = (operation, input = {}) => usePolled([operation, input], () => call(operation, input));

/** @type {(operation: string, input: object, field: string) => Result<any[]>} */
export const useList = (operation, input, field) => usePolled([operation, input], () => callPages(operation, input, field));

/**
 * A table with its loading, error and empty states. `name` returns a row's unique name, which the filter searches.
 * @template T
 * @param {{result: Result<T[]>, name: (row: T) => string, columns: Columns<T>, empty: unknown, below?: (row: T) => unknown}} properties
 */
function List({ result, name, empty, ...table }) {
  const [text, setText] = useState("");
  /** @param {T[]} rows */
  const draw = (rows) => html`
    ${
      (text || rows.length >= MIN_ROWS_FOR_FILTER) &&
      html`<div class="toolbar filters"><${Field} type="search" label="Filter" placeholder="Filter" value=${text} onValue=${setText} /></div>`
    }
    <div key="table" class="labelled resources">
      <${Table} rows=${rows.filter((row) => name(row).toLowerCase().includes(text.toLowerCase()))} rowKey=${name}
        empty=${rows.length ? "Nothing matches the filter." : empty} ...${table} />
    </div>
  `;
  return html`<${Loaded} result=${result}>${draw}<//>`;
}

/**
 * Renders a `List`. Unlike a template, a function call is type-checked.
 * @type {typeof List}
 */
export const list = (properties) => html`<${List} ...${properties} />`;

/**
 * Returns the selected cluster, and a control that selects another if there are several.
 * @param {PageProperties} page
 */
export function clusterChoice({ query, overview: { clusters } }) {
  const cluster = query.cluster ?? clusters[0] ?? "default";
  const select = (/** @type {string} */ cluster) => setQuery({ cluster });
  return {
    cluster,
    choice: clusters.length > 1 && html`<${Field} label="Cluster" options=${clusters} value=${cluster} onValue=${select} />`,
  };
}

/** @type {(health: string, label: string) => unknown} */
export const badge = (health, label) => html`<span class="badge ${health}">${label}</span>`;

/** @type {(text?: string) => unknown} */
export const remark = (text) => text && html`<p class="muted">${text}</p>`;

/** @type {(health: string, text?: string) => unknown} */
export const note = (health, text) => text && html`<p class="note ${health}" role="status">${text}</p>`;

/**
 * Links to HTTP and HTTPS URLs. Any other URL stays text.
 * @type {(url: string, text?: string) => unknown}
 */
export const externalLink = (url, text = url) =>
  /^https?:\/\//i.test(url) ? html`<a href=${url} target="_blank" rel="noopener noreferrer">${text}</a>` : text;

// What pages are built of: a title, sections, tabs, tables, and the states of data that has not come.

import { count } from "../format.js";
import { html, useLayoutEffect, useRef, useState } from "../view.js";

const ROWS_AT_ONCE = 100;

/** Takes the focus when it appears, so that keyboards and screen readers begin at the new page. */
export function Page({ title, above, badge, actions, children }) {
  const heading = useRef();
  useLayoutEffect(() => void (document.title = `${title} · Roadstead`), [title]);
  useLayoutEffect(() => {
    scrollTo(0, 0);
    heading.current.focus({ preventScroll: true });
  }, []);
  return html`
    <div class="title">
      ${above && html`<p class="muted">${above}</p>`}
      <h1 ref=${heading} tabindex="-1">${title}</h1>
      ${badge}
      ${actions && html`<div class="buttons">${actions}</div>`}
    </div>
    ${children}
  `;
}

export const Section = ({ title, actions, children }) => html`
  <section class="card" aria-label=${title}>
    <div class="heading"><h2>${title}</h2>${actions && html`<div class="buttons">${actions}</div>`}</div>
    ${children}
  </section>
`;

/** `tabs` has `[label, address, isCurrent]`. */
export const Tabs = ({ label, tabs }) => html`
  <nav class="tabs" aria-label=${label}>
    ${tabs.map(([text, href, isCurrent]) => html`<a href=${href} aria-current=${isCurrent && "page"}>${text}</a>`)}
  </nav>
`;

export const Failure = ({ error }) => error && html`<p class="note down lines" role="alert">${error.message}</p>`;

/** Gives the data of a hook to the function that is its child. `missing` stands for `null`. */
export function Loaded({ result: { data, error }, missing, children }) {
  if (error?.code?.startsWith("AccessDenied"))
    return html`
      <div class="note idle" role="alert">
        <b>You do not have permission to view this.</b>
        <details><summary>Details for your admin</summary><small>${error.message}</small></details>
      </div>
    `;
  if (error) return html`<${Failure} error=${error} />`;
  if (data === undefined) return html`<p class="muted" aria-busy="true">Loading…</p>`;
  return data === null ? html`<p class="note idle">${missing}</p>` : children(data);
}

/** Names with their values; those without one are left out. */
export function Facts({ of }) {
  const known = Object.entries(of).filter(([, value]) => value || value === 0);
  return html`<dl class="facts">${known.map(([name, value]) => html`<div><dt>${name}</dt><dd>${value}</dd></div>`)}</dl>`;
}

/** `columns` maps headings to functions of a row; the first names the row. `below` adds a line to it, and `above` a heading. */
export function Table({ rows, columns, above, below, empty, rowKey }) {
  const [most, setMost] = useState(ROWS_AT_ONCE);
  if (!rows.length) return html`<p class="muted">${empty}</p>`;
  const [[, name], ...others] = Object.entries(columns);
  const draw = (row, index) => {
    const heading = above?.(row, rows[index - 1]);
    const more = below?.(row, index);
    return html`
      <tbody key=${rowKey?.(row) ?? row.key ?? row.id ?? index}>
        ${heading && html`<tr class="group"><th scope="rowgroup" colspan=${others.length + 1}>${heading}</th></tr>`}
        <tr><th scope="row">${name(row)}</th>${others.map(([heading, cell]) => html`<td data-heading=${heading}>${cell(row)}</td>`)}</tr>
        ${more && html`<tr class="below"><td colspan=${others.length + 1}>${more}</td></tr>`}
      </tbody>
    `;
  };
  return html`
    <table>
      <thead><tr>${Object.keys(columns).map((heading) => html`<th scope="col" data-heading=${heading}>${heading}</th>`)}</tr></thead>
      ${rows.slice(0, most).map(draw)}
    </table>
    ${rows.length > most && html`<button class="quiet" onClick=${() => setMost(2 * most)}>Show more of ${count(rows.length)}</button>`}
  `;
}

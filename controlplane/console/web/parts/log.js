// Live logs, merged by time, or only their last lines.

import { useLive } from "../data.js";
import { plural, shortId, time } from "../format.js";
import { link } from "../route.js";
import { html, useLayoutEffect, useMemo, useRef, useState } from "../view.js";
import { Loaded } from "./page.js";

const MOST_LINES = 1000;
const LAST_LINES = 4;
const COLOURS = /\x1b\[[\d;]*m/g;

let lastKey = 0;

function fold(known = { lines: [], troubles: {} }, { entries = [], ...counts }) {
  const troubles = { ...known.troubles };
  for (const { task, container, trouble } of entries) troubles[`${shortId(task)}/${container}`] = trouble;
  const more = entries.filter((entry) => "text" in entry).map((entry) => ({ ...entry, key: ++lastKey }));
  const lines = [...known.lines, ...more].sort((one, other) => one.at - other.at).slice(-MOST_LINES);
  return { ...known, ...counts, lines, troubles };
}

function marked(text, wanted) {
  const parts = text.split(new RegExp(`(${wanted.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")})`, "iu"));
  return parts.map((part, at) => (at % 2 ? html`<mark>${part}</mark>` : part));
}

export function Line({ line, source, wanted }) {
  return useMemo(() => {
    const text = line.text.replace(COLOURS, "");
    return html`
      <div class="line">
        <time>${time(line.at)}</time>
        ${source && html`<span class="muted">${source}</span>`}
        <samp>${wanted ? marked(text, wanted) : text}</samp>
      </div>
    `;
  }, [line, source, wanted]);
}

const Troubles = ({ of }) =>
  of.filter(([, why]) => why).map(([log, why]) => html`<p class="note degraded">The log of ${log} cannot be read: ${why}</p>`);

export function LastLines({ cluster, task }) {
  const { data, error } = useLive("FollowLogs", { cluster, name: task, tail: LAST_LINES }, fold);
  const trouble = error?.message ?? Object.values(data?.troubles ?? {}).find(Boolean);
  if (!data?.lines.length) return trouble && html`<p class="muted">Its log cannot be read: ${trouble}</p>`;
  return html`
    <div class="log">${data.lines.slice(-LAST_LINES).map((line) => html`<${Line} key=${line.key} line=${line} />`)}</div>
    <a href=${link(["task", cluster, task])}>Full log of task ${shortId(task)}</a>
  `;
}

/** Follows the end. While somebody has scrolled up to read, the lines stand still. */
export function Tail({ name, log: { lines, troubles, logs, followed } }) {
  const box = useRef();
  const [held, setHeld] = useState();
  useLayoutEffect(() => {
    if (!held) box.current.scrollTop = box.current.scrollHeight;
  }, [lines, held]);
  const onScroll = ({ target }) => setHeld(target.scrollHeight - target.scrollTop - target.clientHeight > 40 ? (held ?? lines) : undefined);
  const source = ({ task, container }) => (task === name ? container : `${shortId(task)}/${container}`);
  return html`
    <${Troubles} of=${Object.entries(troubles)} />
    <div class="log tall" role="log" aria-live="off" aria-label="Lines" tabindex="0" ref=${box} onScroll=${onScroll}>
      ${(held ?? lines).map((line) => html`<${Line} key=${line.key} line=${line} source=${source(line)} />`)}
      ${!lines.length && html`<span class="muted">No log lines yet.</span>`}
    </div>
    <p class="muted">
      ${
        held
          ? html`<button class="quiet" onClick=${() => setHeld()}>Paused while you read. Go to the end</button>`
          : `Following ${followed ?? 0} of ${plural(logs ?? 0, "log")}.`
      }
    </p>
  `;
}

export const useLog = (cluster, name, tail) => useLive("FollowLogs", { cluster, name, tail }, fold);

export function Follow({ cluster, name }) {
  const result = useLog(cluster, name, 200);
  return html`<${Loaded} result=${result}>${(log) => html`<${Tail} name=${name} log=${log} />`}<//>`;
}

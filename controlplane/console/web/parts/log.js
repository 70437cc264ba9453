// Logs: live and merged by time, searched with the lines around each match, or only their last lines.

import { now } from "../connection.js";
import { useLive } from "../data.js";
import { plural, sh, shortId, time } from "../format.js";
import { link, setQuery } from "../route.js";
import { html, useLayoutEffect, useMemo, useRef, useState } from "../view.js";
import { Command } from "./action.js";
import { Field, Form } from "./field.js";
import { Failure, Loaded } from "./page.js";

const MOST_LINES = 1000;
const LAST_LINES = 4;
const SINCE = [
  ["", "All that is kept"],
  [3600, "Last hour"],
  [86400, "Last day"],
  [604800, "Last week"],
];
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

function Line({ line, source, wanted }) {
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
    <a href=${link(["task", cluster, task])}>The whole log of task ${shortId(task)}</a>
  `;
}

/** Follows the end. While somebody has scrolled up to read, the lines stand still. */
function Tail({ name, log: { lines, troubles, logs, followed } }) {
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
      ${!lines.length && html`<span class="muted">No line so far.</span>`}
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

function Follow({ cluster, name }) {
  const result = useLive("FollowLogs", { cluster, name, tail: 200 }, fold);
  return html`<${Loaded} result=${result}>${(log) => html`<${Tail} name=${name} log=${log} />`}<//>`;
}

function Matches({ cluster, name, text, seconds }) {
  const since = useMemo(() => (seconds ? now() - seconds : undefined), [seconds]);
  const { data: logs = [], error, done } = useLive("SearchLogs", { cluster, name, text, since }, (known = [], log) => [...known, log]);
  const matches = logs.flatMap(({ matches, task, container }) => matches.map((match) => ({ ...match, task, container })));
  const all = logs.reduce((sum, log) => sum + log.count, 0);
  const shown = all > matches.length ? ` The newest ${matches.length} are shown.` : "";
  const context = (lines) => html`<div class="muted">${lines.map((line) => html`<${Line} line=${line} />`)}</div>`;
  const draw = ({ task, container, before, line, after }) => html`
    <div class="log">
      <a href=${link(["task", cluster, task])}>${shortId(task)}/${container}</a>
      ${context(before)}<${Line} line=${line} wanted=${text} />${context(after)}
    </div>
  `;
  return html`
    <${Failure} error=${error} />
    <p role="status" aria-busy=${!done}>
      ${!done && "Searching… "}${plural(all, "match", "matches")} in ${logs.length} of ${plural(logs[0]?.logs ?? 0, "log")}.${shown}
    </p>
    <${Troubles} of=${logs.map((log) => [shortId(log.task), log.trouble])} />
    ${matches.sort((one, other) => other.line.at - one.line.at).map(draw)}
  `;
}

/** The log of a service or a task. */
export function Log({ cluster, name, query: { text, since } }) {
  const [typed, setTyped] = useState(text);
  const [round, setRound] = useState(0);
  function search(text) {
    setQuery({ text });
    setRound(round + 1);
  }
  function type(value) {
    setTyped(value);
    if (!value) search("");
  }
  const flags = text ? sh` --filter ${text}` + (since ? sh` --since ${`${since}s`}` : "") : " --follow";
  return html`
    <${Form} class="toolbar" role="search" onSubmit=${() => search(typed)}>
      <${Field} type="search" label="Search the log" value=${typed} onValue=${type} />
      <${Field} label="Within" options=${SINCE} value=${since} onValue=${(since) => setQuery({ since })} />
      <button class="quiet">Search</button>
    <//>
    <${text ? Matches : Follow} key=${round} cluster=${cluster} name=${name} text=${text} seconds=${Number(since)} />
    <${Command} text=${sh`ctl logs ${name} --cluster ${cluster}` + flags} />
  `;
}

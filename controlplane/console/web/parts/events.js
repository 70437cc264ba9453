// The action log, newest first: live, up to a moment, or as the chain that `ctl why` tells.

import { call } from "../connection.js";
import { useCall, useLive, useLoad } from "../data.js";
import { caller, sh, time } from "../format.js";
import { link } from "../route.js";
import { html } from "../view.js";
import { sentence } from "../wording.js";
import { Command } from "./action.js";
import { Loaded } from "./page.js";

const MOST = 100;

function subject(cluster, { task, service, containerInstance }) {
  const [kind, id] = Object.entries({ task, service, instance: containerInstance }).find(([, id]) => id) ?? [];
  return kind && link([kind, cluster, id]);
}

/** Drops ECS's summaries of the tasks that have an event of their own for the same change. */
function withoutRepeats(actions) {
  const hasOwnEvent = (task, summary) => actions.some((other) => other.task === task && other.createdAt === summary.createdAt);
  return actions.filter((action) => {
    const tasks = !action.task && / has (started|stopped) \d+ /.test(action.message) && action.message.match(/\b[0-9a-f]{32}\b/g);
    return !tasks || !tasks.every((task) => hasOwnEvent(task, action));
  });
}

function List({ cluster, result, command }) {
  const draw = (action) => html`
    <li key=${action.position}>
      <time>${time(action.createdAt)}</time>
      <a href=${subject(cluster, action)}>${action.kind}</a>
      <span>${sentence(action.message)}${action.by && html` <span class="muted">By ${caller(action.by)}.</span>`}</span>
    </li>
  `;
  const list = ({ actions, unreachableServers: away }) => html`
    ${away.length > 0 && html`<p class="note degraded">Events stored only on ${away.join(" and ")} are missing.</p>`}
    ${actions.length ? html`<ol class="events" tabindex="0">${withoutRepeats(actions).toReversed().map(draw)}</ol>` : html`<p class="muted">No events.</p>`}
  `;
  return html`<${Loaded} result=${result}>${list}<//><${Command} text=${command} />`;
}

/** The log is paged by position, so the first action after the moment tells where to begin. */
async function listUntil(request, until) {
  const next = await call("ListActions", { ...request, since: Math.ceil(until * 1000), after: 0, maxResults: 1 });
  return call("ListActions", { ...request, before: next.actions[0]?.position });
}

const fold = (known, news) => (known ? { ...known, actions: [...known.actions, ...news.actions].slice(-MOST) } : news);

export function Events({ cluster, name, until }) {
  const request = { cluster, name, maxResults: MOST };
  const live = useLive("WatchActions", !until && request, fold);
  const past = useLoad(until && [request, until], () => listUntil(request, until), { typed: true });
  const command = (name ? sh`ctl events ${name}` : "ctl events") + sh` --cluster ${cluster}`;
  return html`<${List} cluster=${cluster} result=${until ? past : live} command=${command} />`;
}

export function Why({ cluster, name, refresh }) {
  const result = useCall("Explain", { cluster, name }, { refresh, typed: true });
  return html`<${List} cluster=${cluster} result=${result} command=${sh`ctl why ${name} --cluster ${cluster}`} />`;
}

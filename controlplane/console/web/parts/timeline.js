// Metrics, deployments and events under one slider, which takes all three to the same moment.

import { now } from "../connection.js";
import { useTick } from "../data.js";
import { time } from "../format.js";
import { setQuery } from "../route.js";
import { html, useEffect, useState } from "../view.js";
import { Charts } from "./chart.js";
import { Deployments } from "./deployments.js";
import { Events } from "./events.js";
import { Field } from "./field.js";
import { Section } from "./page.js";

const DAY = 86400;
const RANGES = [
  [300, "5 minutes"],
  [3600, "1 hour"],
  [6 * 3600, "6 hours"],
  [DAY, "1 day"],
  [7 * DAY, "1 week"],
  [30 * DAY, "30 days"],
  [365 * DAY, "1 year"],
];
const POSITIONS = 300;
const NEWEST_DEPLOYMENTS = 5;

/** Returns the deployments as they stood at a moment. */
function asOf(deployments, at) {
  const begun = deployments.filter((one) => one.createdAt <= at);
  return begun.map((one) => (one.finishedAt > at ? { ...one, status: "IN_PROGRESS", finishedAt: undefined } : one));
}

/** `name` narrows the events to those of one thing. The children stand before the slider. */
export function Timeline({ cluster, name, metrics, deployments, query, children }) {
  useTick(10);
  const [seconds] = RANGES.find(([one]) => one === Number(query.range)) ?? RANGES[1];
  const [at, setAt] = useState(Number(query.at) || undefined);
  // Browsers limit how often an address may change.
  useEffect(() => {
    const timer = setTimeout(() => setQuery({ at }), 300);
    return () => clearTimeout(timer);
  }, [at]);
  const step = seconds / POSITIONS;
  const end = Math.ceil(now() / step) * step;
  const moment = at ? time(at) : "now";
  return html`
    <div class="toolbar slider">
      ${children}
      <${Field} label="Range" options=${RANGES} value=${seconds} onValue=${(range) => setQuery({ range })} />
      <${Field} type="range" label="Time: ${moment}" min=${end - seconds} max=${end} step=${step} aria-valuetext=${moment}
        value=${at ?? end} onValue=${(value) => setAt(value < end ? Number(value) : undefined)} />
      <button class="quiet" aria-disabled=${!at} onClick=${() => setAt()}>Now</button>
    </div>
    <${Section} title="Metrics">
      <${Charts} metrics=${metrics} seconds=${seconds} cursor=${at} marks=${deployments?.map((one) => one.createdAt)} />
      ${deployments && html`<small>A dashed line marks the start of a deployment.</small>`}
    <//>
    ${
      deployments &&
      html`
      <${Section} title=${at ? `Deployments up to ${moment}` : "Deployments"}>
        <${Deployments} deployments=${asOf(deployments, at ?? Infinity).slice(0, NEWEST_DEPLOYMENTS)} withService=${!name} />
      <//>
    `
    }
    <${Section} title=${at ? `Events up to ${moment}` : "Events"}><${Events} cluster=${cluster} name=${name} until=${at} /><//>
  `;
}

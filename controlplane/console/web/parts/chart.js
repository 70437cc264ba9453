// A metric over time. It begins at zero, and a gap in the samples is a gap in the line.

import { useCall } from "../data.js";
import { time } from "../format.js";
import { html, useState } from "../view.js";
import { Loaded } from "./page.js";

const [WIDTH, HEIGHT] = [1000, 100];
const POINTS = 120;
const INTERVAL = 10;

/** A multiple of the step of whichever tier has samples so old. */
function stepOf(seconds) {
  const unit = seconds > 7 * 86400 ? 3600 : seconds > 7200 ? 60 : INTERVAL;
  return Math.ceil(seconds / POINTS / unit) * unit;
}

function Plot({ metric, answer: { series, start, end }, step, marks = [], cursor, nameOf }) {
  const [pointer, setPointer] = useState();
  const top = Math.max(metric.least, ...series.flatMap(({ values }) => values));
  const x = (at) => ((at - start) / (end - start)) * WIDTH;
  const y = (value) => HEIGHT - 2 - (value / top) * (HEIGHT - 4);
  const path = ({ timestamps, values }) =>
    timestamps.map((at, index) => `${at - timestamps[index - 1] === step ? "L" : "M"}${x(at)} ${y(values[index])}h0.1`).join("");
  const rule = (kind, at) => html`<path class=${kind} d="M${x(at)} 0V${HEIGHT}" />`;
  const at = pointer ?? cursor;
  function reading({ timestamps, values, labels }) {
    const index = timestamps.findLastIndex((one) => one <= (at ?? end) && (at ?? end) - one <= step);
    return html`<span class="reading ${nameOf?.(labels)}">${nameOf?.(labels)} <b>${index < 0 ? "–" : metric.format(values[index])}</b></span>`;
  }
  const oldFirst = (one, other) => (nameOf?.(one.labels) === "new") - (nameOf?.(other.labels) === "new");
  const point = ({ offsetX, currentTarget }) => setPointer(start + (offsetX / currentTarget.clientWidth) * (end - start));
  return html`
    <p class="readings">
      ${series.length ? series.toSorted(oldFirst).map(reading) : html`<span class="muted">No samples</span>`}
      <small>${at ? `at ${time(at)}` : `0 to ${metric.format(top)}`}</small>
    </p>
    <svg role="img" aria-label="${metric.title} over time" viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none"
      onPointerMove=${point} onPointerLeave=${() => setPointer()}>
      ${marks.map((mark) => rule("mark", Math.min(mark, end)))}
      ${series.map((one) => html`<path class="curve ${nameOf?.(one.labels)}" d=${path(one)} />`)}
      ${at && rule("cursor", at)}
    </svg>
    <small class="axis"><span>${time(start)}</span><span>${time(end)}</span></small>
  `;
}

function Chart({ metric, seconds, ...rest }) {
  const step = stepOf(seconds);
  const request = { query: metric.query(`${Math.max(3 * INTERVAL, 2 * step)}s`), sinceSeconds: seconds, stepSeconds: step };
  return html`
    <figure class="chart">
      <figcaption>${metric.title}</figcaption>
      <${Loaded} result=${useCall("QueryMetrics", request, { every: Math.min(step / 2, 60) })}>
        ${(answer) => html`<${Plot} metric=${metric} answer=${answer} step=${step} ...${rest} />`}
      <//>
    </figure>
  `;
}

/** `marks` and `cursor` are times. `nameOf` tells "old" from "new" by the labels of a series. */
export const Charts = ({ metrics, ...rest }) =>
  html`<div class="charts">${metrics.map((metric) => html`<${Chart} key=${metric.title} metric=${metric} ...${rest} />`)}</div>`;

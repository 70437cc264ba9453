// A metric over time. It begins at zero, and a gap in the samples is a gap in the line.

import { useCall } from "../data.js";
import { bytes, time } from "../format.js";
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

/** Rounds the top of an axis up, so that it and its half are round numbers. */
function axisTop(max, format) {
  if (format === bytes) return 2 ** Math.ceil(Math.log2(max));
  const unit = 10 ** Math.floor(Math.log10(max));
  return unit * [1, 2, 4, 6, 8, 10].find((factor) => factor * unit >= max || factor === 10);
}

function timeTick(at, seconds) {
  const format = seconds > 2 * 86400 ? { month: "short", day: "numeric" } : { timeStyle: seconds > 600 ? "short" : "medium" };
  return new Date(at * 1000).toLocaleString("en-GB", format);
}

function Plot({ metric, answer: { series, start, end }, step, marks = [], cursor, nameOf }) {
  const [pointer, setPointer] = useState();
  const top = axisTop(Math.max(metric.least, ...series.flatMap(({ values }) => values)), metric.format);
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
      <small>${at && `at ${time(at)}`}</small>
    </p>
    <small class="scale">${[top, top / 2, 0].map((value) => html`<span>${metric.format(value)}</span>`)}</small>
    <svg role="img" aria-label="${metric.title} over time" viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none"
      onPointerMove=${point} onPointerLeave=${() => setPointer()}>
      <path class="grid" d="M0 ${y(top)}H${WIDTH}M0 ${y(top / 2)}H${WIDTH}" />
      ${marks.map((mark) => rule("mark", Math.min(mark, end)))}
      ${series.map((one) => html`<path class="curve ${nameOf?.(one.labels)}" d=${path(one)} />`)}
      ${at && rule("cursor", at)}
    </svg>
    <small class="axis">${[start, (start + end) / 2, end].map((tick) => html`<span>${timeTick(tick, end - start)}</span>`)}</small>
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

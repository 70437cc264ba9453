// A metric over time. It begins at zero, and a gap in the samples is a gap in the line.

import { useCall } from "../data.js";
import { bytes, duration, time } from "../format.js";
import { html, useState } from "../view.js";
import { Loaded } from "./page.js";

const [WIDTH, HEIGHT] = [1000, 100];
const POINTS = 120;
const INTERVAL = 10;
const LABEL_PERCENT = 8;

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

/** Returns the scales of a chart, and the SVG paths of a series: its line, and the area under it. */
function geometry(metric, { series, start, end }, step) {
  const top = axisTop(Math.max(metric.least, ...series.flatMap(({ values }) => values)), metric.format);
  const x = (at) => ((at - start) / (end - start)) * WIDTH;
  const y = (value) => HEIGHT - 2 - (value / top) * (HEIGHT - 4);
  const follows = (timestamps, index) => timestamps[index] - timestamps[index - 1] === step;
  const path = ({ timestamps, values }) =>
    timestamps.map((at, index) => `${follows(timestamps, index) ? "L" : "M"}${x(at)} ${y(values[index])}h0.1`).join("");
  const area = ({ timestamps, values }) =>
    timestamps
      .map((at, index) => {
        const [before, after] = [follows(timestamps, index), follows(timestamps, index + 1)];
        return `${before ? "" : `M${x(at)} ${HEIGHT}`}L${x(at)} ${y(values[index])}${after ? "" : `V${HEIGHT}z`}`;
      })
      .join("");
  return { top, x, y, path, area };
}

/** Numbers the releases, newest first. A label that would cover a newer one is left out. */
function releaseLabels(releases, x) {
  let limit = Infinity;
  return releases.map(({ number, createdAt }) => {
    const left = Math.min(100, (100 * x(createdAt)) / WIDTH);
    if (left > limit) return null;
    limit = left - LABEL_PERCENT;
    return html`<span style=${{ left: `${left}%` }} title="Release ${number}, ${time(createdAt)}">#${number}</span>`;
  });
}

function Plot({ metric, answer, step, marks = [], releases, cursor, nameOf }) {
  const { series, start, end } = answer;
  const [pointer, setPointer] = useState();
  const { top, x, y, path, area } = geometry(metric, answer, step);
  const recent = releases?.filter(({ createdAt }) => createdAt >= start) ?? [];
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
    ${releases && html`<small class="releases">${releaseLabels(recent, x)}</small>`}
    <small class="scale">${[top, top / 2, 0].map((value) => html`<span>${metric.format(value)}</span>`)}</small>
    <svg role="img" aria-label="${metric.title} over time" viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none"
      onPointerMove=${point} onPointerLeave=${() => setPointer()}>
      <path class="grid" d="M0 ${y(top)}H${WIDTH}M0 ${y(top / 2)}H${WIDTH}" />
      ${series.length === 1 && html`<path class="area ${nameOf?.(series[0].labels)}" d=${area(series[0])} />`}
      ${[...marks, ...recent.map(({ createdAt }) => createdAt)].map((mark) => rule("mark", Math.min(mark, end)))}
      ${series.map((one) => html`<path class="curve ${nameOf?.(one.labels)}" d=${path(one)} />`)}
      ${at && rule("cursor", at)}
    </svg>
    <small class="axis">${[start, (start + end) / 2, end].map((tick) => html`<span>${timeTick(tick, end - start)}</span>`)}</small>
  `;
}

function useSeries(metric, seconds) {
  const step = stepOf(seconds);
  const request = { query: metric.query(`${Math.max(3 * INTERVAL, 2 * step)}s`), sinceSeconds: seconds, stepSeconds: step };
  return [useCall("QueryMetrics", request, { every: Math.min(step / 2, 60) }), step];
}

/** A chart without axes. A user who may not read metrics gets none. */
export function Sparkline({ metric, seconds }) {
  const [{ data, error }, step] = useSeries(metric, seconds);
  if (error) return null;
  const [series] = data?.series ?? [];
  const { path, area } = series ? geometry(metric, data, step) : {};
  const isCurrent = series && data.end - series.timestamps.at(-1) <= step;
  return html`
    <figure class="sparkline">
      <svg role="img" aria-label="${metric.title} over time" viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none">
        ${series && html`<path class="area" d=${area(series)} /><path class="curve" d=${path(series)} />`}
      </svg>
      <figcaption class="heading">
        <small>${metric.title} <b>${isCurrent ? metric.format(series.values.at(-1)) : "–"}</b></small>
        <small>Last ${duration(seconds)}</small>
      </figcaption>
    </figure>
  `;
}

function Chart({ metric, seconds, ...rest }) {
  const [result, step] = useSeries(metric, seconds);
  return html`
    <figure class="chart">
      <figcaption>${metric.title}</figcaption>
      <${Loaded} result=${result}>
        ${(answer) => html`<${Plot} metric=${metric} answer=${answer} step=${step} ...${rest} />`}
      <//>
    </figure>
  `;
}

/** `marks` and `cursor` are times, and `releases` get numbered marks. `nameOf` tells "old" from "new" by the labels of a series. */
export const Charts = ({ metrics, ...rest }) =>
  html`<div class="charts">${metrics.map((metric) => html`<${Chart} key=${metric.title} metric=${metric} ...${rest} />`)}</div>`;

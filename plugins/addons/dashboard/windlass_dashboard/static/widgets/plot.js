// A line plot of one measure over time.

import { h, svg } from "../lib/dom.js";
import { duration } from "../lib/units.js";

const MIN_SPAN_MILLISECONDS = 120_000;
const HEADROOM = 1.2;

/** `samples` must not be empty. `request` is drawn as a dashed line unless it is 0. */
export function plot({ name, title, format }, samples, request) {
  const latest = samples.at(-1);
  const span = Math.max(latest.time - samples[0].time, MIN_SPAN_MILLISECONDS);
  const peak = Math.max(...samples.map((sample) => sample[name]));
  const top = Math.max(peak, request) * HEADROOM || 1;
  const x = (time) => (99 - (99 * (latest.time - time)) / span).toFixed(2);
  const y = (value) => (100 - (100 * value) / top).toFixed(2);
  const line = samples.map((sample) => `${x(sample.time)},${y(sample[name])}`).join(" ");
  const details = [`peak ${format(peak)}`, request > 0 && `request ${format(request)} (dashed)`].filter(Boolean);
  return h(
    "figure",
    { class: "plot" },
    h(
      "figcaption",
      h("span", `${title} `, h("strong", format(latest[name]))),
      h("span", { class: "muted" }, details.join(" · ")),
    ),
    svg(
      "svg",
      { viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img", "aria-label": `${title} over time` },
      svg("polygon", { points: `${x(samples[0].time)},100 ${line} ${x(latest.time)},100` }),
      request > 0 && svg("path", { class: "request", d: `M0,${y(request)}H100` }),
      svg("polyline", { points: line }),
      svg("path", { class: "latest", d: `M${x(latest.time)},${y(latest[name])}h0` }),
    ),
    h("div", { class: "axis muted" }, h("span", `${duration(span)} ago`), h("span", "now")),
  );
}

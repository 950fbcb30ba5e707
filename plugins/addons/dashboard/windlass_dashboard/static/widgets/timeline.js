// Usage over time as stacked bars, with a color for each user, Queue or namespace.

import { h, svg } from "../lib/dom.js";
import { deviceTitle, duration, rounded, sum } from "../lib/units.js";
import { muted } from "./parts.js";
import { emptyState } from "./states.js";

const COLORS = 6;
const DAY_MILLISECONDS = 86_400_000;

/** Return the plots of a response of the history's `usage` that was requested with `steps`. */
export function usagePlots({ series, peaks, since, until }) {
  if (series.length === 0) return emptyState("Nothing ran in this period.");
  const devices = [...new Set(series.flatMap((group) => Object.keys(group.devices)))].sort();
  const measures = [
    ...devices.map((name) => ({
      title: deviceTitle(name, devices),
      valuesOf: (group) => group.devices[name],
      peak: peaks?.devices[name],
    })),
    { title: "CPU cores", valuesOf: ({ cpu }) => cpu },
    { title: "Running pods", valuesOf: ({ pods }) => pods, peak: peaks?.pods },
  ];
  const layers = layersOf(series, measures[0]);
  const steps = series[0].pods.length;
  const times = stepTimes(Date.parse(since), Date.parse(until), steps);
  const step = duration((Date.parse(until) - Date.parse(since)) / steps);
  return [
    h(
      "div",
      { class: "timelines" },
      measures.map((measure) => stackedBars(measure, layers, times)),
    ),
    h(
      "div",
      { class: "legend" },
      layers.map(({ name }, index) => h("span", { class: `series-${index}` }, name)),
      h("div", `Each bar is the mean of ${step}.`),
    ),
  ];
}

/** Give the largest groups a layer each, and let the rest share the last one. */
function layersOf(series, { valuesOf }) {
  const total = (group) => sum(valuesOf(group) ?? [], Number);
  const sorted = series.toSorted((a, b) => total(b) - total(a));
  const rest = sorted.length > COLORS ? sorted.splice(COLORS - 1) : [];
  const layers = sorted.map((group) => ({ name: group.name || "none", members: [group] }));
  return rest.length > 0 ? [...layers, { name: `${rest.length} others`, members: rest }] : layers;
}

/** Return the start of each step as text. */
function stepTimes(since, until, steps) {
  const fields =
    until - since > 2 * DAY_MILLISECONDS
      ? { month: "short", day: "numeric" }
      : { weekday: "short", hour: "numeric", minute: "2-digit" };
  const { format } = new Intl.DateTimeFormat(undefined, fields);
  return Array.from({ length: steps }, (_, step) => format(since + (step * (until - since)) / steps));
}

/** `peak` is the most at any one time. The history has none for CPU, of which it records only each pod's total. */
function stackedBars({ title, valuesOf, peak }, layers, times) {
  const stacks = times.map((_, step) =>
    layers.map(({ members }) => sum(members, (group) => valuesOf(group)?.[step] ?? 0)),
  );
  const totals = stacks.map((stack) => sum(stack, Number));
  const highest = Math.max(...totals);
  const maximum = peak === undefined ? `highest bar ${rounded(highest)}` : `peak ${rounded(peak)}`;
  const bar = (stack, step) =>
    stack.map((value, index) => {
      const y = 100 - (100 * sum(stack.slice(0, index + 1), Number)) / highest;
      return (
        value > 0 &&
        svg(
          "rect",
          { class: `series-${index}`, x: step, width: 0.85, y, height: (100 * value) / highest },
          svg("title", `${times[step]} · ${layers[index].name}: ${rounded(value)}`),
        )
      );
    });
  return h(
    "figure",
    { class: "plot timeline" },
    h(
      "figcaption",
      h("strong", title),
      muted(`mean ${rounded(sum(totals, Number) / times.length)} · ${maximum}`),
    ),
    svg(
      "svg",
      {
        viewBox: `0 0 ${times.length} 100`,
        preserveAspectRatio: "none",
        role: "img",
        "aria-label": `${title} over time`,
      },
      stacks.map(bar),
    ),
    h(
      "div",
      { class: "axis muted" },
      h("span", times[0]),
      h("span", times[Math.floor(times.length / 2)]),
      h("span", "now"),
    ),
  );
}

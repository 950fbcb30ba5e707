// Bars: a node's used and requested capacity, and the shares of a total.

import { h } from "../lib/dom.js";

const width = (value, total) => `width: ${total > 0 ? Math.min(100, (100 * value) / total).toFixed(1) : 0}%`;

/** `used` and `requested` are undefined if they are unknown. */
export function meter({ format }, { used, requested, total }) {
  const known = (value) => (value === undefined ? "–" : format(value));
  const isFull = Math.max(used ?? 0, requested ?? 0) > 0.9 * total;
  return h(
    "div",
    { class: isFull ? "meter full" : "meter" },
    h("span", `${known(used)} used · ${known(requested)} requested of ${format(total)}`),
    h(
      "div",
      { class: "bar" },
      h("i", { class: "requested", style: width(requested ?? 0, total) }),
      h("i", { class: "used", style: width(used ?? 0, total) }),
    ),
  );
}

/** `shares` has a `level`, a `count` and a `label` for each part. */
export function shareBar(shares, total, format = (count) => count.toLocaleString("en")) {
  const present = shares.filter(({ count }) => count > 0);
  return [
    h(
      "div",
      { class: "bar shares" },
      present.map(({ level, count }) => h("i", { class: level, style: width(count, total) })),
    ),
    h(
      "div",
      { class: "legend" },
      present.map(({ level, count, label }) => h("span", { class: level }, `${format(count)} ${label}`)),
    ),
  ];
}

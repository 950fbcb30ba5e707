// The lines of one or more logs, in the order of their times.

import { byTime } from "../cluster/logs.js";
import { h } from "../lib/dom.js";
import { throttled } from "../lib/timing.js";

export const KEPT_LINES = 5000;
const END_TOLERANCE_PIXELS = 30;

export class LogLines {
  element = h("div", { class: "lines wrap", role: "log", "aria-live": "off", tabindex: 0 });
  #times = new WeakMap();
  #pending = [];
  #filter = "";
  #hasTimestamps;
  #draw = throttled(() => this.#flush());

  constructor({ hasTimestamps }) {
    this.#hasTimestamps = hasTimestamps;
  }

  /** Each line has `time` and `text`, and optionally a `prefix` with the number of its `color`. */
  add(lines) {
    this.#pending = this.#pending.concat(lines);
    if (this.#pending.length > 2 * KEPT_LINES) this.#pending = newest(this.#pending); // a hidden tab draws nothing
    this.#draw();
  }

  filter(text) {
    this.#filter = text.toLowerCase();
    for (const row of this.element.children) row.hidden = !this.#matches(row);
  }

  #matches(row) {
    return row.textContent.toLowerCase().includes(this.#filter);
  }

  #flush() {
    const { element } = this;
    const isAtEnd = element.scrollHeight - element.scrollTop - element.clientHeight < END_TOLERANCE_PIXELS;
    // Most lines belong near the end, so they are merged from there.
    let next = null;
    let earlier = element.lastChild;
    for (const line of newest(this.#pending.splice(0)).reverse()) {
      while (earlier && this.#times.get(earlier) > line.time) {
        next = earlier;
        earlier = earlier.previousSibling;
      }
      next = element.insertBefore(this.#row(line), next);
    }
    for (let excess = element.childElementCount - KEPT_LINES; excess > 0; excess--) element.firstChild.remove();
    if (isAtEnd) element.scrollTop = element.scrollHeight;
  }

  #row({ time, text, prefix, color }) {
    const row = h(
      "div",
      prefix && h("span", { class: `source color-${color}` }, `${prefix} `),
      this.#hasTimestamps && h("span", { class: "muted" }, `${time} `),
      text,
    );
    row.hidden = !this.#matches(row);
    this.#times.set(row, time);
    return row;
  }
}

const newest = (lines) => lines.sort(byTime).slice(-KEPT_LINES);

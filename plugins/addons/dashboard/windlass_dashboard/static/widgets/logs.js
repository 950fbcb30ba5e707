// The followed logs of some containers, merged, with their toolbar.

import { hrefWith } from "../app/router.js";
import { LogReader, byTime, runOf, fullLog } from "../cluster/logs.js";
import { h } from "../lib/dom.js";
import { download } from "../lib/download.js";
import { count } from "../lib/units.js";
import { KEPT_LINES, LogLines } from "./loglines.js";
import { callout, checkbox, muted, note } from "./parts.js";
import { emptyState, loadingState } from "./states.js";

/** Each followed container costs a connection to the API server, and one from there to its node. */
const MAX_FOLLOWED = 50;
const MIN_TAIL_LINES = 200;
const MAX_SHOWN_ERRORS = 3;
const COLORS = 6; // as in widgets.css

const keyOf = ({ pod, container }) => `${pod.metadata.uid}/${container}`;

/**
 * `sources()` returns the current containers, each with its `pod`, its name as `container`, and an optional `prefix`.
 * `field` starts the toolbar, `name` names the downloaded file, and `placeholder()` may replace the text of an empty
 * log.
 */
export const logsPanel = (scope, options) => new LogsPanel(scope, options).elements;

class LogsPanel {
  #scope;
  #options;
  #lines;
  #readers = new Map();
  #colors = 0;
  #total = 0;
  #download = { isRunning: false, failures: [] };

  constructor(scope, options) {
    this.#scope = scope;
    this.#options = options;
    this.#lines = new LogLines({ hasTimestamps: Boolean(scope.query.timestamps) });
    scope.onChange(() => this.#followSources());
    this.elements = [
      this.#toolbar(),
      scope.live(() => this.#notices()),
      h(
        "div",
        { class: "console" },
        this.#lines.element,
        scope.live(() => this.#placeholder()),
      ),
    ];
  }

  /** Return the containers that have a log, the newest pods first. */
  #startedSources() {
    const started = this.#options.sources().filter((source) => runOf(source, this.#scope.query.previous));
    return started.sort((a, b) => b.pod.metadata.creationTimestamp.localeCompare(a.pod.metadata.creationTimestamp));
  }

  #followSources() {
    const started = this.#startedSources();
    const wanted = new Map(started.map((source) => [keyOf(source), source]));
    this.#total = started.length;
    for (const [key, reader] of this.#readers) {
      if (wanted.has(key)) {
        reader.source = wanted.get(key);
      } else if (!["loading", "following"].includes(reader.state)) {
        // Not sooner, because a deleted pod's last lines may still be arriving.
        reader.close();
        this.#readers.delete(key);
      }
    }
    for (const [key, source] of wanted) {
      if (!this.#readers.has(key) && this.#active().length < MAX_FOLLOWED)
        this.#readers.set(key, this.#startReader(source));
    }
  }

  #active() {
    return [...this.#readers.values()].filter(({ state }) => state !== "ended");
  }

  #startReader(source) {
    const { signal, refresh, query } = this.#scope;
    const label = { prefix: source.prefix, color: this.#colors % COLORS };
    this.#colors++;
    const tailLines = Math.max(MIN_TAIL_LINES, Math.floor(KEPT_LINES / this.#total));
    const onLines = (lines) => this.#lines.add(lines.map((line) => ({ ...line, ...label })));
    return new LogReader(source, { previous: query.previous, tailLines, signal, onLines, onState: refresh });
  }

  #toolbar() {
    const { query } = this.#scope;
    const option = (label, name) =>
      checkbox(label, Boolean(query[name]), (isOn) => (location.hash = hrefWith({ [name]: isOn })));
    const oninput = ({ target }) => this.#lines.filter(target.value);
    return h(
      "div",
      { class: "toolbar" },
      this.#options.field,
      h("input", { type: "search", placeholder: "Filter lines", "aria-label": "Filter lines", oninput }),
      checkbox("Wrap", true, (isOn) => this.#lines.element.classList.toggle("wrap", isOn)),
      option("Timestamps", "timestamps"),
      option("Previous container", "previous"),
      this.#scope.live(() => [muted(this.#summary()), h("div", { class: "actions" }, this.#downloadButton())]),
    );
  }

  #downloadButton() {
    const disabled = this.#download.isRunning || this.#total === 0;
    return h("button", { disabled, onclick: () => this.#saveFile() }, "Download");
  }

  #summary() {
    const readers = [...this.#readers.values()];
    const following = readers.filter(({ state }) => state === "following").length;
    if (following > 0) return readers[0].source.prefix ? `Following ${count(following, "container")}` : "Following";
    if (readers.some(({ error }) => error?.isTransient)) return "Reconnecting…";
    return readers.length > 0 && readers.every(({ state }) => state === "ended") ? "End of log" : "";
  }

  #notices() {
    const failures = [...this.#readers.values()].filter(({ error }) => error).map(failureText);
    const unread = this.#total - this.#readers.size;
    return [
      [...new Set(failures)].slice(0, MAX_SHOWN_ERRORS).map((text) => callout("busy", text)),
      this.#download.failures.slice(0, MAX_SHOWN_ERRORS).map((text) => callout("bad", `Not downloaded: ${text}`)),
      unread > 0 && note(`Not followed: ${count(unread, "container")}, because the limit is ${MAX_FOLLOWED}.`),
    ];
  }

  /** The style sheet shows it only while there are no lines. */
  #placeholder() {
    const states = [...this.#readers.values()].map(({ state }) => state);
    if (states.includes("loading")) return loadingState();
    if (states.includes("following")) return emptyState("No output yet.");
    if (states.length > 0)
      return emptyState(states.includes("failed") ? "The log cannot be read." : "The log is empty.");
    const reason = this.#scope.query.previous ? "No container has restarted." : "No container has started yet.";
    return this.#options.placeholder?.() ?? emptyState(reason);
  }

  /**
   * Download whole logs, not only the lines on the page. One that cannot be read is reported, and the others are saved.
   */
  async #saveFile() {
    const failures = [];
    const logs = [];
    this.#download = { isRunning: true, failures };
    this.#scope.refresh();
    for (const source of this.#startedSources()) {
      try {
        const lines = await fullLog(source, this.#scope.query.previous);
        logs.push(lines.map((line) => ({ ...line, prefix: source.prefix })));
      } catch (error) {
        failures.push(failureText({ source, error }));
      }
    }
    const format = ({ prefix, time, text }) => `${time} ${prefix ? `${prefix} ` : ""}${text}\n`;
    if (logs.length > 0) download(`${this.#options.name}.log`, logs.flat().sort(byTime).map(format).join(""));
    this.#download.isRunning = false;
    this.#scope.refresh();
  }
}

const failureText = ({ source, error }) => (source.prefix ? `${source.prefix}: ${error.message}` : error.message);

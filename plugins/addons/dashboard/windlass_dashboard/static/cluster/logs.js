// Reads the logs of containers.
//
// Every request asks for timestamps, also if they are not shown. They order the lines of several containers, and tell
// where to resume after a restart or a lost connection.

import { backoff, sleep } from "../lib/timing.js";
import { request, withQuery } from "./api.js";
import { pathOf, resource } from "./resources.js";
import { stream } from "./streams.js";

const STAMPED_LINE = /^(\d{4}-\d\d-\d\dT[\d:]{8})(?:\.(\d+))?Z (.*)$/s;
export const ESCAPE_SEQUENCE = /\x1b\[[0-?]*[ -/]*[@-~]/g;

const pathOfLog = (pod) => pathOf(resource("pods"), pod.metadata, "log");

/** Return {time, text} for each line. A `time` has nine decimals, so times compare as strings. */
function parseLines(lines, time = "") {
  return lines.map((line) => {
    const [, seconds, decimals = "", text = line] = STAMPED_LINE.exec(line) ?? [];
    if (seconds) time = `${seconds}.${decimals.padEnd(9, "0")}Z`;
    return { time, text: text.replace(ESCAPE_SEQUENCE, "") };
  });
}

export function byTime(a, b) {
  if (a.time > b.time) return 1;
  return a.time < b.time ? -1 : 0;
}

/** Return all the lines that the node has of a container. Throws ApiError. */
export async function fullLog({ pod, container }, previous) {
  const text = await request(pathOfLog(pod), { query: { container, previous, timestamps: true }, accept: "*/*" });
  return text ? parseLines(text.replace(/\n$/, "").split("\n")) : [];
}

/** Return what identifies the current run of a container, or "" if it has not started. */
export function runOf({ pod: { status = {} }, container }, previous = false) {
  const statuses = [status.containerStatuses, status.initContainerStatuses, status.ephemeralContainerStatuses].flat();
  const {
    containerID,
    restartCount,
    state = {},
    lastState = {},
  } = statuses.find((entry) => entry?.name === container) ?? {};
  const hasLog = lastState.terminated || (!previous && (state.running || state.terminated));
  return hasLog ? `${containerID}/${restartCount}/${state.running ? "running" : "exited"}` : "";
}

/**
 * Follows one container through its restarts. The owner keeps `source`, which has `pod` and `container`, up to date.
 */
export class LogReader {
  /** One of waiting, loading, following, ended and failed. */
  state = "waiting";
  error = null;
  #options;
  #stop = new AbortController();
  #last = { time: "", count: 0 };

  /** `onLines` gets each line once, and `onState` is called when `state` changes. */
  constructor(source, { signal, ...options }) {
    this.source = source;
    this.#options = options;
    this.#run(AbortSignal.any([signal, this.#stop.signal]));
  }

  close() {
    this.#stop.abort();
  }

  async #run(signal) {
    const { previous } = this.#options;
    let finishedRun = "";
    for (let failures = 0; !signal.aborted; await sleep(backoff(failures), signal)) {
      const run = runOf(this.source, previous);
      if (!run || run === finishedRun) continue;
      try {
        await this.#read(signal);
        failures = 0;
        // A stream also ends when a server restarts, so a container is read again for as long as its status says
        // running.
        if (previous || !run.endsWith("running")) finishedRun = run;
        this.#setState("ended");
      } catch (error) {
        failures++;
        if (!error.isTransient) finishedRun = run;
        this.#setState("failed", error);
      }
    }
  }

  #read(signal) {
    const { previous, tailLines, onLines } = this.#options;
    const { time, count } = this.#last;
    const sinceTime = time && `${time.slice(0, 19)}Z`; // whole seconds, so some lines arrive again
    const query = {
      container: this.source.container,
      previous,
      follow: !previous,
      timestamps: true,
      tailLines,
      sinceTime,
    };
    let repeated = count; // several lines can have the latest time, and this many of them were already passed on
    const isNew = (line) => {
      if (line.time !== time) return line.time > time;
      repeated--;
      return repeated < 0;
    };
    if (this.state === "waiting") this.#setState("loading");
    return stream(withQuery(pathOfLog(this.source.pod), query), {
      signal,
      onOpen: () => this.#setState("following"),
      onLines: (texts) => {
        const lines = parseLines(texts, this.#last.time).filter(isNew);
        for (const line of lines) this.#note(line);
        onLines(lines);
      },
    });
  }

  /** Remember the latest time, and how many lines have it. */
  #note({ time }) {
    if (time > this.#last.time) this.#last = { time, count: 1 };
    else if (time === this.#last.time) this.#last.count++;
  }

  #setState(state, error = null) {
    this.state = state;
    this.error = error;
    this.#options.onState();
  }
}

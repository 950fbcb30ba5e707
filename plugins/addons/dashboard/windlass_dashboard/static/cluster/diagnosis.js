// The server's diagnosis, which `windlass why` also prints: the cause, the evidence and the fix of each problem.

import { poll } from "./polling.js";

const PATH = "/windlass.dev/diagnosis";
const INTERVAL_MILLISECONDS = 5000;

const keyOf = ({ kind, namespace, name }) => `${kind}/${namespace || ""}/${name}`;

/** Return a problem as a status for `badge`. */
export function problemStatus({ severity, reason, cause }) {
  return { level: severity === "error" ? "bad" : "busy", label: reason, reason: cause };
}

/** The current problems of the cluster, of a `namespace`, or of one object with its `kind` and `name`. */
export class Diagnosis {
  /** Errors come before warnings. */
  #problems = [];
  #byObject = new Map();
  #state;

  constructor(scope, query) {
    const onResponse = ({ problems }) => {
      const rank = ({ severity }) => (severity === "error" ? 0 : 1);
      this.#problems = problems.toSorted((a, b) => rank(a) - rank(b));
      this.#byObject = Map.groupBy(this.#problems, ({ object }) => keyOf(object));
    };
    this.#state = poll(scope, PATH, { query, intervalMilliseconds: INTERVAL_MILLISECONDS, onResponse });
  }

  /** False before the first response and after a failure. An empty `problems` means nothing then. */
  get isLoaded() {
    return this.#state.latest !== null;
  }

  get error() {
    return this.#state.error;
  }

  get problems() {
    return this.isLoaded ? this.#problems : [];
  }

  /** What the server could not check, each with `resource` and `message`. */
  get skipped() {
    return this.#state.latest?.skipped ?? [];
  }

  /** Whether a pod is on a node that only simulates containers. */
  get isSimulated() {
    return Boolean(this.#state.latest?.simulated);
  }

  /** Return the status of an object's most urgent problem, if it has one. */
  statusOf({ kind, metadata }) {
    if (!this.isLoaded) return undefined;
    const problem = this.#byObject.get(keyOf({ kind, ...metadata }))?.[0];
    return problem && problemStatus(problem);
  }
}

// Requested and used CPU and memory.

import { quantity, sum } from "../lib/units.js";
import { poll } from "./polling.js";
import { isFinished } from "./status.js";

const METRICS = "/apis/metrics.k8s.io/v1beta1";
const INTERVAL_MILLISECONDS = 10_000;
const KEPT_SAMPLES = 360;

const pollMetrics = (scope, path, onResponse) =>
  poll(scope, `${METRICS}/${path}`, { intervalMilliseconds: INTERVAL_MILLISECONDS, onResponse });

/** Return a function from a node's name and a measure to its usage, or to undefined if that is unknown. */
export function nodeUsage(scope) {
  let byNode = new Map();
  const state = pollMetrics(scope, "nodes", ({ items }) => {
    byNode = new Map(items.map((node) => [node.metadata.name, node.usage]));
  });
  return (name, measure) => (state.latest && byNode.has(name) ? quantity(byNode.get(name)[measure]) : undefined);
}

/** Return {samples, error} of a pod, from now on. A sample has `time`, `cpu` and `memory`. */
export function podUsage(scope, { namespace, name }) {
  const samples = [];
  const state = pollMetrics(scope, `namespaces/${namespace}/pods/${name}`, ({ timestamp, containers }) => {
    const total = (measure) => sum(containers, ({ usage }) => quantity(usage[measure]));
    const time = Date.parse(timestamp);
    if (time !== samples.at(-1)?.time) samples.push({ time, cpu: total("cpu"), memory: total("memory") });
    if (samples.length > KEPT_SAMPLES) samples.shift();
  });
  return Object.assign(state, { samples });
}

/** Return a pod's effective request as the scheduler counts it, with sidecars, init containers and overhead. */
export function podRequest({ spec }, measure) {
  const requested = (container) => quantity(container.resources?.requests?.[measure]);
  let sidecars = 0;
  let initPeak = 0;
  for (const container of spec.initContainers ?? []) {
    initPeak = Math.max(initPeak, sidecars + requested(container));
    if (container.restartPolicy === "Always") sidecars += requested(container);
  }
  const containers = Math.max(initPeak, sidecars + sum(spec.containers, requested));
  return (requested(spec) || containers) + quantity(spec.overhead?.[measure]);
}

/** Return a Map from a node's name to its unfinished pods. */
export const podsByNode = (pods) =>
  Map.groupBy(
    pods.filter((pod) => !isFinished(pod)),
    (pod) => pod.spec.nodeName,
  );

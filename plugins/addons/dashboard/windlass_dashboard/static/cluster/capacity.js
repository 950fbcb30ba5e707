// What each node offers, and how much of it is taken. A user who may not list nodes gets the Queues' summary of them.

import { MEASURES, quantity, sum } from "../lib/units.js";
import { sliceDevices } from "./devices.js";
import { poll } from "./polling.js";
import { nodeStatus } from "./status.js";
import { nodeUsage, podRequest, podsByNode } from "./usage.js";

const SUMMARY = "/scheduling.windlass.dev/queues";
const SUMMARY_LEVELS = { Ready: "ok", Cordoned: "busy" };

export const isDevice = (name) => !MEASURES.some((measure) => measure.name === name);

const offered = (allocatable = {}) =>
  Object.keys(allocatable).filter((name) => !isDevice(name) || (name.includes("/") && quantity(allocatable[name]) > 0));

/**
 * Return a function that returns the nodes like a collection. Each has `name`, `level`, `label` and `amounts`: by
 * resource, the `total`, and where they are known `requested` and `used`.
 */
export function watchCapacity(scope) {
  const nodes = scope.watch("nodes");
  let usage;
  let summary;
  return () => {
    if (nodes.isLoaded) {
      usage ??= nodeUsage(scope);
      return { isLoaded: true, items: detailed(scope, nodes.items, usage) };
    }
    if (nodes.error?.code !== 403) return nodes;
    summary ??= poll(scope, SUMMARY, { query: { namespace: scope.namespace }, intervalMilliseconds: 10_000 });
    const error = summary.error?.code === 404 ? nodes.error : summary.error;
    return {
      isSummary: true,
      isLoaded: Boolean(summary.latest),
      error,
      items: summary.latest?.nodes.map(summarized) ?? [],
    };
  };
}

function detailed(scope, nodes, usage) {
  const pods = scope.watch("pods");
  const byNode = podsByNode(pods.items);
  const slices = Map.groupBy(scope.watch("resourceslices.resource.k8s.io").items, ({ spec }) => spec.nodeName);
  return nodes.map((node) => {
    const { name } = node.metadata;
    const amounts = slices.has(name) ? claimedAmounts(scope, slices.get(name)) : {};
    for (const resource of offered(node.status?.allocatable)) {
      amounts[resource] = {
        total: quantity(node.status.allocatable[resource]),
        requested: pods.isLoaded ? sum(byNode.get(name) ?? [], (pod) => requestOrShare(pod, resource)) : undefined,
        used: isDevice(resource) ? undefined : usage(name, resource),
      };
    }
    return { name, ...nodeStatus(node), amounts };
  });
}

function requestOrShare(pod, resource) {
  const [, shared, thousandths] =
    /^(.+\/.+)=(\d{1,3})$/.exec(pod.metadata.annotations?.["windlass.dev/device-share"]) ?? [];
  return shared === resource ? thousandths / 1000 : podRequest(pod, resource);
}

function claimedAmounts(scope, slices) {
  const claims = scope.watch("resourceclaims.resource.k8s.io");
  const byDriver = Map.groupBy(sliceDevices(slices, claims.items), ({ resource }) => resource);
  const held = (devices) => (claims.isLoaded ? devices.filter(({ holders }) => holders.length > 0).length : undefined);
  return Object.fromEntries(
    [...byDriver].map(([driver, devices]) => [driver, { total: devices.length, requested: held(devices) }]),
  );
}

function summarized({ name, state, allocatable, free }) {
  const amount = (resource) => {
    const total = quantity(allocatable[resource]);
    return [resource, { total, requested: total - quantity(free[resource]) }];
  };
  return {
    name,
    level: SUMMARY_LEVELS[state] ?? "bad",
    label: state,
    amounts: Object.fromEntries(offered(allocatable).map(amount)),
  };
}

/** Return the sums of a resource. Nodes that accept no pods count as `unavailable`. An unknown sum is NaN. */
export function totalOf(nodes, resource) {
  const amountsOf = (some) => some.map(({ amounts }) => amounts[resource]).filter(Boolean);
  const ready = amountsOf(nodes.filter(({ level }) => level === "ok"));
  return {
    total: sum(amountsOf(nodes), ({ total }) => total),
    requested: sum(ready, ({ requested }) => requested),
    free: sum(ready, ({ total, requested }) => Math.max(total - requested, 0)),
    unavailable: sum(amountsOf(nodes.filter(({ level }) => level !== "ok")), ({ total }) => total),
  };
}

/** Return the measured usage of a resource, or undefined if that of a ready node is unknown. */
export function usedOf(nodes, resource) {
  const measured = nodes.filter(({ level }) => level !== "bad").map(({ amounts }) => amounts[resource]?.used);
  return measured.length === 0 || measured.includes(undefined) ? undefined : sum(measured, Number);
}

// The table columns of the kinds that the dashboard knows, and of all others.

import { objectHref } from "../app/router.js";
import { LEVELS, containerStatuses, nodeStatus, phaseStatus, podStatus } from "../cluster/status.js";
import { nodeUsage, podRequest, podsByNode } from "../cluster/usage.js";
import { MEASURES, quantity, sum } from "../lib/units.js";
import { meter } from "./meter.js";
import { age, badge, link } from "./parts.js";

/** `idOf(row)` returns the row's resource. */
export const nameColumn = (idOf) => ({
  title: "Name",
  value: ({ metadata }) => metadata.name,
  cell: (row) => link(objectHref(idOf(row), row.metadata), row.metadata.name),
});

export const NAMESPACE = { title: "Namespace", width: 124, isMinor: true, value: ({ metadata }) => metadata.namespace };

export const ageColumn = (title, timeOf) => ({
  title,
  width: title.length > 3 ? 100 : 72,
  isMinor: true,
  isSearched: false,
  value: timeOf,
  order: (row) => -Date.parse(timeOf(row)),
  cell: (row) => age(timeOf(row)),
});

export const AGE = ageColumn("Age", ({ metadata }) => metadata.creationTimestamp);

export const statusColumn = (statusOf, width = 170) => ({
  title: "Status",
  width,
  value: (row) => statusOf(row).label,
  order: (row) => LEVELS.indexOf(statusOf(row).level),
  cell: (row) => badge(statusOf(row)),
});

export function podColumns({ hasNamespace = false, hasNode = true } = {}) {
  const ready = ({ spec, status }) =>
    `${sum(status?.containerStatuses ?? [], (container) => container.ready)}/${spec.containers.length}`;
  const node = ({ spec }) => spec.nodeName && link(objectHref("nodes", { name: spec.nodeName }), spec.nodeName);
  return [
    nameColumn(() => "pods"),
    hasNamespace && NAMESPACE,
    statusColumn(podStatus),
    { title: "Ready", width: 74, isMinor: true, value: ready },
    {
      title: "Restarts",
      width: 88,
      isMinor: true,
      value: (pod) => sum(containerStatuses(pod), (container) => container.restartCount),
    },
    hasNode && { title: "Node", width: 116, isMinor: true, value: ({ spec }) => spec.nodeName, cell: node },
    { title: "IP", width: 125, isMinor: true, value: ({ status }) => status?.podIP },
    AGE,
  ];
}

/** Return a function that gives a node's {used, requested, total} of a measure, and its number of `pods`. */
export function nodeLoad(scope, pods) {
  const usage = nodeUsage(scope);
  let seen;
  let byNode;
  return ({ metadata: { name }, status }, measure) => {
    // A collection replaces its array after a change, so the pods are grouped once for all nodes.
    if (seen !== pods.items) {
      seen = pods.items;
      byNode = podsByNode(seen);
    }
    const own = pods.isLoaded ? (byNode.get(name) ?? []) : undefined;
    if (!measure) return { pods: own?.length };
    const requested = own && sum(own, (pod) => podRequest(pod, measure));
    return { used: usage(name, measure), requested, total: quantity(status?.allocatable?.[measure]) };
  };
}

export function nodeColumns(scope) {
  const load = nodeLoad(scope, scope.watch("pods"));
  const measured = (measure) => ({
    title: measure.title,
    width: measure.name === "cpu" ? 240 : 320,
    isMinor: true,
    value: () => "",
    order(node) {
      const { used, requested, total } = load(node, measure.name);
      return Math.max(used ?? 0, requested ?? 0) / total || 0;
    },
    cell: (node) => meter(measure, load(node, measure.name)),
  });
  return [
    nameColumn(() => "nodes"),
    statusColumn(nodeStatus, 160),
    ...MEASURES.map(measured),
    { title: "Pods", width: 72, value: (node) => load(node).pods },
    AGE,
  ];
}

/** Return the columns that `kubectl get` shows, for a collection with `asTable`. Empty ones are left out. */
export function serverColumns(collection, { hasNamespace }) {
  const columns = [];
  for (const [index, { name, priority }] of collection.columns.entries()) {
    const value = ({ cells }) => (["<none>", "<unset>"].includes(cells?.[index]) ? "" : (cells?.[index] ?? ""));
    const longest = collection.items.reduce((most, row) => Math.max(most, String(value(row)).length), 0);
    if (priority || longest === 0 || ["Name", "Age", "Created At"].includes(name)) continue;
    const cell = name === "Status" && ((row) => value(row) && badge(phaseStatus(value(row))));
    const width = Math.min((cell ? 66 : 40) + 8 * Math.max(longest, name.length), 240);
    columns.push({ title: name, width, isMinor: columns.length > 0, value, cell });
  }
  return [nameColumn(() => collection.id), hasNamespace && NAMESPACE, ...columns, AGE];
}

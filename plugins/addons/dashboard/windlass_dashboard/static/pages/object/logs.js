// The tab with the merged logs of all pods of a workload, including those that start later.

import { hrefWith } from "../../app/router.js";
import { podsOfWorkload, templateOf } from "../../cluster/relations.js";
import { h } from "../../lib/dom.js";
import { logsPanel } from "../../widgets/logs.js";
import { emptyState, pendingState } from "../../widgets/states.js";

const containerNames = ({ spec }) => [...(spec.initContainers ?? []), ...spec.containers].map(({ name }) => name);

export function workloadLogsTab(scope, current) {
  const { collections, pods } = podsOfWorkload(scope, current);
  const chosen = scope.query.container ?? "";
  const sourcesOf = (pod) => {
    const names = containerNames(pod).filter((name) => !chosen || name === chosen);
    const prefix = (name) => (names.length > 1 ? `${pod.metadata.name}/${name}` : pod.metadata.name);
    return names.map((container) => ({ pod, container, prefix: prefix(container) }));
  };
  return logsPanel(scope, {
    sources: () => pods().flatMap(sourcesOf),
    field: containerField(containerNames(templateOf(current())), chosen),
    name: current().metadata.name,
    placeholder: () => pendingState(...collections) ?? (pods().length === 0 ? emptyState("There are no pods.") : null),
  });
}

function containerField(names, chosen) {
  if (names.length === 1 && !chosen) return null;
  const onchange = ({ target }) => (location.hash = hrefWith({ container: target.value }));
  const option = (name) => h("option", { value: name, selected: name === chosen }, name || "All containers");
  return h("select", { "aria-label": "Container", onchange }, [...new Set(["", ...names, chosen])].map(option));
}

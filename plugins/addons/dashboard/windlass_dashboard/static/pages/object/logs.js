// The tab with the merged logs of all pods of a workload, including those that start later.

import { podsOfWorkload, templateOf } from "../../cluster/relations.js";
import { logsPanel } from "../../widgets/logs.js";
import { emptyState, pendingState } from "../../widgets/states.js";
import { containerField } from "../pod/containers.js";

const containerNames = ({ spec }) => [...(spec.initContainers ?? []), ...spec.containers].map(({ name }) => name);

export function workloadLogsTab(scope, current) {
  const { collections, pods } = podsOfWorkload(scope, current);
  const chosen = scope.query.container ?? "";
  const sourcesOf = (pod) => {
    const names = containerNames(pod).filter((name) => !chosen || name === chosen);
    const prefix = (name) => (names.length > 1 ? `${pod.metadata.name}/${name}` : pod.metadata.name);
    return names.map((container) => ({ pod, container, prefix: prefix(container) }));
  };
  const declared = containerNames(templateOf(current()));
  return logsPanel(scope, {
    sources: () => pods().flatMap(sourcesOf),
    field: declared.length > 1 || chosen ? containerField([...new Set(["", ...declared, chosen])], chosen) : null,
    name: current().metadata.name,
    placeholder: () => pendingState(...collections) ?? (pods().length === 0 ? emptyState("There are no pods.") : null),
  });
}

// The tab with the merged logs of all pods of a workload, including those that start later, and the kept logs.

import { podsOfWorkload, templateOf } from "../../cluster/relations.js";
import { deletedPods, keptLogs, keptLogsNote } from "../../widgets/kept_logs.js";
import { logsPanel } from "../../widgets/logs.js";
import { card } from "../../widgets/parts.js";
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
  const deleted = deletedPods(scope, current());
  const kept = keptLogs(scope, chosen);
  const withoutPods = () => {
    if (pods().length > 0) return null;
    const [last] = deleted.records();
    if (last) return card(`Log of ${last.name}`, kept(last));
    return deleted.state() ?? emptyState("There are no pods.");
  };
  const liveLogs = () =>
    logsPanel(scope, {
      sources: () => pods().flatMap(sourcesOf),
      field: declared.length > 1 || chosen ? containerField([...new Set(["", ...declared, chosen])], chosen) : null,
      name: current().metadata.name,
      placeholder: () => (pods().length === 0 ? emptyState("There are no pods.") : null),
    });
  return [
    scope.live(() => keptLogsNote(deleted.records())),
    scope.once(() => pendingState(...collections) ?? withoutPods(), liveLogs),
  ];
}

// All workloads in one table, those with problems first.

import { Diagnosis } from "../cluster/diagnosis.js";
import { WORKLOADS, imagesOf, workloadKey } from "../cluster/relations.js";
import { replicasOf, workloadStatus } from "../cluster/status.js";
import { AGE, NAMESPACE, nameColumn, statusColumn } from "../widgets/columns.js";
import { heading, muted } from "../widgets/parts.js";
import { table } from "../widgets/table.js";

export function workloadsPage(scope) {
  const { namespace } = scope;
  const sources = WORKLOADS.map((id) => scope.watch(id, { namespace }));
  const diagnosis = new Diagnosis(scope, { namespace });
  const statusOf = (workload) => diagnosis.statusOf(workload) ?? workloadStatus(workload);
  const rows = () =>
    sources.flatMap(({ id, items }) => items.map((workload) => ({ ...workload, id, shown: statusOf(workload) })));
  const ready = (workload) => {
    const replicas = replicasOf(workload);
    return workload.kind === "CronJob" ? "" : `${replicas.ready}/${replicas.desired}`;
  };
  const details = ({ shown, spec }) => shown.reason || spec.schedule || imagesOf(spec.template);
  const columns = [
    nameColumn(({ id }) => id),
    { title: "Kind", width: 115, isMinor: true, value: ({ kind }) => kind },
    !namespace && NAMESPACE,
    statusColumn(({ shown }) => shown, 190),
    { title: "Ready", width: 80, isMinor: true, value: ready },
    {
      title: "Details",
      isMinor: true,
      value: details,
      cell: (row) => (row.shown.reason ? details(row) : muted(details(row))),
    },
    AGE,
  ];
  const empty = `No workloads${namespace ? ` in the namespace ${namespace}` : ""}. Create one on the page Submit.`;
  return [
    heading("Workloads"),
    table(scope, { isPage: true, sources, rows, columns, key: workloadKey, sort: "Status", empty }),
  ];
}

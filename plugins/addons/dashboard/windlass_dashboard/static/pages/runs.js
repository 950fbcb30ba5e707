// The runs of `windlass run`, newest first.

import { href } from "../app/router.js";
import { controllerOf } from "../cluster/relations.js";
import { RUN_LABEL, commandOf, endOf, fetchedFiles, hasUnfetchedFiles, isRun, runStatus } from "../cluster/runs.js";
import { h } from "../lib/dom.js";
import { AGE, NAMESPACE, statusColumn } from "../widgets/columns.js";
import { heading, link, muted, prose } from "../widgets/parts.js";
import { table } from "../widgets/table.js";

export function runsPage(scope) {
  const { namespace } = scope;
  const jobs = scope.watch("jobs.batch", { namespace, labelSelector: RUN_LABEL });
  const pods = scope.watch("pods", { namespace, labelSelector: RUN_LABEL });
  const rows = () => {
    const byJob = Map.groupBy(pods.items, (pod) => controllerOf(pod)?.uid);
    return jobs.items.filter(isRun).map((job) => ({ ...job, shown: runStatus(job, byJob.get(job.metadata.uid)) }));
  };
  const runLink = ({ metadata }) => link(href(["runs", metadata.namespace, metadata.name]), metadata.name);
  const columns = [
    { title: "Name", width: 160, value: ({ metadata }) => metadata.name, cell: runLink },
    !namespace && { ...NAMESPACE, width: 104 },
    statusColumn(({ shown }) => shown, 124),
    {
      title: "Command",
      isMinor: true,
      value: commandOf,
      cell: (job) => h("span", { class: "command" }, commandOf(job)),
    },
    {
      title: "Details",
      width: 200,
      isMinor: true,
      value: ({ shown }) => shown.reason,
      cell: ({ shown }) => muted(shown.reason),
    },
    { title: "Files", width: 112, isMinor: true, value: filesText },
    AGE,
  ];
  const empty = prose(
    `No runs${namespace ? ` in the namespace ${namespace}` : ""}. Start one with \`windlass run train.py\`.`,
  );
  return [heading("Runs"), table(scope, { isPage: true, sources: [jobs], rows, columns, sort: "Age", empty })];
}

function filesText(job) {
  if (!endOf(job)) return "";
  if (hasUnfetchedFiles(job)) return "Not fetched";
  const count = fetchedFiles(job)?.count;
  return count ? `${count.toLocaleString("en")} fetched` : "None";
}

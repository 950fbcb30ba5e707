// A workload: its rollout, topology and pods.

import { href } from "../../app/router.js";
import { imagesOf, isOwnedBy, podsOfWorkload, selectorText } from "../../cluster/relations.js";
import { commandOf, isRun } from "../../cluster/runs.js";
import { replicasOf, workloadStatus } from "../../cluster/status.js";
import { h } from "../../lib/dom.js";
import { AGE, nameColumn, podColumns, statusColumn } from "../../widgets/columns.js";
import { shareBar } from "../../widgets/meter.js";
import { age, card, facts, link } from "../../widgets/parts.js";
import { pendingState } from "../../widgets/states.js";
import { table } from "../../widgets/table.js";
import { topology } from "../../widgets/topology.js";
import { detailsCard, historyCards } from "./generic.js";
import { workloadLogsTab } from "./logs.js";
import { revisionsTab } from "./revisions.js";

const LOGS = { id: "logs", title: "Logs", build: workloadLogsTab };
const REVISIONS = { id: "revisions", title: "Revisions", build: revisionsTab };

export const WORKLOAD_VIEW = { status: workloadStatus, overview: workloadOverview, tabs: [LOGS] };
export const REVISED_WORKLOAD_VIEW = { ...WORKLOAD_VIEW, tabs: [LOGS, REVISIONS] };
export const CRON_JOB_VIEW = { ...WORKLOAD_VIEW, overview: cronJobOverview };

function workloadOverview(scope, current) {
  const { collections, pods } = podsOfWorkload(scope, current);
  const empty = "There are no pods.";
  const podTable = table(scope, { sources: collections, rows: pods, columns: podColumns(), sort: "Status", empty });
  return [
    scope.live(() => [
      h("div", { class: "columns" }, rolloutCard(current()), detailsCard(current(), workloadFacts(current()))),
      card("Topology", pendingState(...collections) ?? topology(scope, current().metadata.namespace, pods())),
    ]),
    card("Pods", podTable),
    scope.live(() => historyCards(scope, current())),
  ];
}

function workloadFacts(workload) {
  const {
    metadata: { namespace, name },
    spec,
  } = workload;
  return [
    ["Run", isRun(workload) && link(href(["runs", namespace, name]), commandOf(workload) || name)],
    ["Images", imagesOf(spec.template)],
    ["Selector", selectorText(spec.selector)],
  ];
}

function rolloutCard(workload) {
  const { kind, spec, status = {} } = workload;
  const { desired, updated, ready, current } = replicasOf(workload);
  if (kind === "Job") {
    const shares = [
      { level: "ok", label: "succeeded", count: ready },
      { level: "busy", label: "active", count: current },
    ];
    return card(
      "Progress",
      shareBar(shares, desired),
      facts([
        ["Completions", `${ready} of ${desired}`],
        ["Failed pods", status.failed ?? 0],
        ["Backoff limit", spec.backoffLimit],
      ]),
    );
  }
  const shares = [
    { level: "ok", label: "ready", count: ready },
    { level: "busy", label: "not ready", count: current - ready },
    { level: "idle", label: "not created", count: desired - current },
  ];
  return card(
    "Rollout",
    shareBar(shares, Math.max(desired, current)),
    facts([
      ["Ready", `${ready} of ${desired}`],
      ["Up to date", `${updated} of ${desired}`],
      ["Old pods", current > updated && current - updated],
      ["Strategy", (spec.strategy ?? spec.updateStrategy)?.type],
    ]),
  );
}

function cronJobOverview(scope, current) {
  const jobs = scope.watch("jobs.batch", { namespace: current().metadata.namespace });
  const rows = () => jobs.items.filter((job) => isOwnedBy(job, current()));
  const columns = [nameColumn(() => jobs.id), statusColumn(workloadStatus), AGE];
  const own = ({ spec, status = {} }) => [
    ["Schedule", [spec.schedule, spec.timeZone].filter(Boolean).join(" ")],
    ["Last run", status.lastScheduleTime && [age(status.lastScheduleTime), " ago"]],
    ["Last success", status.lastSuccessfulTime && [age(status.lastSuccessfulTime), " ago"]],
    ["Images", imagesOf(spec.jobTemplate.spec.template)],
  ];
  return [
    scope.live(() => detailsCard(current(), own(current()))),
    card("Jobs", table(scope, { sources: [jobs], rows, columns, sort: "Age", empty: "No job has run yet." })),
    scope.live(() => historyCards(scope, current())),
  ];
}

// The first page: the cluster's health and capacity, what is wrong and why, usage over time, and recent warnings.

import { href } from "../app/router.js";
import { watchCapacity } from "../cluster/capacity.js";
import { Diagnosis } from "../cluster/diagnosis.js";
import { HISTORY, hasHistory } from "../cluster/history.js";
import { poll } from "../cluster/polling.js";
import { WORKLOADS, workloadKey } from "../cluster/relations.js";
import { RUN_LABEL, isRun, runStatus } from "../cluster/runs.js";
import { LEVELS, isFinished, podStatus, workloadStatus } from "../cluster/status.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/units.js";
import { capacityTiles, nodeList } from "../widgets/capacity.js";
import { eventList } from "../widgets/events.js";
import { shareBar } from "../widgets/meter.js";
import { badge, card, heading, link, muted, note } from "../widgets/parts.js";
import { diagnosisSummary } from "../widgets/problems.js";
import { emptyState, errorState, gapsNote, loadingState, pendingState } from "../widgets/states.js";
import { usagePlots } from "../widgets/timeline.js";

const MAX_WARNINGS = 8;
const LABELS = { bad: "failing", busy: "not ready", ok: "ready", idle: "inactive" };
const NODE_LABELS = { ...LABELS, busy: "cordoned" };
const RUN_LABELS = { bad: "failed", busy: "waiting", ok: "running", idle: "ended" };
const LAST_DAY = { sinceSeconds: 86_400, steps: 48 };

export function overviewPage(scope) {
  const { namespace } = scope;
  const diagnosis = new Diagnosis(scope, { namespace });
  const capacity = watchCapacity(scope);
  const pods = scope.watch("pods", { namespace });
  const jobs = scope.watch("jobs.batch", { namespace });
  const workloads = WORKLOADS.map((id) => scope.watch(id, { namespace }));
  const warnings = scope.watch("events", { namespace, fieldSelector: "type=Warning" });
  const usage =
    hasHistory() &&
    poll(scope, `${HISTORY}/usage`, { query: { namespace, ...LAST_DAY }, intervalMilliseconds: 120_000 });
  const workloadLevel = (workload) => diagnosis.statusOf(workload) ?? workloadStatus(workload);
  // A failed experiment counts once, as a run.
  const podLevel = (pod) =>
    isFinished(pod) && pod.metadata.labels?.[RUN_LABEL]
      ? { level: "idle" }
      : (diagnosis.statusOf(pod) ?? podStatus(pod));
  return scope.live(() => {
    const nodes = capacity();
    const runs = jobs.items.filter(isRun);
    const runKeys = new Set(runs.map(workloadKey));
    const isOfRun = ({ object }) => runKeys.has(workloadKey({ kind: object.kind, metadata: object }));
    const others = workloads.flatMap(({ items }) => items).filter((workload) => !isRun(workload));
    return [
      heading(
        "Overview",
        health(
          nodes,
          diagnosis.problems.filter((problem) => !isOfRun(problem)),
        ),
      ),
      nodes.error?.code !== 403 &&
        h(
          "div",
          { key: "capacity", class: "tiles" },
          tile("Nodes", nodes.isSummary ? ["x", "queues"] : ["r", "nodes"], [nodes], nodes.items, NODE_LABELS),
          nodes.isLoaded && capacityTiles(nodes.items),
        ),
      h(
        "div",
        { key: "work", class: "tiles" },
        runs.length > 0 &&
          tile(
            "Runs",
            ["runs"],
            [jobs],
            runs.map((job) => runStatus(job)),
            RUN_LABELS,
          ),
        tile("Workloads", ["workloads"], workloads, others.map(workloadLevel)),
        tile("Pods", ["r", "pods"], [pods], pods.items.map(podLevel)),
      ),
      h("div", { key: "problems", class: "live" }, diagnosisSummary(diagnosis, namespace, isOfRun)),
      usage && usageCard(usage),
      !nodes.isSummary && card("Node capacity", pendingState(nodes) ?? nodeList(nodes.items)),
      warnings.error?.code !== 403 && card("Recent warnings", pendingState(warnings) ?? warningList(warnings.items)),
      gapsNote([pods, ...workloads]),
    ];
  });
}

function health({ items }, problems) {
  const failing = items.filter(({ level }) => level === "bad").length;
  const ofNodes =
    failing > 0
      ? { level: "bad", label: `${count(failing, "node")} failing` }
      : { level: "ok", label: "Nodes healthy" };
  const level = problems.some(({ severity }) => severity === "error") ? "bad" : "busy";
  return [
    items.length > 0 && badge(ofNodes),
    problems.length > 0 && badge({ level, label: count(problems.length, "problem") }),
  ];
}

function tile(title, segments, sources, assessed, labels = LABELS) {
  if (sources.every(({ error }) => error?.code === 403)) return null;
  const byLevel = Map.groupBy(assessed, ({ level }) => level);
  const shares = LEVELS.map((level) => ({ level, label: labels[level], count: byLevel.get(level)?.length }));
  const isKnown = sources.some(({ isLoaded }) => isLoaded);
  return h(
    "a",
    { key: title, class: "card tile", href: href(segments, { sort: "Status" }) },
    h("h2", title),
    h("strong", isKnown ? assessed.length.toLocaleString("en") : "–"),
    isKnown ? shareBar(shares, assessed.length) : muted(sources[0].error ? "Unavailable" : "Loading…"),
  );
}

function usageCard({ latest, error }) {
  const title = "Usage in the last day";
  if (error) return ![403, 404].includes(error.code) && card(title, errorState(error));
  if (!latest) return card(title, loadingState());
  return card(
    title,
    usagePlots(latest),
    latest.incompleteBefore && note("Older records were removed for space, and are not counted."),
  );
}

function warningList(events) {
  if (events.length === 0) return emptyState("No recent warnings.");
  return [
    eventList(events, { limit: MAX_WARNINGS, hasSubject: true, isFolded: true }),
    events.length > 1 && note(link(href(["r", "events"], { q: "warning" }), `All ${count(events.length, "warning")}`)),
  ];
}

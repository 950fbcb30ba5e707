// A run: its command, state, files and log.

import { objectHref } from "../../app/router.js";
import { podsOfWorkload } from "../../cluster/relations.js";
import {
  RUN_CONTAINER,
  commandOf,
  endOf,
  expiryOf,
  fetchedFiles,
  hasUnfetchedFiles,
  isArray,
  runStatus,
  runsCommand,
  sizeOf,
} from "../../cluster/runs.js";
import { h } from "../../lib/dom.js";
import { count } from "../../lib/units.js";
import { deletedPods, keptLogLink, keptLogs } from "../../widgets/kept_logs.js";
import { logsPanel } from "../../widgets/logs.js";
import { age, callout, card, chips, facts, link, note, pairs } from "../../widgets/parts.js";
import { briefFindings } from "../../widgets/problems.js";
import { emptyState, pendingState } from "../../widgets/states.js";

export const RUN_VIEW = {
  status: runStatus,
  findings: briefFindings,
  overview: runOverview,
  home: { title: "Runs", segments: ["runs"] },
};

function runOverview(scope, current) {
  const { collections, pods } = podsOfWorkload(scope, current);
  const deleted = deletedPods(scope, current());
  const source = (pod) => ({ pod, container: RUN_CONTAINER, prefix: sizeOf(current()) > 1 ? pod.metadata.name : "" });
  const archived = keptLogs(scope, RUN_CONTAINER);
  const withoutPods = () => {
    if (pods().length > 0) return null;
    const [last] = deleted.records();
    if (last) return card(`Log of ${last.name}`, archived(last));
    return card(
      "Log",
      deleted.state() ?? emptyState(endOf(current()) ? "No log was kept." : "The run has not started."),
    );
  };
  const liveLog = () =>
    logsPanel(scope, { sources: () => pods().map(source), name: current().metadata.name, placeholder: () => null });
  return [
    scope.live(() =>
      h("div", { class: "columns" }, runCard(current(), pods(), deleted.records()), filesCard(current())),
    ),
    scope.once(() => pendingState(...collections) ?? withoutPods(), liveLog),
  ];
}

function runCard(job, pods, deleted) {
  const { metadata, spec } = job;
  const { label, reason } = runStatus(job, pods);
  return card(
    "Run",
    facts([
      ["Command", h("span", { class: "command" }, commandOf(job))],
      ["State", reason ? `${label}: ${reason}` : label],
      ["Submitted", [age(metadata.creationTimestamp), " ago", endOf(job) && [", ended ", age(endOf(job)), " ago"]]],
      [isArray(job) ? "Trials" : "Ranks", sizeOf(job) > 1 && sizeOf(job)],
      ["Resources", chips(pairs(resourcesOf(spec.template)))],
      ["Queue", metadata.labels?.["windlass.dev/queue"]],
      ["Job", link(objectHref("jobs.batch", metadata), "Pods and events")],
      ["Earlier logs", deleted.slice(pods.length > 0 ? 0 : 1).map(keptLogLink)],
    ]),
  );
}

function resourcesOf({ metadata, spec }) {
  const { limits, requests } = spec.containers[0].resources ?? {};
  const [shared, thousandths] = metadata?.annotations?.["windlass.dev/device-share"]?.split("=") ?? [];
  return { ...limits, ...requests, ...(shared && { [shared]: thousandths / 1000 }) };
}

function filesCard(job) {
  const expiry = expiryOf(job)?.toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" });
  return card(
    "Files",
    filesContent(job),
    expiry && note(`The run and its files on the cluster are deleted on ${expiry}.`),
  );
}

function filesContent(job) {
  const command = h("p", h("code", runsCommand("fetch", job)));
  if (hasUnfetchedFiles(job)) {
    if (!endOf(job)) return [h("p", "To copy what it has written so far:"), command];
    return [callout("busy", h("strong", "Not fetched. "), "Copy its results with this command:"), command];
  }
  const fetched = fetchedFiles(job);
  if (!fetched?.count) return h("p", fetched ? "It changed no files." : "It keeps no files.");
  const omitted = fetched.count - fetched.names.length;
  return [
    h("p", `Fetched ${count(fetched.count, "file")}:`),
    h("p", { class: "files" }, chips(fetched.names), omitted > 0 && `and ${omitted} more`),
  ];
}

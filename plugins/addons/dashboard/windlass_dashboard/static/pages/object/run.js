// A run: its command, state, files and log.

import { href, objectHref } from "../../app/router.js";
import { request } from "../../cluster/api.js";
import { HISTORY, hasHistory } from "../../cluster/history.js";
import { poll } from "../../cluster/polling.js";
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
import { logsPanel } from "../../widgets/logs.js";
import { age, callout, card, chips, facts, link, note, pairs } from "../../widgets/parts.js";
import { briefFindings } from "../../widgets/problems.js";
import { emptyState, errorState, loadingState, pendingState } from "../../widgets/states.js";

const MAX_DELETED_PODS = 10;
const TAIL_LINES = 5000;
const ESCAPE_SEQUENCE = /\x1b\[[0-?]*[ -/]*[@-~]/g;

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
  const archived = archivedLogs(scope);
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
  const logLink = ({ namespace, name, uid }) => [
    link(href(["x", "history"], { log: `${namespace}/${name}/${uid}` }), name),
    " ",
  ];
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
      ["Earlier logs", deleted.slice(pods.length > 0 ? 0 : 1).map(logLink)],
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

/** Return the history's `records()` of a run's deleted pods, newest first. Cancelling and evicting delete pods. */
function deletedPods(scope, { metadata: { namespace, uid } }) {
  if (!hasHistory()) return { records: () => [], state: () => null };
  const query = {
    namespace,
    labelSelector: `batch.kubernetes.io/controller-uid=${uid}`,
    deleted: true,
    limit: MAX_DELETED_PODS,
  };
  const found = poll(scope, `${HISTORY}/pods`, { query, intervalMilliseconds: 15_000 });
  return {
    records: () => found.latest?.items.filter(({ started }) => started) ?? [],
    state() {
      if (found.error) return errorState(found.error);
      return found.latest ? null : loadingState();
    },
  };
}

/** Return a function from a record to its log, which is loaded once. */
function archivedLogs(scope) {
  const logs = new Map();
  const load = ({ namespace, name, uid }) => {
    const log = {};
    const query = { namespace, name, container: RUN_CONTAINER, tailLines: TAIL_LINES };
    const onHeaders = (headers) => (log.missing = JSON.parse(headers.get("Windlass-Missing") ?? "[]"));
    request(`${HISTORY}/pods/${encodeURIComponent(uid)}/log`, { query, accept: "*/*", signal: scope.signal, onHeaders })
      .then(
        (text) => (log.text = text.replace(ESCAPE_SEQUENCE, "")),
        (error) => (log.error = error),
      )
      .then(scope.refresh);
    return log;
  };
  return (record) => {
    if (!logs.has(record.uid)) logs.set(record.uid, load(record));
    const { text, error, missing } = logs.get(record.uid);
    if (error) return errorState(error);
    if (text === undefined) return loadingState();
    return [
      missing.map((part) => note(`Missing: ${part}`)),
      text ? h("pre", { class: "code evidence" }, text) : emptyState("The log is empty."),
    ];
  };
}

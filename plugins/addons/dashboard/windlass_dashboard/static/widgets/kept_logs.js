// The logs that the history has kept of deleted pods.

import { href } from "../app/router.js";
import { request } from "../cluster/api.js";
import { HISTORY, hasHistory } from "../cluster/history.js";
import { ESCAPE_SEQUENCE } from "../cluster/logs.js";
import { poll } from "../cluster/polling.js";
import { h } from "../lib/dom.js";
import { link, note } from "./parts.js";
import { emptyState, errorState, loadingState } from "./states.js";

const MAX_DELETED_PODS = 10;
const TAIL_LINES = 5000;

export const keptLogLink = ({ namespace, name, uid }) => [
  link(href(["x", "history"], { log: `${namespace}/${name}/${uid}` }), name),
  " ",
];

/** A Job's UID excludes the pods of an earlier Job of its name. One with `manualSelector` does not label its pods. */
function selection({ kind, metadata: { name, uid }, spec }) {
  if (kind === "Job" && spec && !spec.manualSelector) {
    return { labelSelector: `batch.kubernetes.io/controller-uid=${uid}` };
  }
  return kind === "Pod" ? { name } : { workload: `${kind}/${name}` };
}

/** Return the `records()` of an object's deleted pods, newest first, and the `state()` to show until they are known. */
export function deletedPods(scope, object) {
  if (!hasHistory()) return { records: () => [], state: () => null };
  const query = { namespace: object.metadata.namespace, ...selection(object), deleted: true, limit: MAX_DELETED_PODS };
  const found = poll(scope, `${HISTORY}/pods`, { query, intervalMilliseconds: 15_000 });
  return {
    records: () => found.latest?.items.filter(({ started }) => started) ?? [],
    state() {
      if (found.error) return errorState(found.error);
      return found.latest ? null : loadingState();
    },
  };
}

/** Return a line with a link to the log of each record, if there are any. */
export const keptLogsNote = (records) =>
  records.length > 0 && note("Kept logs of deleted pods: ", records.map(keptLogLink));

/** Return a function from a record to a container's log, which is loaded once. `container` may be absent. */
export function keptLogs(scope, container) {
  const logs = new Map();
  const load = ({ namespace, name, uid }) => {
    const log = {};
    const query = { namespace, name, container, tailLines: TAIL_LINES };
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

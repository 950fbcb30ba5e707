// What an apply or a rollback would do or has done: a summary, and a result for each object.

import { href, referenceHref } from "../app/router.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/units.js";
import { objectDiff } from "./code.js";
import { badge, callout, card, checkbox, link, muted, note, prose, rejectionCallout } from "./parts.js";

/** In the order in which results are shown. */
const ACTIONS = {
  failed: { level: "bad", planned: "Rejected", done: "Failed" },
  pruned: { level: "bad", planned: "Delete", done: "Deleted" },
  kept: { level: "busy", planned: "Keep", done: "Kept" },
  replaced: { level: "busy", planned: "Replace", done: "Replaced" },
  configured: { level: "busy", planned: "Change", done: "Changed" },
  created: { level: "ok", planned: "Create", done: "Created" },
  ran: { level: "ok", planned: "Run", done: "Ran" },
  undone: { level: "idle", planned: "Undo", done: "Undone" },
  skipped: { level: "idle", planned: "Skipped", done: "Skipped" },
  unchanged: { level: "idle", planned: "Unchanged", done: "Unchanged" },
  absent: { level: "idle", planned: "Absent", done: "Absent" },
};
const MAX_PROGRESS_LINES = 5;
const NOT_STORED = ["skipped", "undone", "absent"];
const JOB_LABELS = ["controller-uid", "job-name"].flatMap((name) => [name, `batch.kubernetes.io/${name}`]);
const WRITES = ["created", "configured", "replaced"];

/** Return the fields for the parameters `wait` and `rollbackOnFailure`, which they set in `options`. */
export const waitingFields = (options) => [
  checkbox("Wait until ready", options.wait, (isOn) => (options.wait = isOn)),
  checkbox("Wait, and roll back on failure", options.rollbackOnFailure, (isOn) => (options.rollbackOnFailure = isOn)),
];

/** Return the parameters for the fields of `waitingFields`. */
export const waitingQuery = ({ wait, rollbackOnFailure }) => ({ wait: wait || rollbackOnFailure, rollbackOnFailure });

const releasesLink = (namespace) => link(href(["releases"], { namespace }), "Releases");

/** Return what to show while the request of a release is open. `lines` is the progress that the server has reported. */
export function progress(lines, namespace) {
  return h(
    "div",
    { class: "state loading", role: "status" },
    h("strong", "In progress…"),
    lines.slice(-MAX_PROGRESS_LINES).map((line) => h("p", prose(line))),
    h("p", "If you leave, the release goes on. See ", releasesLink(namespace), "."),
  );
}

/** Return why a whole request failed. Without a response, the outcome of a write is unknown. */
export function requestFailure(error, { isDryRun, namespace }) {
  const isUnknown = !isDryRun && (error.code === 0 || error.code >= 500);
  return [
    rejectionCallout({ message: error.message, hint: error.status?.hint }),
    isUnknown &&
      callout("busy", "The release may still go on. Check ", releasesLink(namespace), " before you repeat it."),
  ];
}

/** The server adds such a result for a failure that is no object's. */
const isOfRelease = ({ error }) => error?.reason === "ReleaseFailed";

/** `success` is the sentence for a response in which nothing failed. */
export function summary({ message, release, results }, { isDryRun, namespace, success }) {
  const failures = results.filter(({ error }) => error).length;
  const ofRelease = release && [` This is ${release} in `, releasesLink(namespace), "."];
  if (failures === 0) return callout(isDryRun ? "idle" : "ok", h("span", success), ofRelease);
  if (results.some(isOfRelease)) {
    const sentence = h("span", { class: "hint" }, prose(`${message[0].toUpperCase()}${message.slice(1)}`));
    return callout("bad", sentence, ofRelease);
  }
  const failed = `${failures} of ${count(results.length, "object")}`;
  if (isDryRun) return callout("bad", `${failed} would be rejected. Nothing was changed.`);
  const hasChanges = release || results.some(({ action }) => [...WRITES, "pruned"].includes(action));
  return callout("bad", `${failed} failed.`, !hasChanges && " Nothing was changed.", ofRelease);
}

/** `hasDiffs` needs the results of `previewManifests`. */
export function resultCards(results, { isDryRun, hasDiffs = false }) {
  const rank = ({ action }) => Object.keys(ACTIONS).indexOf(action);
  const sorted = results.filter((result) => !isOfRelease(result)).sort((a, b) => rank(a) - rank(b));
  return sorted.map((result) => resultCard(result, { isDryRun, hasDiffs }));
}

function resultCard(result, { isDryRun, hasDiffs }) {
  const { kind, namespace, name, action, line, error, hint, warnings = [] } = result;
  const { level, planned, done } = ACTIONS[action] ?? { level: "idle", planned: action, done: action };
  const mayBeAbsent = error || [...NOT_STORED, ...(isDryRun ? ["created", "ran"] : ["pruned"])].includes(action);
  return card(
    null,
    h(
      "div",
      { class: "toolbar result" },
      badge({ level, label: isDryRun ? planned : done }),
      h(
        "span",
        muted(`${kind} `),
        link(!mayBeAbsent && referenceHref(result), namespace ? `${namespace}/${name}` : name),
      ),
    ),
    error ? rejectionCallout({ message: error.message, line, hint }) : hint && note(prose(hint)),
    warnings.map((warning) => callout("busy", prose(warning))),
    hasDiffs && [...WRITES, "ran"].includes(action) && diff(result),
  );
}

function diff({ action, object, stored }) {
  if (!object) return note("There is no diff, because the object depends on another one that does not exist yet.");
  if (action === "configured" && !stored) return note("There is no diff, because the current object cannot be read.");
  return objectDiff(stored && withoutGenerated(stored), withoutGenerated(object));
}

/** Leave out the selector and the labels that each new Job gets from the server. */
function withoutGenerated(object) {
  if (object.apiVersion !== "batch/v1" || object.kind !== "Job" || object.spec.manualSelector) return object;
  const job = structuredClone(object);
  delete job.spec.selector;
  for (const labels of [job.metadata.labels, job.spec.template.metadata?.labels]) {
    for (const label of JOB_LABELS) delete labels?.[label];
  }
  return job;
}

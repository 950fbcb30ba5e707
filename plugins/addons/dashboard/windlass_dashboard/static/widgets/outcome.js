// What an apply or a rollback would do or has done: a summary, and a result for each object.

import { href, referenceHref } from "../app/router.js";
import { RELEASES } from "../cluster/manifests.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/units.js";
import { objectDiff } from "./code.js";
import { badge, callout, card, checkbox, link, muted, note, prose, rejectionCallout } from "./parts.js";

/** In the order in which results are shown. */
const ACTIONS = {
  failed: { level: "bad", planned: "Rejected", done: "Failed" },
  pruned: { level: "bad", planned: "Delete", done: "Deleted" },
  deleted: { level: "bad", planned: "Delete", done: "Deleted" },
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
const WRITES = ["created", "configured", "replaced"];

/** Return the fields for the parameters `wait` and `rollbackOnFailure`, which they set in `options`. */
export const waitingFields = (options) => [
  checkbox("Wait until ready", options.wait, (isOn) => (options.wait = isOn)),
  checkbox("Wait, and roll back on failure", options.rollbackOnFailure, (isOn) => (options.rollbackOnFailure = isOn)),
];

/** Return the parameters for the fields of `waitingFields`. */
export const waitingQuery = ({ wait, rollbackOnFailure }) => ({ wait: wait || rollbackOnFailure, rollbackOnFailure });

const releasesLink = (namespace) => link(href(["releases"], { namespace }), "Releases");

/** Return what to show while the request of a release is open. */
export function progress(scope, namespace) {
  const isActive = ({ status }) => ["Running", "Undoing", "Waiting"].includes(status?.phase);
  const line = ({ metadata, status }) => h("p", `${metadata.name}: `, prose(status.message || status.phase));
  return h(
    "div",
    { class: "state loading", role: "status" },
    h("strong", "In progress…"),
    scope.watch(RELEASES, { namespace }).items.filter(isActive).map(line),
    h(
      "p",
      "Hook Jobs and waiting can take minutes. If you leave, the release goes on: see ",
      releasesLink(namespace),
      ".",
    ),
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

/** `success` is the sentence for a response in which nothing failed. */
export function summary({ status, message = "", release, results }, { isDryRun, namespace, success }) {
  const failures = results.filter(({ error }) => error).length;
  const ofRelease = release && [" See ", releasesLink(namespace), "."];
  const sentence = message && `${message[0].toUpperCase()}${message.slice(1).replace(/\.$/, "")}.`;
  if (status === "Success") {
    return callout(isDryRun ? "idle" : "ok", success, release && [" ", prose(sentence)], ofRelease);
  }
  if (release || failures === 0) return callout("bad", prose(sentence), ofRelease);
  const failed = `${failures} of ${count(results.length, "object")}`;
  if (isDryRun) return callout("bad", `${failed} would be rejected. Nothing was changed.`);
  const changes = results.filter(({ action }) => [...WRITES, "pruned"].includes(action)).length;
  return callout("bad", `${failed} failed. `, changes > 0 ? `${changes} changed.` : "Nothing was changed.");
}

export function resultCards(results, isDryRun) {
  const rank = ({ action }) => Object.keys(ACTIONS).indexOf(action);
  return results.toSorted((a, b) => rank(a) - rank(b)).map((result) => resultCard(result, isDryRun));
}

function resultCard(result, isDryRun) {
  const { kind, namespace, name, action, line, error, hint, warnings = [] } = result;
  const { level, planned, done } = ACTIONS[action] ?? { level: "idle", planned: action, done: action };
  const isAbsent = ["failed", "skipped", "absent", ...(isDryRun ? ["created"] : ["pruned", "deleted"])].includes(
    action,
  );
  return card(
    null,
    h(
      "div",
      { class: "toolbar result" },
      badge({ level, label: isDryRun ? planned : done }),
      h("span", muted(`${kind} `), link(!isAbsent && referenceHref(result), namespace ? `${namespace}/${name}` : name)),
    ),
    error ? rejectionCallout({ message: error.message, line, hint }) : hint && note(prose(hint)),
    warnings.map((warning) => callout("busy", prose(warning))),
    isDryRun && WRITES.includes(action) && diff(result),
  );
}

function diff({ action, object, stored }) {
  if (!object) return note("There is no diff, because the object depends on another one that does not exist yet.");
  if (action === "configured" && !stored) return note("There is no diff, because the current object cannot be read.");
  return objectDiff(stored, object);
}

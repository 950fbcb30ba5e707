// Shows a diagnosis. The absence of problems is good news only if the diagnosis succeeded and skipped nothing.

import { href, objectHref, referenceHref } from "../app/router.js";
import { problemStatus } from "../cluster/diagnosis.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/units.js";
import { badge, callout, card, link, muted, note, prose } from "./parts.js";
import { loadingState } from "./states.js";

const MAX_PROBLEMS = 50;
/** The evidence of a longer list starts collapsed, so that the causes fit on a screen. */
const MAX_EXPANDED = 2;
const MAX_NAMES = 4;
const PLACEMENT_REASONS = [
  "Unschedulable",
  "InsufficientResources",
  "NoMatchingNode",
  "UntoleratedTaint",
  "HostPortConflict",
  "TooManyPods",
];

/**
 * Return the problems with one row for each kind, or a statement that there are none. The diagnosis of a `namespace`
 * leaves out the nodes. `isOfRun(problem)` selects those of runs, which come last, because they are their users' own
 * business.
 */
export function diagnosisSummary(diagnosis, namespace, isOfRun) {
  if (!diagnosis.isLoaded && !diagnosis.error) return card(null, loadingState("Checking for problems…"));
  const limit = namespace && muted(` This covers only the namespace ${namespace}, and no nodes.`);
  return [
    diagnosisFindings(diagnosis, (problems) => foldedList(problems, isOfRun)) ??
      callout("ok", "No problems found.", limit),
    diagnosis.isSimulated && note(prose("Some containers are only simulated. See `windlass status`.")),
  ];
}

/** Return the problems and whatever could not be checked, or null if there is nothing to report. */
export function diagnosisFindings({ error, problems, skipped }, list = problemList) {
  if (error) return callout("busy", h("strong", "Problems cannot be checked: "), prose(failureText(error)));
  if (problems.length > 0) return card("Needs attention", list(problems), skippedList(skipped));
  if (skipped.length === 0) return null;
  return card("Partly checked", h("p", "The checks that could run found nothing."), skippedList(skipped));
}

function failureText({ code, message }) {
  const isRouteMissing = code === 404 && !message.includes('" not found'); // otherwise the object is missing
  if (!isRouteMissing) return message;
  return "the API server needs the plugin `windlass-diagnosis`, neither blocked nor disabled.";
}

function foldedList(problems, isOfRun) {
  const groupsOf = (some) => [...Map.groupBy(some, ({ object, reason }) => `${object.kind}/${reason}`).values()];
  const rank = ([first]) => (first.object.kind === "Node" ? 0 : 1);
  const others = groupsOf(problems.filter((problem) => !isOfRun(problem))).sort((a, b) => rank(a) - rank(b));
  return h(
    "ul",
    { class: "items" },
    others.map((group) => (group.length > 1 ? foldedItem(group) : problemItem(group[0], problems.length === 1))),
    groupsOf(problems.filter(isOfRun)).map((group) => foldedItem(group, { areRuns: true })),
  );
}

function foldedItem(group, { areRuns = false } = {}) {
  const { reason } = group[0];
  const { kind } = group[0].object;
  const objects = [...new Map(group.map(({ object }) => [nameOf(object), object])).values()];
  const byNamespace = [...Map.groupBy(objects, ({ namespace }) => namespace)].sort(
    ([, a], [, b]) => b.length - a.length,
  );
  const names =
    areRuns && byNamespace.length > 1
      ? byNamespace.map(([name, own]) => `${own.length} in ${name}`)
      : objects.map(nameOf);
  const noun = areRuns ? "run" : kind;
  return h(
    "li",
    { key: `${noun}/${reason}`, class: "folded" },
    h(
      "details",
      h(
        "summary",
        badge({ level: areRuns ? "idle" : problemStatus(group[0]).level, label: reason, reason }),
        h(
          "span",
          h("strong", count(objects.length, noun)),
          muted(": ", names.slice(0, MAX_NAMES).join(", "), names.length > MAX_NAMES && ", …"),
        ),
      ),
      problemList(group, { isExpanded: false, hrefOf: areRuns ? runHref : referenceHref }),
    ),
  );
}

const nameOf = ({ namespace, name }) => (namespace ? `${namespace}/${name}` : name);

const runHref = ({ namespace, name }) => href(["runs", namespace, name]);

/** Like `diagnosisFindings`, for a page that shows the evidence itself. */
export const briefFindings = (diagnosis) =>
  diagnosisFindings(diagnosis, (problems) => problemList(problems, { isExpanded: false }));

function problemList(problems, { isExpanded = problems.length <= MAX_EXPANDED, hrefOf } = {}) {
  const omitted = problems.length - MAX_PROBLEMS;
  return [
    h(
      "ul",
      { class: "items" },
      problems.slice(0, MAX_PROBLEMS).map((problem) => problemItem(problem, isExpanded, hrefOf)),
    ),
    omitted > 0 && note(prose(`And ${count(omitted, "other problem")}. Choose a namespace, or run \`windlass why\`.`)),
  ];
}

function problemItem(problem, isExpanded, hrefOf = referenceHref) {
  const { object, reason, cause, evidence = [], fix } = problem;
  const name = nameOf(object);
  return h(
    "li",
    { key: `${object.kind}/${name}/${reason}/${cause}`, class: "problem" },
    badge({ ...problemStatus(problem), reason }),
    h(
      "div",
      h("p", muted(`${object.kind} `), link(hrefOf(object), name)),
      h("p", prose(cause)),
      fix && h("p", h("strong", "Fix: "), prose(fix)),
      evidence.length > 0 &&
        h(
          "details",
          { open: isExpanded },
          h("summary", "Evidence"),
          h("pre", { class: "code evidence" }, evidence.join("\n")),
        ),
    ),
    nextStep(problem),
  );
}

/** Return a link to the page of an affected pod that tells the most. */
function nextStep({ object: { namespace }, reason, pod, restarts }) {
  if (!pod) return null;
  const toTab = (tab, title) => link(objectHref("pods", { namespace, name: pod }, { tab }), title);
  if (PLACEMENT_REASONS.includes(reason)) return toTab("why", "Why?");
  return restarts === undefined ? toTab(undefined, "Pod") : toTab("logs", "Logs");
}

function skippedList(skipped) {
  return skipped.map(({ resource, message }) => note(`Not checked: ${resource} (${message})`));
}

// The releases of all applications, newest first, each with a button that returns to it.

import { objectHref } from "../app/router.js";
import { RELEASES } from "../cluster/manifests.js";
import { h } from "../lib/dom.js";
import { NAMESPACE } from "../widgets/columns.js";
import { showDialog } from "../widgets/dialog.js";
import { age, badge, heading, link, muted, prose } from "../widgets/parts.js";
import { showRollback } from "../widgets/rollback.js";
import { lacks } from "../widgets/states.js";
import { table } from "../widgets/table.js";

const LEVELS = { Applied: "ok", Ready: "ok", Failed: "bad", Undone: "bad" };
/** The phases of a release whose objects were all stored. */
const TARGETS = ["Waiting", "Applied", "Ready", "Failed"];
const COMMIT = /^([0-9a-f]{10})[0-9a-f]+/;
const DIGEST = /(@sha256:[0-9a-f]{12})[0-9a-f]+$/;

export function releasesPage(scope) {
  const { namespace } = scope;
  const releases = scope.watch(RELEASES, { namespace });
  const currentOf = (release) => currentRelease(releases.items, release);
  const columns = [
    { title: "Application", width: 130, value: ({ spec }) => spec.application, cell: applicationLink },
    !namespace && { ...NAMESPACE, width: 104, isMinor: false },
    { title: "Number", width: 76, value: ({ spec }) => spec.number },
    {
      title: "Age",
      width: 64,
      isSearched: false,
      value: ({ metadata }) => metadata.creationTimestamp,
      // Timestamps have whole seconds, so the number orders the releases of one second.
      order: ({ metadata, spec }) => -Date.parse(metadata.creationTimestamp) - spec.number / (spec.number + 1),
      cell: ({ metadata }) => age(metadata.creationTimestamp),
    },
    { title: "User", width: 90, value: ({ spec }) => spec.user?.name },
    {
      title: "Commit",
      width: 104,
      value: ({ spec }) => spec.commit,
      cell: ({ spec }) => spec.commit?.replace(COMMIT, "$1"),
    },
    {
      title: "Images",
      width: 140,
      value: ({ spec }) => spec.images?.join(" "),
      cell: ({ spec }) => spec.images?.map((image) => h("div", image.replace(DIGEST, "$1"))),
    },
    { title: "Result", value: ({ status }) => `${status?.phase ?? ""} ${status?.message ?? ""}`, cell: resultCell },
    {
      title: "Actions",
      width: 112,
      value: () => "",
      cell: (release) =>
        release === currentOf(release)
          ? badge({ level: "idle", label: "Current" })
          : rollBackButton(scope, release, currentOf),
    },
  ];
  const empty = prose(
    `No releases${namespace ? ` in the namespace ${namespace}` : ""}. ` + "`windlass apply` and Submit record them.",
  );
  return [
    heading("Releases"),
    table(scope, { isPage: true, wraps: true, sources: [releases], columns, sort: "Age", empty }),
  ];
}

/** Return the latest release of an application whose changes were not reverted. */
function currentRelease(all, { metadata: { namespace }, spec: { application } }) {
  const own = all.filter(({ metadata, spec }) => metadata.namespace === namespace && spec.application === application);
  const standing = own.filter(({ status }) => status?.phase !== "Undone");
  return standing.toSorted((a, b) => b.spec.number - a.spec.number)[0];
}

const applicationLink = ({ metadata, spec }) => link(objectHref(RELEASES, metadata), spec.application);

function resultCell({ metadata, spec: { rollbackTo }, status: { phase = "Running", message } = {} }) {
  return [
    badge({ level: LEVELS[phase] ?? "busy", label: phase }),
    rollbackTo && muted(` Rollback to ${rollbackTo}`),
    message && messageExcerpt(metadata, message),
  ];
}

/** A failure's message has its diagnosis and lines of logs, which need the width of a dialog. */
function messageExcerpt({ name }, message) {
  const onclick = () =>
    showDialog(`Result of ${name}`, (close) =>
      h(
        "div",
        { class: "field release" },
        h("pre", { class: "evidence" }, message),
        h("footer", h("button", { onclick: close }, "Close")),
      ),
    );
  return h("button", { class: "excerpt", title: "Show the whole message", onclick }, message);
}

function rollBackButton(scope, release, currentOf) {
  if (!TARGETS.includes(release.status?.phase)) return null;
  const permission = ["create", `${RELEASES}/rollback`];
  const isAllowed = scope.can(...permission, release.metadata);
  const attributes = {
    "aria-label": `Roll ${release.spec.application} back to release ${release.spec.number}`,
    disabled: !isAllowed,
    title: isAllowed === false && lacks(...permission),
    onclick: () => showRollback(release, () => currentOf(release)),
  };
  return h("button", attributes, "Roll back");
}

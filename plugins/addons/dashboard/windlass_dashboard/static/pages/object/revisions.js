// The tab with a workload's revisions: their list, the diff of any two, and rolling back.

import { objectHref, remember } from "../../app/router.js";
import { closedGate } from "../../cluster/gates.js";
import { imagesOf, watchSelected } from "../../cluster/relations.js";
import { resourceOf } from "../../cluster/resources.js";
import { REVISION_RESOURCES, hostPathsOf, revisionsOf, rollBack } from "../../cluster/revisions.js";
import { h } from "../../lib/dom.js";
import { valueDiff } from "../../widgets/code.js";
import { confirmAction } from "../../widgets/dialog.js";
import { age, badge, callout, card, link, muted, select } from "../../widgets/parts.js";
import { rolloutNote } from "../../widgets/rollouts.js";
import { emptyState, lacks, pendingState } from "../../widgets/states.js";

export function revisionsTab(scope, current) {
  const source = watchSelected(scope, REVISION_RESOURCES[current().kind], current());
  const chosen = { from: scope.query.from, to: scope.query.to };
  const choose = (side, number) => {
    chosen[side] = number;
    remember(chosen);
    scope.refresh();
  };
  return scope.live(() => {
    const revisions = revisionsOf(current(), source.items);
    if (revisions.length === 0) return card("Revisions", pendingState(source) ?? emptyState("No revisions yet."));
    // Behind a gate, the workload's template is not a revision yet.
    const isGated = Boolean(closedGate(current()));
    const template = isGated ? current().spec.template : revisions[0].template;
    const item = (revision) =>
      h(
        "li",
        { key: revision.metadata.uid },
        revisionSummary(source.id, revision),
        revision === revisions[0] && !isGated
          ? badge({ level: "ok", label: "Current" })
          : rollBackButton(scope, current(), template, revision),
      );
    return [
      card("Revisions", h("ul", { class: "items revisions" }, revisions.map(item))),
      revisions.length > 1 && comparison(revisions, chosen, choose),
    ];
  });
}

function revisionSummary(id, { number, template, cause, metadata }) {
  return [
    h("span", link(objectHref(id, metadata), `Revision ${number}`), muted(" · ", age(metadata.creationTimestamp))),
    h("div", h("p", imagesOf(template)), cause && h("p", muted(cause))),
  ];
}

/** By default, the previous revision is compared with the current one. */
function comparison(revisions, chosen, choose) {
  const named = (side) => revisions.find(({ number }) => String(number) === chosen[side]);
  const from = named("from") ?? revisions[1];
  const to = named("to") ?? revisions[0];
  const numbers = revisions.map(({ number }) => number);
  const field = (label, side, { number }) => {
    const choice = select(label, numbers, number, (value) => choose(side, value), (value) => `Revision ${value}`);
    return h("label", { class: "check" }, label, choice);
  };
  return card(
    "Compare",
    h("div", { class: "toolbar" }, field("From", "from", from), field("To", "to", to)),
    valueDiff(from.template, to.template),
  );
}

function rollBackButton(scope, workload, currentTemplate, revision) {
  const { id } = resourceOf(workload);
  const isAllowed = scope.can("patch", id, workload.metadata);
  const onclick = () =>
    confirmAction({
      title: `Roll ${workload.kind} ${workload.metadata.name} back to revision ${revision.number}?`,
      verb: "Roll back",
      body: [
        h("p", rolloutNote(workload), " ConfigMaps, Secrets and volumes stay as they are."),
        hostPathsWarning(revision),
        valueDiff(currentTemplate, revision.template),
      ],
      run: () => rollBack(workload, revision),
    });
  const label = `Roll back to revision ${revision.number}`;
  const title = isAllowed === false && lacks("patch", id);
  return h("button", { "aria-label": label, disabled: !isAllowed, title, onclick }, "Roll back");
}

function hostPathsWarning(revision) {
  const paths = hostPathsOf(revision);
  return paths.length > 0 && callout("busy", `Files on the node are not rolled back: ${paths.join(", ")}`);
}

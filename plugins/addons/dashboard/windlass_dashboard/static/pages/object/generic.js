// The parts of an overview that every kind has: metadata, conditions and events.

import { referenceHref } from "../../app/router.js";
import { redacted } from "../../cluster/redaction.js";
import { h } from "../../lib/dom.js";
import { yamlLines } from "../../lib/yaml.js";
import { yamlBlock } from "../../widgets/code.js";
import { eventList } from "../../widgets/events.js";
import { age, card, chips, facts, grid, link, muted, pairs } from "../../widgets/parts.js";
import { emptyState, pendingState } from "../../widgets/states.js";

const MAX_EVENTS = 50;
const MAX_ANNOTATION_CHARACTERS = 200;

export const GENERIC_VIEW = {
  overview: (scope, current) =>
    scope.live(() => {
      const { apiVersion, kind, metadata, ...content } = current();
      return [
        detailsCard(current()),
        Object.keys(content).length > 0 && card("Content", yamlBlock(yamlLines(content))),
        historyCards(scope, current()),
      ];
    }),
};

/** `own` are the kind's [name, value] pairs. */
export function detailsCard(object, own = []) {
  const {
    namespace,
    creationTimestamp,
    labels,
    annotations = {},
    ownerReferences = [],
    ...rest
  } = redacted(object).metadata;
  const shorten = (text) =>
    text.length > MAX_ANNOTATION_CHARACTERS ? `${text.slice(0, MAX_ANNOTATION_CHARACTERS)}…` : text;
  return card(
    "Details",
    facts([
      ...own,
      [
        "Owner",
        ownerReferences.map((owner) =>
          h("div", muted(`${owner.kind} `), link(referenceHref(owner, namespace), owner.name)),
        ),
      ],
      ["Age", age(creationTimestamp)],
      ["Deletion waits for", rest.deletionTimestamp && chips(rest.finalizers ?? [])],
      ["Labels", chips(pairs(labels))],
      ["Annotations", Object.entries(annotations).map(([key, value]) => h("div", muted(`${key}: `), shorten(value)))],
    ]),
  );
}

export const historyCards = (scope, object) => [eventsCard(scope, object), conditionsCard(object)];

function conditionsCard({ status }) {
  const conditions = Array.isArray(status?.conditions) ? status.conditions : [];
  const row = (condition) => [
    condition.type,
    condition.status,
    age(condition.lastTransitionTime),
    condition.reason,
    condition.message,
  ];
  return (
    conditions.length > 0 &&
    card("Conditions", grid(["Type", "Status", "Since", "Reason", "Message"], conditions.map(row)))
  );
}

function eventsCard(scope, { kind, metadata: { namespace, name, uid } }) {
  // An event may identify a Node by its name alone.
  const fieldSelector =
    kind === "Node" ? `involvedObject.kind=Node,involvedObject.name=${name}` : `involvedObject.uid=${uid}`;
  const events = scope.watch("events", { namespace, fieldSelector });
  if (events.items.length === 0) return card("Events", pendingState(events) ?? emptyState("No recent events."));
  return card("Events", eventList(events.items, { limit: MAX_EVENTS }));
}

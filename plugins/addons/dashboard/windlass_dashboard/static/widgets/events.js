// Events, as a list and as the columns of a table.

import { referenceHref } from "../app/router.js";
import { h } from "../lib/dom.js";
import { NAMESPACE, ageColumn } from "./columns.js";
import { age, badge, link, muted } from "./parts.js";

const lastSeen = (event) =>
  event.series?.lastObservedTime ?? event.lastTimestamp ?? event.eventTime ?? event.metadata.creationTimestamp;

const timesSeen = (event) => event.series?.count ?? event.count ?? 1;

const eventBadge = ({ type, reason }) => badge({ level: type === "Warning" ? "busy" : "idle", label: reason, reason });

const subject = ({ involvedObject }) => [
  muted(`${involvedObject.kind} `),
  link(referenceHref(involvedObject), involvedObject.name),
];

/** Return what the events of one cause have in common. A node names a pod as NAME_NAMESPACE(UID). */
function causeOf({ reason, message = "", involvedObject: { kind, namespace, name, uid } }) {
  return JSON.stringify([reason, kind, message.replace(`${name}_${namespace}(${uid})`, "")]);
}

/** Return the newest events. `hasSubject` adds the object that each is about. `isFolded` shows one for each cause. */
export function eventList(events, { limit, hasSubject = false, isFolded = false }) {
  // Timestamps have whole seconds. Within one second, the event that was listed later is the newer one.
  const newest = events.toReversed().sort((a, b) => Date.parse(lastSeen(b)) - Date.parse(lastSeen(a)));
  const groups = Map.groupBy(newest, (event) => (isFolded ? causeOf(event) : event));
  const item = ([event, ...older]) =>
    h(
      "li",
      { key: event.metadata.uid },
      eventBadge(event),
      h(
        "div",
        hasSubject && subject(event),
        older.length > 0 && muted(` and ${older.length} more`),
        h("p", [event.message]),
      ),
      muted(timesSeen(event) > 1 && `${timesSeen(event)}× · `, age(lastSeen(event))),
    );
  return h("ul", { class: "items" }, [...groups.values()].slice(0, limit).map(item));
}

export function eventColumns({ hasNamespace }) {
  return [
    { ...ageColumn("Last seen", lastSeen), isMinor: false },
    hasNamespace && { ...NAMESPACE, isMinor: false },
    { title: "Reason", width: 175, value: ({ type, reason }) => `${type} ${reason}`, cell: eventBadge },
    { title: "Object", width: 260, value: ({ involvedObject: { kind, name } }) => `${kind} ${name}`, cell: subject },
    {
      title: "Message",
      value: ({ message }) => message,
      cell: (event) => [timesSeen(event) > 1 && muted(`${timesSeen(event)}× `), event.message],
    },
  ];
}

// The objects of one resource. Kinds without columns of their own, including CRDs, get those of `kubectl get`.

import { href } from "../app/router.js";
import { groupServices } from "../cluster/relations.js";
import { resource, titleOf } from "../cluster/resources.js";
import { ingressColumns, serviceColumns } from "../widgets/addresses.js";
import { nodeColumns, podColumns, serverColumns } from "../widgets/columns.js";
import { eventColumns } from "../widgets/events.js";
import { heading, muted, tabs } from "../widgets/parts.js";
import { table } from "../widgets/table.js";

const VIEWS = new Map([
  ["pods", (_scope, options) => ({ columns: podColumns(options) })],
  ["nodes", (scope) => ({ columns: nodeColumns(scope) })],
  ["events", (_scope, options) => ({ columns: eventColumns(options), sort: "Last seen", wraps: true })],
  [
    "services",
    (scope, options, all) => ({ columns: serviceColumns(scope, options), rows: () => groupServices(all.items) }),
  ],
  ["ingresses.networking.k8s.io", (_scope, options) => ({ columns: ingressColumns(options) })],
]);

function siblingTabs(scope, siblings, id) {
  const shown = siblings.filter((sibling) => sibling.id === id || scope.canList(sibling));
  return (
    shown.length > 1 &&
    tabs(
      shown.map((sibling) => ({
        title: titleOf(sibling),
        href: href(["r", sibling.id]),
        isCurrent: sibling.id === id,
      })),
    )
  );
}

/** `section` is the navigation's entry. The other resources that it covers become tabs. */
export function listPage(scope, served, section) {
  const { id, namespaced, group } = served;
  const namespace = namespaced ? scope.namespace : "";
  const options = { hasNamespace: namespaced && !namespace };
  const collection = scope.watch(id, { namespace, asTable: !VIEWS.has(id) });
  const view = VIEWS.get(id)?.(scope, options, collection) ?? { columns: () => serverColumns(collection, options) };
  const siblings = section.segments[0] === "r" ? section.covers.map(resource).filter(Boolean) : [];
  const empty = `No ${titleOf(served)}${namespace ? ` in the namespace ${namespace}` : ""}.`;
  return [
    siblings.length > 0 ? heading(section.title) : heading(titleOf(served), muted(group)),
    scope.live(() => siblingTabs(scope, siblings, id)),
    table(scope, { isPage: true, sources: [collection], empty, ...view }),
  ];
}

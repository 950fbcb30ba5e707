// Every resource that the user may list, including custom resources and plugins' kinds.

import { href } from "../app/router.js";
import { allResources, discover, titleOf } from "../cluster/resources.js";
import { throttled } from "../lib/timing.js";
import { heading, link } from "../widgets/parts.js";
import { table } from "../widgets/table.js";

const COLUMNS = [
  { title: "Name", value: titleOf, cell: (served) => link(href(["r", served.id]), titleOf(served)) },
  { title: "Group", value: ({ group }) => group || "core" },
  { title: "Version", width: 110, isMinor: true, value: ({ version }) => version },
  { title: "Scope", width: 130, isMinor: true, value: ({ namespaced }) => (namespaced ? "Namespace" : "Cluster") },
];

export function resourcesPage(scope) {
  // Discovery has no watch, so it is repeated when a CRD changes. If that fails, the previous result stays.
  const definitions = scope.watch("customresourcedefinitions.apiextensions.k8s.io", { asTable: true });
  const rediscover = throttled(() => discover().then(scope.refresh, () => {}), 1000);
  let seen;
  scope.onChange(() => {
    if (seen !== definitions.items) rediscover();
    seen = definitions.items;
  });
  // An administrator needs only the first check.
  const isPermitted = (served) => scope.can("list", "*.*") !== false || scope.canList(served) !== false;
  const rows = () => allResources().filter((served) => served.verbs.includes("list") && isPermitted(served));
  return [heading("All resources"), table(scope, { isPage: true, rows, columns: COLUMNS, key: ({ id }) => id })];
}

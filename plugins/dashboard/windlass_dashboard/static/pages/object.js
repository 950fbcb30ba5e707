// One object of any kind: its status, actions and tabs. Each kind's own parts are in object/ and pod/.

import { href, objectHref } from "../app/router.js";
import { request } from "../cluster/api.js";
import { pathOf, titleOf } from "../cluster/resources.js";
import { h } from "../lib/dom.js";
import { actionButtons } from "../widgets/actions.js";
import { badge, callout, heading, link, tabs } from "../widgets/parts.js";
import { emptyState, gapsNote, pendingState } from "../widgets/states.js";
import { CONFIG_VIEW } from "./object/config.js";
import { GENERIC_VIEW } from "./object/generic.js";
import { NODE_VIEW } from "./object/node.js";
import { SERVICE_VIEW } from "./object/service.js";
import { CLAIM_VIEW, VOLUME_VIEW } from "./object/volume.js";
import { WORKLOAD_VIEW } from "./object/workload.js";
import { yamlTab } from "./object/yaml.js";
import { POD_VIEW } from "./pod/overview.js";

// A view has `overview(scope, current)`, where `current()` returns the latest object.
// Optional: `health(object, scope)`, and further `tabs`, each with `id`, `title` and `build(scope, current)`.
const VIEWS = new Map(Object.entries({
  pods: POD_VIEW,
  nodes: NODE_VIEW,
  services: SERVICE_VIEW,
  configmaps: CONFIG_VIEW,
  secrets: CONFIG_VIEW,
  persistentvolumeclaims: CLAIM_VIEW,
  persistentvolumes: VOLUME_VIEW,
  "deployments.apps": WORKLOAD_VIEW,
  "statefulsets.apps": WORKLOAD_VIEW,
  "daemonsets.apps": WORKLOAD_VIEW,
  "replicasets.apps": WORKLOAD_VIEW,
  "jobs.batch": WORKLOAD_VIEW,
  "cronjobs.batch": WORKLOAD_VIEW,
}));

export function objectPage(scope, served, { namespace, name }) {
  const view = VIEWS.get(served.id) ?? GENERIC_VIEW;
  const all = [{ title: "Overview", build: view.overview }, ...(view.tabs ?? []), { id: "yaml", title: "YAML", build: yamlTab }];
  const tab = all.find(({ id }) => id === scope.query.tab) ?? all[0];
  const source = served.verbs.includes("watch")
    ? scope.watch(served.id, { namespace, fieldSelector: `metadata.name=${name.replace(/[\\,=]/g, "\\$&")}` })
    : fetchOnce(scope, pathOf(served, { namespace, name }));
  let last;
  const current = () => (last = source.items[0] ?? last); // a deleted object stays on the page
  const missing = () => !current() && emptyState(`${served.kind} ${name} does not exist${namespace ? ` in the namespace ${namespace}` : ""}.`);
  const header = () => {
    const [object] = source.items;
    const health = object && view.health?.(object, scope);
    return [
      heading(name, health && badge(health), h("div", { class: "actions" }, object && actionButtons(scope, served, object))),
      !object && current() && callout("busy", `This ${served.kind} was deleted. The page shows its last state.`),
      health?.reason && callout(health.level, health.reason),
      source.isLoaded && gapsNote([source]),
    ];
  };
  return [
    h("div", { class: "breadcrumbs" },
      link(href(["r", served.id]), titleOf(served)),
      namespace && [" / ", link(href(["r", served.id], { namespace }), namespace)]),
    scope.live(header),
    scope.once(() => pendingState(source) ?? missing(), () => [
      tabs(all.map((one) => ({ ...one, href: objectHref(served.id, { namespace, name }, { tab: one.id }), isCurrent: one === tab }))),
      tab.build(scope, current),
    ]),
  ];
}

/** Return something like a collection, for an object that cannot be watched. */
function fetchOnce(scope, path) {
  const source = { items: [], isLoaded: false, error: null };
  request(path)
    .then((object) => Object.assign(source, { items: [object], isLoaded: true }), (error) => (source.error = error))
    .then(scope.refresh);
  return source;
}

// One object of any kind: its status, actions and tabs. Each kind's own parts are in object/ and pod/.

import { href } from "../app/router.js";
import { request } from "../cluster/api.js";
import { Diagnosis, problemStatus } from "../cluster/diagnosis.js";
import { WORKLOADS } from "../cluster/relations.js";
import { pathOf, titleOf } from "../cluster/resources.js";
import { h } from "../lib/dom.js";
import { actionButtons } from "../widgets/actions.js";
import { deletedPods, keptLogsNote } from "../widgets/kept_logs.js";
import { badge, callout, heading, link, tabs } from "../widgets/parts.js";
import { diagnosisFindings } from "../widgets/problems.js";
import { emptyState, gapsNote, pendingState } from "../widgets/states.js";
import { CONFIG_VIEW } from "./object/config.js";
import { editTab } from "./object/edit.js";
import { GENERIC_VIEW } from "./object/generic.js";
import { INGRESS_VIEW } from "./object/ingress.js";
import { NODE_VIEW } from "./object/node.js";
import { SERVICE_VIEW } from "./object/service.js";
import { CLAIM_VIEW, VOLUME_VIEW } from "./object/volume.js";
import { CRON_JOB_VIEW, REVISED_WORKLOAD_VIEW, WORKLOAD_VIEW } from "./object/workload.js";
import { yamlTab } from "./object/yaml.js";
import { POD_VIEW } from "./pod/overview.js";

// A view has `overview(scope, current)`, where `current()` returns the latest object.
// Optional: `status(object)`, `findings(diagnosis)`, and further `tabs`, each with `id`, `title` and `build(scope,
// current)`. A view with `home` is below that page instead of its resource's list, and always shows its own status.
const VIEWS = new Map(
  Object.entries({
    pods: POD_VIEW,
    nodes: NODE_VIEW,
    services: SERVICE_VIEW,
    "ingresses.networking.k8s.io": INGRESS_VIEW,
    configmaps: CONFIG_VIEW,
    secrets: CONFIG_VIEW,
    persistentvolumeclaims: CLAIM_VIEW,
    persistentvolumes: VOLUME_VIEW,
    "deployments.apps": REVISED_WORKLOAD_VIEW,
    "statefulsets.apps": REVISED_WORKLOAD_VIEW,
    "daemonsets.apps": REVISED_WORKLOAD_VIEW,
    "replicasets.apps": WORKLOAD_VIEW,
    "jobs.batch": WORKLOAD_VIEW,
    "cronjobs.batch": CRON_JOB_VIEW,
  }),
);

const HAVE_LOGS = ["pods", ...WORKLOADS];

export function objectPage(scope, served, { namespace, name }, view = VIEWS.get(served.id) ?? GENERIC_VIEW) {
  const home = view.home ?? { title: titleOf(served), segments: ["r", served.id] };
  const address = [...home.segments, namespace, name].filter(Boolean);
  const all = [
    { title: "Overview", build: view.overview },
    ...(view.tabs ?? []),
    { id: "yaml", title: "YAML", build: yamlTab },
    ...(served.verbs.includes("patch") ? [{ id: "edit", title: "Edit", build: editTab }] : []),
  ];
  const tab = all.find(({ id }) => id === scope.query.tab) ?? all[0];
  const source = served.verbs.includes("watch")
    ? scope.watch(served.id, { namespace, fieldSelector: `metadata.name=${name.replace(/[\\,=]/g, "\\$&")}` })
    : fetchOnce(scope, pathOf(served, { namespace, name }));
  const kind = served.group ? `${served.kind}.${served.group}` : served.kind;
  let started;
  const diagnosis = () => {
    started ??= new Diagnosis(scope, { namespace, kind, name }); // it polls, so it starts only once the object exists
    return started;
  };
  let last;
  const current = () => {
    last = source.items[0] ?? last; // a deleted object stays on the page
    return last;
  };
  let deleted;
  const missing = () => {
    if (current()) return null;
    if (HAVE_LOGS.includes(served.id)) deleted ??= deletedPods(scope, { ...served, metadata: { namespace, name } });
    return [
      emptyState(`${served.kind} ${name} does not exist${namespace ? ` in the namespace ${namespace}` : ""}.`),
      deleted && keptLogsNote(deleted.records()),
    ];
  };
  const header = () => {
    const [object] = source.items;
    const problem = object && !view.home && diagnosis().problems[0];
    const status = object && (problem ? problemStatus(problem) : view.status?.(object));
    return [
      heading(
        name,
        status && badge(status),
        h("div", { class: "actions" }, object && actionButtons(scope, served, object)),
      ),
      !object && current() && callout("busy", `This ${served.kind} was deleted. The page shows its last state.`),
      source.isLoaded && gapsNote([source]),
    ];
  };
  return [
    h(
      "div",
      { class: "breadcrumbs" },
      link(href(home.segments), home.title),
      namespace && [" / ", link(href(home.segments, { namespace }), namespace)],
    ),
    scope.live(header),
    scope.once(
      () => pendingState(source) ?? missing(),
      () => [
        tabs(all.map((entry) => ({ ...entry, href: href(address, { tab: entry.id }), isCurrent: entry === tab }))),
        tab === all[0] &&
          scope.live(() => source.items.length > 0 && (view.findings ?? diagnosisFindings)(diagnosis())),
        tab.build(scope, current),
      ],
    ),
  ];
}

/** Return something like a collection, for an object that cannot be watched. */
function fetchOnce(scope, path) {
  const source = { items: [], isLoaded: false, error: null };
  request(path)
    .then(
      (object) => Object.assign(source, { items: [object], isLoaded: true }),
      (error) => (source.error = error),
    )
    .then(scope.refresh);
  return source;
}

// The revisions of a workload's pod template, and going back to one, as `kubectl rollout history` and `undo` do.

import { request } from "./api.js";
import { NO_GATE } from "./gates.js";
import { isOwnedBy } from "./relations.js";
import { pathOf, resourceOf } from "./resources.js";

const CHANGE_CAUSE = "kubernetes.io/change-cause";
const STRATEGIC_PATCH = "application/strategic-merge-patch+json";

/** The resource that stores the revisions of each kind. */
export const REVISION_RESOURCES = {
  Deployment: "replicasets.apps",
  StatefulSet: "controllerrevisions.apps",
  DaemonSet: "controllerrevisions.apps",
};

/**
 * Return a workload's revisions, newest first, each with `number`, `template`, `cause` and the `metadata` of its
 * object.
 */
export function revisionsOf(workload, candidates) {
  const revision = (object) => ({
    number: Number(object.revision ?? object.metadata.annotations?.["deployment.kubernetes.io/revision"] ?? 0),
    template: templateOf(object),
    cause: object.metadata.annotations?.[CHANGE_CAUSE],
    metadata: object.metadata,
  });
  return candidates
    .filter((candidate) => isOwnedBy(candidate, workload))
    .map(revision)
    .sort((a, b) => b.number - a.number);
}

/** Return a revision's template without what its controller has added. */
function templateOf(object) {
  const { $patch, metadata, ...template } = (object.data ?? object).spec?.template ?? {};
  const labels = { ...metadata?.labels };
  if (object.kind === "ReplicaSet") delete labels["pod-template-hash"];
  return { metadata: { ...metadata, labels }, ...template };
}

/** Return the host paths that a revision mounts. It does not have their contents. */
export function hostPathsOf({ template }) {
  const paths = (template.spec?.volumes ?? []).map(({ hostPath }) => hostPath?.path).filter(Boolean);
  return [...new Set(paths)].sort();
}

/**
 * Make a revision's template the current one, and remove a gate, which was meant for the template that is replaced.
 * Throws ApiError.
 */
export function rollBack(workload, { template, cause }) {
  const body = {
    metadata: { uid: workload.metadata.uid, annotations: { ...NO_GATE, [CHANGE_CAUSE]: cause ?? null } },
    spec: { template: { ...template, $patch: "replace" } },
  };
  return request(pathOf(resourceOf(workload), workload.metadata), { method: "PATCH", type: STRATEGIC_PATCH, body });
}

// How objects refer to each other.

export const WORKLOADS = ["deployments.apps", "statefulsets.apps", "daemonsets.apps", "jobs.batch", "cronjobs.batch"];

export const controllerOf = (object) => object.metadata.ownerReferences?.find((owner) => owner.controller);

export const isOwnedBy = (object, owner) => controllerOf(object)?.uid === owner.metadata.uid;

export const workloadKey = ({ kind, metadata }) => `${kind}/${metadata.namespace}/${metadata.name}`;

/**
 * Return the key of a pod's workload. A Deployment's name is its ReplicaSet's without the hash, which saves a watch.
 */
function workloadKeyOfPod(pod) {
  const { namespace, labels } = pod.metadata;
  const { kind, name } = controllerOf(pod) ?? { kind: "Pod", name: pod.metadata.name };
  const suffix = `-${labels?.["pod-template-hash"]}`;
  const isDeployment = kind === "ReplicaSet" && name.endsWith(suffix);
  return isDeployment ? `Deployment/${namespace}/${name.slice(0, -suffix.length)}` : `${kind}/${namespace}/${name}`;
}

/** Return a LabelSelector in the syntax of a query parameter. */
export function selectorText({ matchLabels = {}, matchExpressions = [] } = {}) {
  const expressions = matchExpressions.map(({ key, operator, values }) => {
    if (operator === "Exists") return key;
    return operator === "DoesNotExist" ? `!${key}` : `${key} ${operator.toLowerCase()} (${values})`;
  });
  return [...Object.entries(matchLabels).map(([key, value]) => `${key}=${value}`), ...expressions].join(",");
}

/** Return the collection of the objects of a resource that match a workload's selector. */
export const watchSelected = (scope, id, { metadata, spec }) =>
  scope.watch(id, { namespace: metadata.namespace, labelSelector: selectorText(spec.selector) });

/** Return `pods()`, the current pods of the workload `current()`, and the `collections` that they come from. */
export function podsOfWorkload(scope, current) {
  if (current().kind === "CronJob") return podsOfCronJob(scope, current());
  const selected = watchSelected(scope, "pods", current());
  const isOwn = (pod) => isOwnedBy(pod, current()) || workloadKeyOfPod(pod) === workloadKey(current());
  return { collections: [selected], pods: () => selected.items.filter(isOwn) };
}

function podsOfCronJob(scope, cronJob) {
  const { namespace } = cronJob.metadata;
  const jobs = scope.watch("jobs.batch", { namespace });
  const ofAnyJob = scope.watch("pods", { namespace, labelSelector: "batch.kubernetes.io/job-name" });
  const pods = () => {
    const own = new Set(jobs.items.filter((job) => isOwnedBy(job, cronJob)).map(({ metadata }) => metadata.uid));
    return ofAnyJob.items.filter((pod) => own.has(controllerOf(pod)?.uid));
  };
  return { collections: [jobs, ofAnyJob], pods };
}

export function selects(service, pod) {
  const wanted = Object.entries(service.spec.selector ?? {});
  return wanted.length > 0 && wanted.every(([key, value]) => pod.metadata.labels?.[key] === value);
}

/**
 * Return the Services without those that are only parts of another one, which lists them as `parts`.
 * A Service that takes its address from another one stands for all that have the same labels.
 */
export function groupServices(services) {
  const identity = ({ metadata: { namespace, labels, uid } }) =>
    labels ? JSON.stringify([namespace, Object.entries(labels).sort()]) : uid;
  return [...Map.groupBy(services, identity).values()].flatMap((group) => {
    const source = ({ metadata }) => metadata.annotations?.["windlass.dev/address-from"];
    const main =
      group.find((service) => source(service)?.startsWith(`${service.metadata.name}--`)) ?? group.find(source);
    return main ? [{ ...main, parts: group.filter((service) => service !== main) }] : group;
  });
}

export function servicesOf({ spec = {} }) {
  const backends = (spec.rules ?? []).flatMap((rule) => rule.http?.paths ?? []).map((path) => path.backend);
  return [spec.defaultBackend, ...backends].map((backend) => backend?.service?.name).filter(Boolean);
}

export function claimsOf({ metadata, spec }) {
  const nameOf = (volume) =>
    volume.ephemeral ? `${metadata.name}-${volume.name}` : volume.persistentVolumeClaim?.claimName;
  return (spec.volumes ?? []).map(nameOf).filter(Boolean);
}

export const templateOf = ({ spec }) => (spec.jobTemplate?.spec ?? spec).template;

export const imagesOf = (template) => template?.spec?.containers?.map(({ image }) => image).join(", ") ?? "";

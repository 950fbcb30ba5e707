// Choosing one of a pod's containers.

import { hrefWith } from "../../app/router.js";
import { containerStatuses } from "../../cluster/status.js";
import { select } from "../../widgets/parts.js";

/**
 * Return the container that the URL names, or else the pod's default, with its live status and a field to choose
 * another.
 */
export function chosenContainer(scope, current) {
  const { metadata, spec } = current();
  const names = [...spec.containers, ...(spec.initContainers ?? []), ...(spec.ephemeralContainers ?? [])].map(
    ({ name }) => name,
  );
  const wanted = [scope.query.container, metadata.annotations?.["kubectl.kubernetes.io/default-container"]];
  const name = wanted.find((candidate) => names.includes(candidate)) ?? names[0];
  return {
    name,
    status: () =>
      [...containerStatuses(current()), ...(current().status?.ephemeralContainerStatuses ?? [])].find(
        (candidate) => candidate.name === name,
      ),
    field: containerField(names, name),
  };
}

/** Return a field that keeps the chosen container in the URL. The name "" stands for all. */
export function containerField(names, chosen) {
  const show = (container) => (location.hash = hrefWith({ container }));
  return select("Container", names, chosen, show, (name) => name || "All containers");
}

// Choosing one of a pod's containers.

import { hrefWith } from "../../app/router.js";
import { containerStatuses } from "../../cluster/status.js";
import { h } from "../../lib/dom.js";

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
  const onchange = ({ target }) => (location.hash = hrefWith({ container: target.value }));
  return {
    name,
    status: () =>
      [...containerStatuses(current()), ...(current().status?.ephemeralContainerStatuses ?? [])].find(
        (candidate) => candidate.name === name,
      ),
    field: h(
      "select",
      { "aria-label": "Container", onchange },
      names.map((candidate) => h("option", { selected: candidate === name }, candidate)),
    ),
  };
}

"""The resources of a whole pod in its status. Pure."""

from windlass import Obj
from windlass.apimachinery.memoize import memoize_by_value
from windlass_hostagent.pod_fields import POD_LEVEL, declared_containers, desired_resources, with_resources
from windlass_hostagent.pods.observation import PodObservation
from windlass_kinds.core.v1.pods.quantities import container_amounts, containers_total, pod_amounts


def pod_resource_status(pod: Obj, observed: PodObservation) -> Obj:
    """Build `allocatedResources` and `resources` for a pod with its allocated resources."""
    status = _status_of(pod["spec"])
    if not observed.actual_resources:
        return status
    names = {container.id: container.name for container in observed.containers} | {POD_LEVEL: POD_LEVEL}
    outdated = {names[key]: resources for key, resources in observed.actual_resources.items()}
    actual = with_resources(pod, desired_resources(pod) | outdated)
    return {**status, "resources": _status_of(actual["spec"])["resources"]}


@memoize_by_value
def _status_of(spec: Obj) -> Obj:
    # A container without a limit leaves the whole pod without one.
    limits = {
        name: amount
        for name, amount in containers_total(spec, "limits").items()
        if all(name in container_amounts(container, "limits") for container in declared_containers(spec))
    }
    resources = {}
    for field, total in (("requests", containers_total(spec, "requests")), ("limits", limits)):
        amounts = {name: total[name] for name in ("cpu", "memory") if name in total} | container_amounts(spec, field)
        if amounts:
            resources[field] = amounts
    return {"allocatedResources": pod_amounts(spec, "requests"), "resources": resources}

"""Checks the users' namespaces without a Pod Security level, where `baseline` would apply."""

from collections.abc import Iterator

from windlass.apimachinery.meta import annotations_of, labels_of
from windlass.apimachinery.names import HOST_ADDRESS
from windlass.apimachinery.types import Obj
from windlass_admission.pod_security.standards import violations
from windlass_cluster.rollouts.upgrade.defaults.isolation import namespaces_of_users
from windlass_cluster.rollouts.upgrade.defaults.survey import Survey, how_to_accept, is_accepted, name_objects

ENFORCE = "pod-security.kubernetes.io/enforce"


def find(survey: Survey) -> Iterator[str]:
    """Yield each such namespace with pods that could not be created again, or Services on the nodes' ports."""
    if survey.cluster.joined:
        return
    for name, namespace in namespaces_of_users(survey).items():
        if ENFORCE in labels_of(namespace) or is_accepted(namespace):
            continue
        affected = [name_objects(kind, objects) for kind, objects in _forbidden(survey, name).items() if objects]
        if affected:
            yield (
                f"namespace {name} of a user would get the Pod Security level baseline, which forbids "
                f"{' and '.join(affected)}. Move that to another namespace, leave the user root on the nodes with "
                f"`kubectl label namespace {name} {ENFORCE}=privileged`, or accept that with "
                f"{how_to_accept('namespace', namespace)}"
            )


def _forbidden(survey: Survey, namespace: str) -> dict[str, list[Obj]]:
    """Return by kind the objects of a namespace that need more than `baseline`."""

    def own(collection: str) -> list[Obj]:
        return [obj for obj in survey.objects(collection) if obj["metadata"]["namespace"] == namespace]

    active = [pod for pod in own("/api/v1/pods") if pod["status"].get("phase") not in ("Succeeded", "Failed")]
    cron_jobs = own("/apis/batch/v1/cronjobs")
    return {
        "pod": [pod for pod in active if _violates(pod)],
        "cronjob": [job for job in cron_jobs if _violates(job["spec"]["jobTemplate"]["spec"]["template"])],
        "service": [service for service in own("/api/v1/services") if HOST_ADDRESS in annotations_of(service)],
    }


def _violates(pod: Obj) -> bool:
    return bool(violations(pod["spec"], annotations_of(pod), "baseline"))

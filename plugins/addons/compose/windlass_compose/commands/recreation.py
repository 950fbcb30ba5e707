"""Has a service begin with its image's files, where Docker recreates a container and the workload would not show it."""

from collections.abc import Collection, Sequence

from windlass import Obj
from windlass.apis.resources import REPLICASETS
from windlass.objects import annotations_of
from windlass_compose.commands.starting import patch
from windlass_compose.commands.target import Target
from windlass_compose.kept_files.identity import renewing
from windlass_compose.markers import INSTANCE, REVISION, services_of
from windlass_compose.rollouts.pods import is_live
from windlass_compose.status import WORKLOADS, Service
from windlass_compose.translation.succession import revision_of


def discard_files(
    target: Target, deployed: Sequence[Service], recreated: Collection[str], objects: Sequence[Obj]
) -> None:
    """Give new instances to the `recreated` keys, and to the services that return to an earlier version."""
    workloads = {key: obj for obj in objects if obj["kind"] in WORKLOADS for key in services_of(obj)}
    for service in deployed:
        manifest = workloads.get(service.key)
        if manifest is None or not (service.key in recreated or _returns(target, service, revision_of(manifest))):
            continue
        if manifest["kind"] == "Job":  # it gets another name, and so a UID of its own
            manifest["metadata"]["annotations"].pop(INSTANCE, None)
        else:
            patch(target, service.workload, renewing())


def _returns(target: Target, service: Service, revision: str) -> bool:
    """Return whether a service goes back to a version that has stopped, whose files a node may not have deleted yet."""
    pods = (container.pod for container in service.containers if container.pod and is_live(container.pod))
    if revision in (revision_of(service.workload), *(annotations_of(pod).get(REVISION) for pod in pods)):
        return False
    return revision in map(revision_of, target.objects([REPLICASETS]))

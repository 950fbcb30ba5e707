"""The check for a volume that cannot take a symbolic link. Only the diagnosis add-on's hook imports this module."""

from collections.abc import AsyncIterator, Iterator
from typing import Any

from windlass import Obj
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PODS
from windlass_compose.links import NO_LINKS, describe_classes, move_command, remote_claims
from windlass_diagnosis import Check, Problem
from windlass_kinds.objects.volumes import claims_of


async def examine(pod: Obj, cluster: Any) -> AsyncIterator[Problem]:
    """Name the StorageClass, which the node's message cannot."""
    if not any(NO_LINKS in message for message in _errors(pod)):
        return
    found = [
        await cluster.get(PERSISTENTVOLUMECLAIMS, name, pod["metadata"]["namespace"]) for name, _ in claims_of(pod)
    ]
    claims = remote_claims(filter(None, found))
    if not claims:
        return
    cause = f"A volume must get a symbolic link, which S3, SFTP and WebDAV cannot store: {describe_classes(claims)}."
    fix = (
        f"Move the claim to a local or NFS class, as with {move_command(claims[0])}. "
        "Or remove the link; `nocopy: true` leaves out all files of the image."
    )
    yield Problem("VolumeHasNoLinks", cause, fix)


def _errors(pod: Obj) -> Iterator[str]:
    """Yield why containers have not started. Some runtimes fill a volume at the creation, and some at the start."""
    status = pod.get("status") or {}
    for container in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())):
        state = container.get("state") or {}
        if "running" not in state:
            details = (*state.values(), *(container.get("lastState") or {}).values())
            yield from (detail.get("message", "") for detail in details)


CHECK = Check("compose-links", PODS, examine)

"""Decides who may act in a container as another user than its own: only a client that could start such a container."""

import re
from collections.abc import Sequence

from windlass.api.http.request import ApiRequest
from windlass.apimachinery.types import Obj, ObjView
from windlass.errors import BadRequestError, ForbiddenError
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import Attributes
from windlass.plugin.interfaces.exec_extras import ARCHIVE_COMMAND, AS_USER_COMMAND
from windlass.registry.generic.admit import validate
from windlass.registry.registry import Registry

MAX_ID = 2**31 - 1
_USER = re.compile(r"\w[\w.@$-]{0,63}(:\w[\w.@$-]{0,63})?", re.ASCII)


def requested_user(command: Sequence[str]) -> str:
    """Return the user as whom a command acts, or '' for the container's own. Raises 400."""
    if command[0] == ARCHIVE_COMMAND:
        return "0"
    if command[0] != AS_USER_COMMAND:
        return ""
    if len(command) < 3 or not _USER.fullmatch(command[1]) or max(_ids(command[1]).values()) > MAX_ID:
        raise BadRequestError(f"expected USER[:GROUP], with names or IDs up to {MAX_ID}, and then a command")
    return command[1]


async def check_user(request: ApiRequest, registry: Registry, pod: ObjView, container: str, user: str) -> None:
    """Raise 403 unless the client may create pods, and admission would accept a debug container with that user."""
    backend = registry.backend
    client = request.context.user
    namespace = pod["metadata"]["namespace"]
    creation = Attributes(client, "create", "", "v1", "pods", namespace=namespace)
    if backend.access is not None and not backend.access.decide(creation).allowed:
        raise ForbiddenError(f'acting as user {user} needs the permission to create pods in namespace "{namespace}"')
    spec = pod["spec"]
    earlier = spec.get("ephemeralContainers") or ()
    containers = (*spec["containers"], *(spec.get("initContainers") or ()), *earlier)
    own = next(candidate for candidate in containers if candidate["name"] == container)
    context = {**(own.get("securityContext") or {}), **_ids(user)}
    effective = {**(spec.get("securityContext") or {}), **context}
    if effective.get("runAsNonRoot") and not context["runAsUser"]:
        raise ForbiddenError(f'container "{container}" has runAsNonRoot, so the user must be a number other than 0')
    debug = {"name": f"{container}-exec", "image": own["image"], "securityContext": context}
    review = AdmissionRequest(
        operation="UPDATE",
        group="",
        version="v1",
        kind="Pod",
        resource="pods",
        subresource="ephemeralcontainers",
        namespace=namespace,
        name=pod["metadata"]["name"],
        obj={**pod, "spec": {**spec, "ephemeralContainers": [*earlier, debug]}},
        old=dict(pod),
        user=client,
        dry_run=True,
        reader=backend.reader,
        warnings=[],
        authorize=backend.access.decide if backend.access else None,
    )
    await validate(backend, review)


def _ids(user: str) -> Obj:
    """Return the fields of a security context. What the container's own files decide counts as root."""
    name, _, group = user.partition(":")
    return {"runAsUser": int(name) if name.isdecimal() else 0, "runAsGroup": int(group) if group.isdecimal() else 0}

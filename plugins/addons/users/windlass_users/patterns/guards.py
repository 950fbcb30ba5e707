"""The objects that an owned namespace needs: its isolation, its quota, and the binding of its owner."""

import json
from contextlib import suppress

from windlass import AlreadyExistsError, ConflictError, Obj, ObjectReader
from windlass.apis.resources import LIMITRANGES, NETWORKPOLICIES, RESOURCEQUOTAS, ROLEBINDINGS
from windlass.client import Client
from windlass_kinds.objects.access import ISOLATION_POLICY, isolation_policy
from windlass_users.namespaces import binding_for
from windlass_users.tokens import User

QUOTA = "windlass-quota"
GUARDS = {
    NETWORKPOLICIES.qualified: ISOLATION_POLICY,
    LIMITRANGES.qualified: QUOTA,
    RESOURCEQUOTAS.qualified: QUOTA,
}
"""Their names, by resource."""
DEFAULT_QUOTA = {
    "pods": "20",
    "requests.cpu": "4",
    "requests.memory": "8Gi",
    "persistentvolumeclaims": "10",
    "requests.storage": "50Gi",
    "services": "50",
    "configmaps": "200",
    "secrets": "200",
}
DEFAULT_REQUESTS = {"cpu": "10m", "memory": "32Mi"}
"""A quota rejects a container that has no requests."""


def quota_for(user: User) -> Obj:
    """Return the ResourceQuota of a user's namespaces."""
    return {"metadata": {"name": QUOTA}, "spec": {"hard": DEFAULT_QUOTA | json.loads(user.quota or "{}")}}


def is_guarded(reader: ObjectReader, namespace: str) -> bool:
    """Return whether all guards are in effect."""
    found = {resource: reader.get(resource, namespace, name) for resource, name in GUARDS.items()}
    quota = found[RESOURCEQUOTAS.qualified] or {}
    return all(found.values()) and "hard" in (quota.get("status") or {})


async def prepare(client: Client, user: User, namespace: str) -> None:
    """Create what is missing. The binding is last, so the user has no access before the guards exist."""
    defaults = {"type": "Container", "defaultRequest": DEFAULT_REQUESTS}
    with suppress(AlreadyExistsError):
        await client.create(NETWORKPOLICIES, isolation_policy("all"), namespace)
    with suppress(AlreadyExistsError):
        await client.create(LIMITRANGES, {"metadata": {"name": QUOTA}, "spec": {"limits": [defaults]}}, namespace)
    with suppress(AlreadyExistsError):
        await client.create(RESOURCEQUOTAS, quota_for(user), namespace)
    await _activate_quota(client, namespace)
    with suppress(AlreadyExistsError):
        await client.create(ROLEBINDINGS, binding_for(user), namespace)


async def _activate_quota(client: Client, namespace: str) -> None:
    """Write the status, without which a quota limits nothing. Its controller then corrects the usage."""
    quota = await client.get(RESOURCEQUOTAS, QUOTA, namespace)
    if "hard" in (quota.get("status") or {}):
        return
    hard = quota["spec"].get("hard") or {}
    patch = {
        "metadata": {"resourceVersion": quota["metadata"]["resourceVersion"]},
        "status": {"hard": hard, "used": dict.fromkeys(hard, "0")},
    }
    with suppress(ConflictError):  # the controller was faster
        await client.patch(RESOURCEQUOTAS, QUOTA, patch, namespace, subresource="status")

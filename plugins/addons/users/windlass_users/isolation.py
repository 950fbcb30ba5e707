"""Isolates a user's namespace. The controller `namespace-isolation` then admits the nodes and the add-ons."""

from contextlib import AsyncExitStack, suppress

import click

from windlass import ForbiddenError, Obj, WindlassError
from windlass.apis import resources as api
from windlass.client import Client
from windlass.objects import get_condition, labels_of
from windlass_kinds.objects.access import CREATED_FOR, HAS_USERS, ISOLATION_POLICY, isolation_of, isolation_policy
from windlass_users.access import READER, find, set_label
from windlass_users.tokens import SYSTEM, User

NOT_ENFORCING = {"NftablesUnavailable", "NotRoot", "PoliciesNotEnforced"}
"""The reasons of a Node's condition NetworkDegraded with which NetworkPolicies have no effect."""
SOURCES = {"all": "other namespaces", "users": "other users"}
MAX_NAMED = 10


def wanted_isolation(namespace: Obj, user: User, *, isolate: bool | None) -> str | None:
    """Return from whom to isolate a namespace: `all`, `users` or ''. None leaves it as it is. A new one is {}."""
    if isolate is not None:
        return "all" if isolate else ""
    if not namespace:
        return "all"
    labels = labels_of(namespace)
    if HAS_USERS in labels or user.role == READER:
        return None
    # The administrator's other applications may be its clients.
    return "all" if CREATED_FOR in labels else "users"


async def mark(client: Client, namespace: Obj, undo: AsyncExitStack) -> None:
    """Label an existing namespace as a user's, which shuts its pods out of the isolated ones."""
    name = namespace["metadata"]["name"]
    if HAS_USERS in labels_of(namespace):
        return
    with suppress(ForbiddenError):
        if name in await _namespaces_with_pods(client):
            policies = (await client.list(api.NETWORKPOLICIES))["items"]
            isolated = {policy["metadata"]["namespace"] for policy in policies if isolation_of(policy) == "users"}
            _warn_of_lost_access({name}, isolated - {name})
    await set_label(client, name, HAS_USERS, "true")
    undo.push_async_callback(set_label, client, name, HAS_USERS, None)


async def set_isolation(client: Client, user: User, isolated_from: str, undo: AsyncExitStack) -> str:
    """Isolate a user's namespace, or with '' end that. Return a line about it."""
    found = await find(client, api.NETWORKPOLICIES, ISOLATION_POLICY, user.namespace)
    if found and not isolation_of(found):
        raise WindlassError(f"the NetworkPolicy {user.namespace}/{ISOLATION_POLICY} has other rules; delete it")
    if (isolation_of(found) if found else "") != isolated_from:
        if isolated_from:
            with suppress(ForbiddenError):
                await _warn_of_clients(client, user.namespace, isolated_from)
        await _write_policy(client, user.namespace, isolated_from)
        undo.push_async_callback(_write_policy, client, user.namespace, isolation_of(found) if found else "")
    if not isolated_from:
        return f"namespace {user.namespace} is not isolated: every pod can connect to its pods"
    with suppress(ForbiddenError):
        await _warn_of_open_nodes(client)
    return f"namespace {user.namespace} is isolated from the pods of {SOURCES[isolated_from]}"


async def _write_policy(client: Client, namespace: str, isolated_from: str) -> None:
    if not isolated_from:
        await client.delete(api.NETWORKPOLICIES, ISOLATION_POLICY, namespace)
    elif await find(client, api.NETWORKPOLICIES, ISOLATION_POLICY, namespace):
        await client.patch(api.NETWORKPOLICIES, ISOLATION_POLICY, isolation_policy(isolated_from), namespace)
    else:
        await client.create(api.NETWORKPOLICIES, isolation_policy(isolated_from), namespace)


async def _namespaces_with_pods(client: Client) -> set[str]:
    pods = await client.list(api.PODS, field_selector="status.phase=Running", metadata_only=True)
    return {pod["metadata"]["namespace"] for pod in pods["items"]}


async def _warn_of_clients(client: Client, namespace: str, isolated_from: str) -> None:
    """Name the namespaces whose running pods may be clients of this one's."""
    if not (await client.list(api.PODS, namespace, limit=1))["items"]:
        return
    clients = await _namespaces_with_pods(client) - {namespace, SYSTEM}
    if isolated_from == "users":
        of_users = await client.list(api.NAMESPACES, label_selector=HAS_USERS)
        clients &= {other["metadata"]["name"] for other in of_users["items"]}
    _warn_of_lost_access(clients, {namespace})


def _warn_of_lost_access(clients: set[str], servers: set[str]) -> None:
    if clients and servers:
        click.echo(
            f"warning: the running pods of {_listed(clients)} may no longer connect to those of {_listed(servers)}; "
            "if they need to, admit them with a NetworkPolicy there",
            err=True,
        )


def _listed(namespaces: set[str]) -> str:
    named = f"namespace {', '.join(sorted(namespaces)[:MAX_NAMED])}"
    return f"{named} and {len(namespaces) - MAX_NAMED} more" if len(namespaces) > MAX_NAMED else named


async def _warn_of_open_nodes(client: Client) -> None:
    for node in (await client.list(api.NODES))["items"]:
        degraded = get_condition(node, "NetworkDegraded") or {}
        if degraded.get("status") == "True" and NOT_ENFORCING & set(degraded.get("reason", "").split(",")):
            name = node["metadata"]["name"]
            click.echo(f"warning: node {name} cannot isolate its pods: {degraded.get('message', '')}", err=True)

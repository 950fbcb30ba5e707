"""The settings of a user's namespace that `add` can change at any time: its isolation and its priorities."""

from collections.abc import Sequence
from contextlib import AsyncExitStack, suppress

import click

from windlass import ForbiddenError, WindlassError
from windlass.apis import resources as api
from windlass.client import Client
from windlass.objects import annotations_of, find_condition
from windlass_users.access import CREATED_FOR, PRIORITIES, find
from windlass_users.tokens import User

POLICY = "windlass-isolation"
OWN_PODS_ONLY = {"podSelector": {}, "policyTypes": ["Ingress"], "ingress": [{"from": [{"podSelector": {}}]}]}
NOT_ENFORCING = {"NftablesUnavailable", "NotRoot", "PoliciesNotEnforced"}
"""The reasons of a Node's condition NetworkDegraded with which NetworkPolicies have no effect."""


async def check_priorities(client: Client, names: Sequence[str]) -> None:
    """Raise an error unless all PriorityClasses exist."""
    for name in filter(None, names):
        if not await find(client, api.PRIORITYCLASSES, name):
            raise WindlassError(f"there is no PriorityClass {name}; `windlass get priorityclasses` lists them")


async def grant_priorities(client: Client, user: User, names: Sequence[str], undo: AsyncExitStack) -> str:
    """Replace the priorities of a user's namespace, and return a line about them."""
    before = annotations_of(await client.get(api.NAMESPACES, user.namespace)).get(PRIORITIES)
    granted = sorted(set(filter(None, names)))
    await set_priorities(client, user.namespace, " ".join(granted))
    undo.push_async_callback(set_priorities, client, user.namespace, before)
    return f"namespace {user.namespace} is granted these priorities: {', '.join(granted) or 'none'}"


async def set_priorities(client: Client, namespace: str, text: str | None) -> None:
    """Write a namespace's list of priorities, or with None remove it."""
    await client.patch(api.NAMESPACES, namespace, {"metadata": {"annotations": {PRIORITIES: text}}})


async def isolate(client: Client, user: User, undo: AsyncExitStack) -> str:
    """Let only the pods of a user's namespace connect to its pods, and return a line about that."""
    found = await find(client, api.NETWORKPOLICIES, POLICY, user.namespace)
    if not found:
        policy = {"metadata": {"name": POLICY, "labels": {CREATED_FOR: user.name}}, "spec": OWN_PODS_ONLY}
        await client.create(api.NETWORKPOLICIES, policy, user.namespace)
        undo.push_async_callback(client.delete, api.NETWORKPOLICIES, POLICY, user.namespace)
    elif found["spec"] != OWN_PODS_ONLY:
        raise WindlassError(
            f"the NetworkPolicy {user.namespace}/{POLICY} has other rules; delete it, or omit --isolate"
        )
    with suppress(ForbiddenError):
        await _warn_of_open_nodes(client)
    return f"namespace {user.namespace} is isolated from the pods of other namespaces"


async def _warn_of_open_nodes(client: Client) -> None:
    for node in (await client.list(api.NODES))["items"]:
        degraded = find_condition((node.get("status") or {}).get("conditions"), "NetworkDegraded") or {}
        if degraded.get("status") == "True" and NOT_ENFORCING & set(degraded.get("reason", "").split(",")):
            name = node["metadata"]["name"]
            click.echo(f"warning: node {name} cannot isolate its pods: {degraded.get('message', '')}", err=True)

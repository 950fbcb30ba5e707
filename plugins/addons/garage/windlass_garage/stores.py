"""The operator of the FileStore."""

import secrets
from collections.abc import Sequence
from contextlib import suppress

from windlass import NotFoundError, Obj
from windlass.aio import every
from windlass.apis.resources import DAEMONSETS, NODES, PODS, SECRETS, SERVICES
from windlass.client import Client
from windlass.objects import is_condition_true
from windlass.operators import Handling, Operator, TemporaryError
from windlass_garage import manifests
from windlass_garage.admin import GarageError, find_admins
from windlass_garage.copies import Comparison, members_of, needs_comparison, next_members, situation_of
from windlass_garage.layout import Plan, plan_layout, reachable
from windlass_garage.names import JOINED, RPC_PORT, STORES, SYSTEM
from windlass_garage.survey import Server, take_survey

SURVEY_SECONDS = 4
STRATEGIC = "application/strategic-merge-patch+json"
MIN_FREE_FRACTION = 0.15
"""A node starts to evict pods at 10%, and its control plane needs the disk too."""

operator = Operator("garage-store", STORES, owns=[DAEMONSETS, SERVICES])
_comparisons: dict[str, Comparison] = {}
"""By the store's UID. A new manager starts its own."""


@operator.reconcile
async def deploy(it: Handling[Obj]) -> None:
    """Run a server on each node."""
    await it.own(SECRETS, manifests.secret(secrets.token_hex(32)), once=True)
    service = await it.own(SERVICES, manifests.service(it.obj.get("status", {}).get("address", "")))
    daemon_set = await it.own(DAEMONSETS, manifests.daemon_set(it.obj))
    it.status["address"] = service["spec"]["clusterIP"]
    it.status["readyServers"] = daemon_set.get("status", {}).get("numberReady", 0)


@operator.timer(seconds=SURVEY_SECONDS)
async def supervise(it: Handling[Obj]) -> None:
    """Report the members, connect the servers, and keep the layout in line with the nodes."""
    client = it.context.client
    servers = await take_survey(await find_admins(client))
    known_version = it.obj.get("status", {}).get("layoutVersion", 0)
    current = reachable(servers) if servers and servers[0].layout_version >= known_version else []
    members = next_members(members_of(it.obj), current, is_compared=False)
    wanted = await _wanted_nodes(client, it.obj, {server.node for server in servers} | {one["node"] for one in members})
    plan = plan_layout(servers, wanted, known_version=known_version, lost=it.obj["spec"].get("lostMembers", ()))
    it.status["members"] = members
    it.status["obstacle"] = plan.obstacle or None
    it.status["fullNodes"] = sorted(server.node for server in current if _is_full(server)) or None
    it.status["layoutVersion"] = current[0].layout_version if current else known_version
    try:
        await _connect(servers)
        await _change_layout(servers, plan)
        await _admit_clients(client, current)
        if await _is_compared(it, members, current):
            it.status["members"] = next_members(members, current, is_compared=True)
    except GarageError as error:
        raise TemporaryError(str(error), delay_seconds=SURVEY_SECONDS) from error


def _is_full(server: Server) -> bool:
    return server.id in server.roles and server.free_bytes < MIN_FREE_FRACTION * server.total_bytes


async def _wanted_nodes(client: Client, store: Obj, names: set[str]) -> set[str]:
    wanted = set()
    for name in names:
        with suppress(NotFoundError):
            if manifests.is_selected(await client.get(NODES, name), store["spec"]):
                wanted.add(name)
    return wanted


async def _connect(servers: Sequence[Server]) -> None:
    """Garage retries only the addresses that it knows, and a pod gets a new one with each boot."""
    calls = []
    for server in servers:
        peers = [f"{peer.id}@{peer.admin.host}:{RPC_PORT}" for peer in servers if peer.id not in server.connected]
        if peers:
            calls.append(server.admin.call("ConnectClusterNodes", peers))
    await every(*calls)


async def _change_layout(servers: Sequence[Server], plan: Plan) -> None:
    if plan.roles:
        admin = servers[0].admin
        await admin.call("RevertClusterLayout", {})  # an interrupted change may have left its roles
        await admin.call("UpdateClusterLayout", {"roles": plan.roles})
        await admin.call("ApplyClusterLayout", {"version": servers[0].layout_version + 1})
    elif plan.skip:
        await servers[0].admin.call("ClusterLayoutSkipDeadNodes", plan.skip)


async def _admit_clients(client: Client, servers: Sequence[Server]) -> None:
    patch = {"status": {"conditions": [{"type": JOINED, "status": "True"}]}}
    for server in servers:
        pod = server.admin.pod
        has_joined = server.id in server.roles and not server.acknowledged
        if has_joined and not is_condition_true(pod["status"].get("conditions"), JOINED):
            name = pod["metadata"]["name"]
            await client.patch(PODS, name, patch, SYSTEM, patch_type=STRATEGIC, subresource="status")


async def _is_compared(it: Handling[Obj], members: Sequence[Obj], servers: Sequence[Server]) -> bool:
    """Start or follow a comparison of the servers, if a member needs one. Return whether it has just ended."""
    uid = it.obj["metadata"]["uid"]
    comparison = _comparisons.pop(uid, None)
    situation = situation_of(servers)
    if situation is None or not needs_comparison(members):
        return False
    if comparison is None or comparison.situation != situation:
        for server in servers:
            await server.admin.call_local("LaunchRepairOperation", {"repairType": "tables"})
            await server.admin.call_local("RetryBlockResync", {"all": True})
        _comparisons[uid] = Comparison(situation)
        return False
    lists = await every(*(server.admin.call_local("ListWorkers", {}) for server in servers))
    comparison = comparison.advanced([worker for workers in lists for worker in workers], it.context.clock.monotonic())
    if not comparison.is_done:
        _comparisons[uid] = comparison
    return comparison.is_done

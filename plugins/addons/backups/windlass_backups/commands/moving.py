"""Creates VolumeMoves and follows them, for every command that moves volumes."""

import asyncio
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

import click

from windlass import ApiError, ForbiddenError, Obj, WindlassError
from windlass.apis.resources import (
    DEPLOYMENTS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    STATEFULSETS,
)
from windlass.client import Client
from windlass.plugin.node_workers import is_holder_pod
from windlass_backups.commands import session
from windlass_backups.commands.docker_volumes import wait_for_docker
from windlass_backups.commands.earlier_moves import running_moves
from windlass_backups.lookups import by_name, items
from windlass_backups.moves.groups import Inventory
from windlass_backups.moves.model import MovePhase, claim_names, phase_of, volumes_of
from windlass_backups.names import MOVES
from windlass_kinds.objects.volumes import is_remote, storage_class_of

POD_START_SECONDS = 60.0


@dataclass(frozen=True, slots=True)
class Group:
    """Claims that share pods and a node, so that one VolumeMove of the first moves them all.

    A remote claim is alone, and its node is ''.
    """

    namespace: str
    claims: Sequence[Obj]
    node: str
    is_node_ready: bool

    def request(self, **spec: object) -> Obj:
        """Return the VolumeMove, with further fields of its spec."""
        return move_request(self.namespace, {"claimName": self.claims[0]["metadata"]["name"], **spec})


def move_request(namespace: str, spec: Obj) -> Obj:
    """Return a VolumeMove. Empty fields of the spec are left out."""
    return {
        "apiVersion": MOVES.api_version,
        "kind": "VolumeMove",
        "metadata": {"generateName": f"{spec['claimName']}-", "namespace": namespace},
        "spec": {field: value for field, value in spec.items() if value},
    }


async def find_groups(client: Client, namespace: str = "") -> list[Group]:
    """Return the claims that are tied to one node, of a namespace or of all."""
    volumes = by_name(await items(client, PERSISTENTVOLUMES))
    nodes = by_name(await items(client, NODES))
    claims = await items(client, PERSISTENTVOLUMECLAIMS, namespace)
    groups: list[Group] = []
    for name in sorted({claim["metadata"]["namespace"] for claim in claims}):
        own = by_name(claim for claim in claims if claim["metadata"]["namespace"] == name)
        workloads = [*await items(client, STATEFULSETS, name), *await items(client, DEPLOYMENTS, name)]
        groups += _groups_of(name, Inventory(own, await items(client, PODS, name), workloads, volumes, nodes))
    return groups


def _groups_of(namespace: str, inventory: Inventory) -> Iterator[Group]:
    seen: set[str] = set()
    for name in inventory.claims:
        node = inventory.node_of(name)
        if node and name not in seen and inventory.is_movable(name):
            members = inventory.group_of(name)
            seen.update(members)
            yield Group(namespace, [inventory.claims[member] for member in members], node, inventory.is_ready(node))


async def run_moves(client: Client, requests: Sequence[Obj], timeout_seconds: float | None) -> None:
    """Run moves at the same time, with progress. Raises WindlassError, once all have ended, if any has failed.

    A request may be a move that exists.
    """
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(_failure_of(client, request, timeout_seconds)) for request in requests]
    failures = [task.result() for task in tasks if task.result()]
    if failures:
        raise WindlassError("\n".join(failures))


async def _failure_of(client: Client, request: Obj, timeout_seconds: float | None) -> str:
    """Run a move, and return why it failed, or ''."""
    subject = f"claim {request['metadata']['namespace']}/{request['spec']['claimName']}"
    try:
        started = await _start(client, request)
        move = await session.follow_task(client, MOVES, started, timeout_seconds)
        if phase_of(move) == MovePhase.FAILED:
            return f"{subject} did not get a new volume: {move['status'].get('message')}"
        for entry in volumes_of(move):
            place = await _place_of(client, move, entry)
            click.echo(f"persistentvolumeclaim/{entry['claimName']} has a new volume {place}")
            click.echo(f"  its old copy is kept until you run `windlass volumes discard {entry['oldVolume']}`")
            for warning in entry.get("warnings", ()):
                click.echo(f"warning: {warning}", err=True)
            await wait_for_docker(client, move["metadata"]["namespace"], entry["claimName"])
        await _report_class(client, request)
        await _wait_for_pods(client, move)
    except WindlassError as error:
        if not (isinstance(error, ApiError) and error.namespace_is_going):
            return f"{subject}: {error}"
        click.echo(f"{subject} is skipped, because its namespace is being deleted", err=True)
    return ""


async def _start(client: Client, request: Obj) -> Obj:
    """Create a move, unless an interrupted command has done so."""
    if "uid" in request["metadata"]:
        return request
    for running in await running_moves(client, request["metadata"]["namespace"], request["spec"]):
        if running["spec"]["claimName"] == request["spec"]["claimName"]:
            return running
    return await client.create(MOVES, request)


async def _place_of(client: Client, move: Obj, entry: Obj) -> str:
    with suppress(ForbiddenError):
        volume = await client.get(PERSISTENTVOLUMES, entry["newVolume"])
        if is_remote(volume):
            return f"in StorageClass {storage_class_of(volume)}"
    return f"on node {move['status']['node']}"


async def _report_class(client: Client, request: Obj) -> None:
    """Name the immutable fields that have changed."""
    wanted = request["spec"].get("storageClassName")
    if not wanted:
        return
    claim = await client.get(PERSISTENTVOLUMECLAIMS, request["spec"]["claimName"], request["metadata"]["namespace"])
    modes = ", ".join(claim["spec"]["accessModes"])
    click.echo(f"  it has the class {wanted} and the access mode {modes}; if its manifest names others, update that")


async def _wait_for_pods(client: Client, move: Obj) -> None:
    """Wait a while for the pods to start. They can fail for reasons of their own, so that is only a warning."""
    namespace = move["metadata"]["namespace"]
    claims = [entry["claimName"] for entry in volumes_of(move)]
    deadline = time.monotonic() + POD_START_SECONDS
    while True:
        pending = await items(client, PODS, namespace, field_selector="status.phase=Pending")
        names = [
            pod["metadata"]["name"]
            for pod in pending
            if not claim_names(pod).isdisjoint(claims) and not is_holder_pod(pod)
        ]
        if not names:
            return
        if time.monotonic() > deadline:
            click.echo(f"warning: a pod has not started; run `windlass why pod/{names[0]} -n {namespace}`", err=True)
            return
        await asyncio.sleep(session.POLL_SECONDS)

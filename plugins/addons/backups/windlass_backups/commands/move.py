"""`windlass volumes move` and `discard`."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime

import click

from windlass import ApiError, ForbiddenError, NotFoundError, Obj, WindlassError
from windlass.apis.resources import NODES, PERSISTENTVOLUMES
from windlass.client import Client
from windlass.commands import Connection, confirm, is_interactive
from windlass.objects import annotations_of
from windlass_backups.commands import session
from windlass_backups.commands.earlier_moves import completed_move, is_for, running_moves
from windlass_backups.commands.moving import Group, find_groups, run_moves
from windlass_backups.last_good import last_good
from windlass_backups.lookups import by_name, find, items
from windlass_backups.moves.model import LEFT_UNSENT, is_old_copy
from windlass_backups.names import BACKUPS, REPOSITORIES
from windlass_backups.state import backups_of
from windlass_backups.wording import describe_backup, describe_unsent
from windlass_kinds.objects.docker_volumes import DOCKER_VOLUME
from windlass_kinds.objects.volumes import PROVISIONED_BY, is_remote, unsent_writes

PROBE_SECONDS = 2.0


@click.command()
@click.argument("claim", default="")
@click.option("--from-node", default="", help="Move all claims of this node, in every namespace.")
@click.option("--to-node", default="", help="The target.  [default: any other node that suits the pods]")
@click.option(
    "--storage-class", "--to-class", default="", help="Move the claim into this StorageClass, local or remote."
)
@click.option("--from-backup", is_flag=True, help="The node is lost: use the last good backup, and lose later writes.")
@click.option(
    "--force",
    is_flag=True,
    help="Ignore PodDisruptionBudgets, and delete pods that no controller replaces. "
    "With --from-backup, accept a running node, an empty backup, and files that a node has not uploaded.",
)
@session.timeout_option
@session.namespace_option
@session.connected
async def move(  # noqa: PLR0913 - one per option
    *,
    client: Client,
    connection: Connection,
    claim: str,
    from_node: str,
    to_node: str,
    storage_class: str,
    from_backup: bool,
    force: bool,
    timeout_seconds: float | None,
    namespace: str,
) -> None:
    """Move a claim's volume and its pods to another node, with the other claims that those pods have there.

    From a running node nothing is lost, and the pods are down during a last backup and its restore. From a lost node
    the last good backup is used, after a confirmation. The old copy is kept either way.

    With --storage-class, the claim gets a volume of that class, and its pods need no other node.
    """
    if bool(claim) == bool(from_node):
        raise click.UsageError("give either a claim or --from-node")
    if from_node and storage_class:
        raise click.UsageError("--storage-class applies to one claim; name it instead of --from-node")
    if not await items(client, REPOSITORIES, metadata_only=True):
        raise WindlassError("volumes move through a backup repository; add one with `windlass volumes repository add`")
    options: Obj = {"nodeName": to_node, "storageClassName": storage_class, "fromBackup": from_backup, "force": force}
    if claim:
        moves = await _moves_of_claim(client, session.namespace_of(connection, namespace), claim, options)
    else:
        moves = await _moves_of_node(client, from_node, options)
    await run_moves(client, moves, timeout_seconds)


async def _moves_of_claim(client: Client, namespace: str, claim: str, options: Obj) -> list[Obj]:
    running = await running_moves(client, namespace, options)
    # This comes first, because the claim does not exist while its move replaces it.
    resumed = [move for move in running if is_for(move, namespace, claim)]
    if resumed:
        return resumed[:1]
    storage_class = options["storageClassName"]
    # Repeating a command whose move has finished succeeds, and moves nothing.
    if (options["nodeName"] or storage_class) and not options["fromBackup"]:
        completed = await completed_move(client, namespace, claim, options)
        if completed:
            click.echo(
                f"persistentvolumeclaim/{claim} was moved already, by volumemove/{completed['metadata']['name']}"
            )
            return []
    group = await _group_of(client, namespace, claim, storage_class)
    if storage_class:
        options = options | {"claimName": claim}
    return await _requests(client, [group], options)


async def _moves_of_node(client: Client, node: str, options: Obj) -> list[Obj]:
    running = await running_moves(client, "", options)
    resumed = [move for move in running if (move.get("status") or {}).get("sourceNode") == node]
    groups = [
        group
        for group in await find_groups(client)
        if group.node == node
        and not any(is_for(move, group.namespace, group.claims[0]["metadata"]["name"]) for move in resumed)
    ]
    if groups:
        return resumed + await _requests(client, groups, options)
    if not resumed:
        await client.get(NODES, node)  # a misspelled name must be an error
        click.echo(f"node/{node} has no volume of a claim")
    return resumed


async def _requests(client: Client, groups: Sequence[Group], options: Obj) -> list[Obj]:
    """Return the moves for groups of one node. Raises WindlassError unless the user accepts what they lose."""
    from_backup = options["fromBackup"]
    if from_backup and not options["force"]:
        await _check_not_running(client, groups[0])
    if from_backup or (groups[0].node and not groups[0].is_node_ready):
        losses = await _describe_losses(client, groups)
        click.echo(losses, err=True)
        if not from_backup:
            _confirm(groups[0].node, losses)
        options = options | {"fromBackup": True}
    return [group.request(**options) for group in groups]


async def _group_of(client: Client, namespace: str, claim: str, storage_class: str) -> Group:
    found = await session.get_claim(client, claim, namespace)
    for group in await find_groups(client, namespace):
        if claim in by_name(group.claims):
            return group
    if storage_class:
        return Group(namespace, [found], "", is_node_ready=False)
    raise WindlassError(
        f"claim {claim} cannot be moved: it has no volume that is tied to one node, or belongs to a pod. "
        "A remote volume follows its pods; to move it to other storage, give --storage-class"
    )


async def _check_not_running(client: Client, group: Group) -> None:
    """Reject a needless loss, as when the command is repeated. A node stays Ready for a while after it has failed."""
    if not group.is_node_ready:
        return
    try:
        async with asyncio.timeout(PROBE_SECONDS):
            await client.raw("GET", f"/api/v1/nodes/{group.node}/proxy/healthz")
    except ForbiddenError:
        pass  # without the probe, the Ready condition decides
    except ApiError, TimeoutError:
        return
    advice = "Without --from-backup nothing is lost. If its disk has failed, add --force"
    raise WindlassError(f"the volume is on node {group.node}, which is running. {advice}")


async def _describe_losses(client: Client, groups: Sequence[Group]) -> str:
    lines = []
    now = datetime.now(UTC)
    for group in groups:
        backups = await items(client, BACKUPS, group.namespace)
        for claim in group.claims:
            name = claim["metadata"]["name"]
            subject = f"claim {group.namespace}/{name}"
            if group.node:
                subject += f" on node {group.node}"
            unsent = describe_unsent(name, unsent_writes(claim))
            if unsent:
                lines.append(f"warning: {unsent}")
            chosen = last_good(backups_of(name, backups), claim, now)
            if chosen is None:
                lines.append(f"{subject} has no good backup")
                continue
            lines.append(f"{subject} loses what was written after {describe_backup(chosen.backup, now)}")
            lines += [f"warning: {warning}" for warning in (chosen.objection, *chosen.warnings) if warning]
    return "\n".join(lines)


def _confirm(node: str, losses: str) -> None:
    """Ask whether a node that is not Ready is lost. Raises unless the user agrees."""
    if not is_interactive():
        raise WindlassError(f"node {node} is not Ready. Wait for it to return, or accept the loss with --from-backup")
    confirm(f"Node {node} is not Ready, but may return. Treat it as lost?", details=losses)


@click.command()
@click.argument("volume_name", metavar="VOLUME")
@click.option("--force", is_flag=True, help="Also if a node had files for it that its server lacked.")
@session.connected
async def discard(*, client: Client, volume_name: str, force: bool) -> None:
    """Delete the old copy that a move has left, and its data. `windlass why -A` lists such copies."""
    volume = await find(client, PERSISTENTVOLUMES, volume_name)
    if volume is None or not is_old_copy(volume):
        raise WindlassError(f"PersistentVolume {volume_name} is not the old copy of a moved claim, and was not deleted")
    unsent = annotations_of(volume).get(LEFT_UNSENT)
    if unsent and not force:
        advice = "Copy what you need from that node, and pass --force"
        raise WindlassError(f"PersistentVolume {volume_name} was not deleted. At its move, {unsent} {advice}")
    # With Retain, deleting the object would leave the data on the node.
    await client.update(
        PERSISTENTVOLUMES, {**volume, "spec": {**volume["spec"], "persistentVolumeReclaimPolicy": "Delete"}}
    )
    with suppress(NotFoundError):
        await client.delete(PERSISTENTVOLUMES, volume_name, uid=volume["metadata"]["uid"])
    if {DOCKER_VOLUME, "windlass.dev/retained"} <= annotations_of(volume).keys():
        name = annotations_of(volume)[DOCKER_VOLUME].partition("-replaced-")[0]
        click.echo(
            f"persistentvolume/{volume_name} discarded; Docker keeps its data: in the volume {name}-replaced-* after "
            f"a restore on the same node, and otherwise in {name} on the old node"
        )
    elif PROVISIONED_BY in annotations_of(volume) and is_remote(volume):
        click.echo(f"persistentvolume/{volume_name} discarded; its provisioner deletes the data")
    elif PROVISIONED_BY in annotations_of(volume):
        click.echo(f"persistentvolume/{volume_name} discarded; its node deletes the data as soon as it is Ready")
    else:
        click.echo(f"persistentvolume/{volume_name} discarded; no provisioner created it, so delete its data by hand")

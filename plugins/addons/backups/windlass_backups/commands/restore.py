"""`windlass volumes restore`."""

from contextlib import suppress
from datetime import UTC, datetime

import click

from windlass import ForbiddenError, Obj, WindlassError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, STORAGECLASSES
from windlass.client import Client
from windlass.commands import Connection
from windlass.objects import annotations_of, is_being_deleted
from windlass_backups.commands import session
from windlass_backups.commands.docker_volumes import wait_for_docker
from windlass_backups.commands.earlier_moves import is_for, running_moves
from windlass_backups.commands.moving import move_request, run_moves
from windlass_backups.docker_volumes import moving_in
from windlass_backups.last_good import last_good
from windlass_backups.lookups import find, items
from windlass_backups.names import (
    BACKUPS,
    GROUP,
    METADATA_LOST,
    RESTORE_NOW,
    RESTORES,
    Phase,
    is_incomplete,
    is_stored,
    phase_of,
)
from windlass_backups.state import backups_of
from windlass_backups.storage_classes import access_modes_in
from windlass_backups.wording import describe_backup, describe_task
from windlass_kinds.objects.volumes import is_bound, is_owned, requested

ADVICE = "`windlass volumes list -n {}` shows the backups"
FORMER_NAMESPACE = "If the namespace was created again, see `kubectl explain backuprepository.spec.formerNamespaces`"


@click.command()
@click.argument("claim")
@click.option("--to", "target", required=True, metavar="NEW_CLAIM", help="The claim to create.")
@click.option("--backup", "backup_name", default="", help="The VolumeBackup.  [default: the claim's last good one]")
@click.option("--storage-class", default="", help="The new claim's StorageClass.  [default: that of CLAIM]")
@click.option("--size", default="", help="The new claim's size, such as 20Gi.  [default: that of CLAIM]")
@click.option("--lazy", is_flag=True, help="Do not wait: restore on the node of the first pod that uses the claim.")
@click.option(
    "--overwrite", is_flag=True, help="If NEW_CLAIM exists, restart its pods on a new volume. The old one is kept."
)
@session.timeout_option
@session.namespace_option
@session.connected
async def restore(  # noqa: PLR0913 - one per option
    *,
    client: Client,
    connection: Connection,
    claim: str,
    target: str,
    backup_name: str,
    storage_class: str,
    size: str,
    lazy: bool,
    overwrite: bool,
    timeout_seconds: float | None,
    namespace: str,
) -> None:
    """Restore a backup of CLAIM, which need not exist any more, into a new claim."""
    namespace = session.namespace_of(connection, namespace)
    if backup_name:
        backup = await _named_backup(client, namespace, claim, backup_name)
    else:
        backup = await _last_good_backup(client, namespace, claim)
    options = {"backupName": backup["metadata"]["name"]}
    # The claim does not exist while its move replaces it.
    resumed = [move for move in await running_moves(client, namespace, options) if is_for(move, namespace, target)]
    found = await find(client, PERSISTENTVOLUMECLAIMS, target, namespace)
    exists = bool(resumed or found)
    if found and not is_bound(found) and not resumed:
        exists = not _is_being_restored(found, _new_claim(backup, target, storage_class, size, lazy=lazy))
    if exists and not overwrite:
        raise WindlassError(f"claim {target} exists, and was not changed; give another name, or use --overwrite")
    if exists and (storage_class or size or lazy):
        raise click.UsageError("--storage-class, --size and --lazy apply only to a new claim")
    click.echo(f"restoring {describe_backup(backup, datetime.now(UTC))}", err=True)
    if exists:
        request = move_request(namespace, {"claimName": target, **options})
        await run_moves(client, resumed[:1] or [request], timeout_seconds)
        return
    wanted = _new_claim(backup, target, storage_class, size, lazy=lazy)
    if storage_class:
        with suppress(ForbiddenError):
            described = await find(client, STORAGECLASSES, storage_class)
            wanted["spec"]["accessModes"] = access_modes_in(described or {}, wanted["spec"]["accessModes"])
    created = found or await client.create(PERSISTENTVOLUMECLAIMS, wanted)
    if lazy:
        click.echo(f"persistentvolumeclaim/{target} created")
        return
    await _wait_until_restored(client, created, timeout_seconds)
    await wait_for_docker(client, namespace, target)
    click.echo(f"persistentvolumeclaim/{target} restored")


async def _last_good_backup(client: Client, namespace: str, claim: str) -> Obj:
    backups = backups_of(claim, await items(client, BACKUPS, namespace))
    chosen = last_good(backups, await find(client, PERSISTENTVOLUMECLAIMS, claim, namespace), datetime.now(UTC))
    if chosen is None:
        raise WindlassError(f"claim {claim} has no good backup; {ADVICE.format(namespace)}. {FORMER_NAMESPACE}")
    if chosen.objection:
        raise WindlassError(f"{chosen.objection}; choose one with --backup")
    for warning in chosen.warnings:
        click.echo(f"warning: {warning}", err=True)
    return chosen.backup


async def _named_backup(client: Client, namespace: str, claim: str, backup_name: str) -> Obj:
    advice = ADVICE.format(namespace)
    backup = await find(client, BACKUPS, backup_name, namespace)
    if backup is None or backup["spec"]["claimName"] != claim:
        raise WindlassError(f"claim {claim} has no backup {backup_name}; {advice}")
    if not is_stored(backup):
        raise WindlassError(f"backup {backup_name} is {phase_of(backup)}, and cannot be restored; {advice}")
    if is_incomplete(backup):
        click.echo(f"warning: backup {backup_name}: {backup['status']['message']}", err=True)
    return backup


def _new_claim(backup: Obj, name: str, storage_class: str, size: str, *, lazy: bool) -> Obj:
    former = backup["status"]["claim"]
    metadata: Obj = {"name": name, "namespace": backup["metadata"]["namespace"]}
    if name == backup["spec"]["claimName"]:  # under another name, the labels could make it pass for the original
        metadata["labels"] = former.get("labels") or {}
        metadata["annotations"] = moving_in(former.get("dockerVolume", ""))
    if not lazy:
        metadata.setdefault("annotations", {})[RESTORE_NOW] = "true"
    spec = {
        "accessModes": former["accessModes"],
        "volumeMode": former.get("volumeMode", "Filesystem"),
        "resources": {"requests": {"storage": size or former["storage"]}},
        "dataSourceRef": {"apiGroup": GROUP, "kind": "VolumeBackup", "name": backup["metadata"]["name"]},
    }
    class_name = storage_class or former.get("storageClassName")
    if class_name:
        spec["storageClassName"] = class_name
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


def _is_being_restored(claim: Obj, wanted: Obj) -> bool:
    """Return whether an interrupted run of the same command has created an unbound claim."""
    if is_being_deleted(claim) or requested(claim) != requested(wanted):
        return False
    if RESTORE_NOW not in annotations_of(claim) or RESTORE_NOW not in annotations_of(wanted):
        return False
    fields = wanted["spec"].keys() & {"dataSourceRef", "storageClassName"}
    return all(claim["spec"].get(field) == wanted["spec"][field] for field in fields)


async def _wait_until_restored(client: Client, claim: Obj, timeout_seconds: float | None) -> None:
    follower = session.Follower(client, PERSISTENTVOLUMECLAIMS, claim, timeout_seconds)
    name = claim["metadata"]["name"]
    namespace = claim["metadata"]["namespace"]

    async def is_restored(current: Obj) -> bool:
        for task in await items(client, RESTORES, namespace, field_selector=f"spec.claimName={name}"):
            if not is_owned(task, claim):
                continue  # of an earlier claim with this name
            if is_bound(current):
                if (task.get("status") or {}).get("reason") == METADATA_LOST:
                    click.echo(f"warning: {task['status']['message']}", err=True)
                break
            if phase_of(task) == Phase.FAILED:
                cause = task["status"].get("message")
                raise WindlassError(
                    f"the restore failed, and claim {name} stays Pending; delete it to stop further attempts: {cause}"
                )
            follower.show(describe_task(task))
        return is_bound(current)

    await follower.until(is_restored)

"""`windlass volumes backup`."""

from contextlib import suppress
from datetime import UTC, datetime

import click

from windlass import ForbiddenError, NotFoundError, Obj, WindlassError
from windlass.client import Client
from windlass.clock import is_future, parse_rfc3339
from windlass.commands import Connection
from windlass_backups.cluster.timing import CONDITION, is_due
from windlass_backups.commands import session
from windlass_backups.lookups import items
from windlass_backups.names import BACKUPS, REPOSITORIES, Phase, phase_of
from windlass_backups.wording import mebibytes
from windlass_backups.writers.identity import CONDITION as WRITABLE


@click.command()
@click.argument("claim")
@click.option("--repository", default="", help="The BackupRepository.  [default: the oldest that covers the claim]")
@session.timeout_option
@session.namespace_option
@session.connected
async def backup(
    *,
    client: Client,
    connection: Connection,
    claim: str,
    repository: str,
    timeout_seconds: float | None,
    namespace: str,
) -> None:
    """Back up the volume of a claim, and wait for the result."""
    namespace = session.namespace_of(connection, namespace)
    await session.get_claim(client, claim, namespace)
    request = {
        "apiVersion": BACKUPS.api_version,
        "kind": "VolumeBackup",
        "metadata": {"generateName": f"{claim}-", "namespace": namespace},
        "spec": {"claimName": claim} | ({"repository": repository} if repository else {}),
    }
    created = await client.create(BACKUPS, request)
    finished = await session.follow_task(client, BACKUPS, created, timeout_seconds)
    status = finished["status"]
    if phase_of(finished) == Phase.FAILED:
        raise WindlassError(f"the backup of claim {claim} failed: {status.get('message') or status.get('reason')}")
    details = f"{mebibytes(status.get('sizeBytes', 0))} in repository {status.get('repository')}"
    if status.get("pauseMilliseconds"):
        details += f", paused for {status['pauseMilliseconds']} ms"
    click.echo(f"volumebackup/{finished['metadata']['name']} succeeded: {details}")
    with suppress(ForbiddenError, NotFoundError):  # tenants cannot read repositories
        await _wait_for_cluster_backup(client, finished, timeout_seconds)


async def _wait_for_cluster_backup(client: Client, finished: Obj, timeout_seconds: float | None) -> None:
    """Wait until `restore-cluster` would find the claim."""
    repository = await client.get(REPOSITORIES, finished["status"]["repository"])
    of_claim = f"spec.claimName={finished['spec']['claimName']}"
    backups = await items(client, BACKUPS, finished["metadata"]["namespace"], field_selector=of_claim)
    follower = session.Follower(client, REPOSITORIES, repository, timeout_seconds)

    async def is_settled(current: Obj) -> bool:
        # The manager has written both times. Its clock may differ from this machine's, or have been set back since.
        now = datetime.now(UTC)
        last = current["status"].get("lastClusterBackupTime")
        written = map(parse_rfc3339, filter(None, (finished["status"]["startTime"], last)))
        now = max((time for time in written if not is_future(time, now)), default=now)
        if not current["spec"].get("includeCluster", True):
            return True
        if not is_due(current, backups, now):
            if last and last < finished["status"]["startTime"]:
                advice = "to save later changes, repeat this command in a minute"
                click.echo(f"warning: the cluster's objects were saved at {last}, and not again; {advice}", err=True)
            return True
        for condition in current["status"].get("conditions") or ():
            if condition["type"] in ("Ready", WRITABLE, CONDITION) and condition["status"] == "False":
                click.echo(f"warning: the cluster itself is not backed up: {condition['message']}", err=True)
                return True
        follower.show("backing up the cluster's objects and keys")
        return False

    await follower.until(is_settled)

"""Checks the remote volumes that a restored cluster has kept, and fills a claim whose directory is lost.

Only a mount shows whether a volume is there, and no pod mounts an unused claim. A lost directory is replaced as
`volumes restore --overwrite` does it: the claim gets a new one, so nothing on the server is ever overwritten.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime

import click

from windlass import NotFoundError, Obj, Resource, WindlassError
from windlass.apis.resources import EVENTS, NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS
from windlass.client import Client
from windlass.objects import annotations_of, find_condition, is_being_deleted
from windlass.plugin.node_workers import holder_pod_spec
from windlass_backups.builtin_objects import is_short_lived
from windlass_backups.cluster.claims import LOST, LOST_WRITES, is_on_node
from windlass_backups.commands.moving import move_request, run_moves
from windlass_backups.controllers.placement import users_among
from windlass_backups.last_good import LastGood, last_good
from windlass_backups.lookups import by_name, items
from windlass_backups.moves.model import claim_names
from windlass_backups.names import BACKUPS, FINISHED, RESTORES, TEMPORARY, Phase, phase_of
from windlass_backups.state import backups_of
from windlass_backups.storage_classes import is_rclone_volume
from windlass_backups.wording import describe_backup, describe_task
from windlass_kinds.objects.volumes import READ_WRITE_ONCE_POD, is_bound

POLL_SECONDS = 0.5
FILL_SECONDS = 3600.0
MAX_CONCURRENT = 20
"""Each check takes one of a node's 110 pods."""
DIRECTORY_IS_LOST = "is missing or incomplete"
"""In the remote driver's error NotFound, which it gives only for a share that has its marker. Events have no reason."""


async def check_kept_claims(client: Client, idle_seconds: float) -> bool:
    """Report each claim that has a remote volume, and return whether all have their data. Never call it in a drill."""
    nodes = await items(client, NODES)
    volumes = by_name(await items(client, PERSISTENTVOLUMES))
    slots = asyncio.Semaphore(MAX_CONCURRENT)

    async def check(claim: Obj, volume: Obj) -> bool:
        async with slots:
            return await _Check(client, claim, volume, idle_seconds).run()

    checks = []
    claims = await items(client, PERSISTENTVOLUMECLAIMS)
    async with asyncio.TaskGroup() as group:
        for claim in claims:
            volume = volumes.get(claim["spec"].get("volumeName", ""))
            if volume is None or not is_bound(claim) or is_short_lived(claim) or is_being_deleted(claim):
                continue
            if LOST not in annotations_of(volume) and not is_on_node(volume, nodes):
                checks.append(group.create_task(check(claim, volume)))
    return all(task.result() for task in checks)


class _Check:
    """The check of one claim."""

    def __init__(self, client: Client, claim: Obj, volume: Obj, idle_seconds: float) -> None:
        self._client = client
        self._claim = claim
        self._volume = volume
        self._idle_seconds = idle_seconds
        self._name: str = claim["metadata"]["name"]
        self._namespace: str = claim["metadata"]["namespace"]
        self._obstacle = ""

    async def run(self) -> bool:
        """Print the result, and return whether the claim has its data."""
        try:
            self._print(await self._check())
        except WindlassError as error:
            self._print(f"did not come back: {error}")
            return False
        return True

    async def _check(self) -> str:
        if not await self._has_directory():
            return await self._fill()
        if is_rclone_volume(self._volume):
            await self._check_not_emptied()
        lost_writes = annotations_of(self._claim).get(LOST_WRITES)
        if lost_writes:
            raise WindlassError(f"its volume is there, but when the cluster was backed up, {lost_writes}")
        return "its remote volume is there"

    async def _has_directory(self) -> bool:
        """Mount the volume. Raises WindlassError if that shows neither the directory nor its loss."""
        async with self._mounting_pod() as pod, self._in_time("its volume cannot be mounted"):
            while True:
                status = (await self._client.get(PODS, pod["metadata"]["name"], self._namespace)).get("status") or {}
                if status.get("phase") in ("Running", "Succeeded"):
                    return True
                errors = await self._mount_errors(pod)
                if any(DIRECTORY_IS_LOST in error for error in errors):
                    return False
                scheduled = find_condition(status.get("conditions"), "PodScheduled") or {}
                self._note(errors[-1] if errors else status.get("message") or scheduled.get("message", ""))
                await asyncio.sleep(POLL_SECONDS)

    @asynccontextmanager
    async def _mounting_pod(self) -> AsyncIterator[Obj]:
        pods = await items(self._client, PODS, self._namespace)
        users = users_among(pod for pod in pods if self._name in claim_names(pod))
        if users and READ_WRITE_ONCE_POD in self._claim["spec"]["accessModes"]:
            yield users[0]  # no second pod may mount it
            return
        spec = holder_pod_spec(self._name)
        spec["tolerations"] = [{"operator": "Exists"}]
        if users:  # another node would take a ReadWriteOnce volume from the application
            spec["nodeName"] = users[0]["spec"]["nodeName"]
        async with self._temporary(PODS, spec) as holder:
            yield holder

    async def _mount_errors(self, pod: Obj) -> list[str]:
        selector = f"involvedObject.uid={pod['metadata']['uid']},type=Warning"
        events = await items(self._client, EVENTS, self._namespace, field_selector=selector)
        events.sort(key=lambda event: event.get("lastTimestamp") or "")
        # The application's own pod may have other claims.
        own = [volume["name"] for volume in pod["spec"]["volumes"] if self._is_own(volume)]
        return [
            event["message"]
            for event in events
            if event["reason"] != "FailedMount" or any(f'"{name}"' in event["message"] for name in own)
        ]

    def _is_own(self, volume: Obj) -> bool:
        return (volume.get("persistentVolumeClaim") or {}).get("claimName") == self._name

    async def _fill(self) -> str:
        chosen = await self._last_good()
        if chosen is None:
            raise WindlassError("its directory on the server is lost, and it has no good backup")
        self._print(f"its directory on the server is lost; restoring {self._describe(chosen)}", err=True)
        for warning in filter(None, (chosen.objection, *chosen.warnings)):
            click.echo(f"warning: {warning}", err=True)
        spec = {"claimName": self._name, "backupName": chosen.backup["metadata"]["name"]}
        try:
            await run_moves(self._client, [move_request(self._namespace, spec)], FILL_SECONDS)
        except WindlassError as error:
            raise WindlassError(f"{error}. Then run {self._restore_command()}") from error
        return f"restored as of {chosen.backup['status']['pointInTime']}"

    async def _check_not_emptied(self) -> None:
        """Raise WindlassError for an empty volume whose backup has files. In S3, that is all that shows a loss."""
        chosen = await self._last_good()
        if chosen is None or not chosen.backup["status"].get("sizeBytes"):
            return
        # Such a restore writes nothing, and its first step is to reject a volume that has files.
        spec = {"claimName": self._name, "backupName": chosen.backup["metadata"]["name"], "checkOnly": True}
        async with self._temporary(RESTORES, spec) as restore, self._in_time("its volume cannot be listed"):
            current = restore
            while phase_of(current) not in FINISHED:
                await asyncio.sleep(POLL_SECONDS)
                current = await self._client.get(RESTORES, restore["metadata"]["name"], self._namespace)
                self._obstacle = describe_task(current)
        if phase_of(current) == Phase.SUCCEEDED:
            advice = f"Unless its files were deleted on purpose, run {self._restore_command()}"
            raise WindlassError(f"its volume is empty, but {self._describe(chosen)} is not. {advice}")
        if current["status"].get("reason") != "NotEmpty":
            raise WindlassError(f"cannot check that its volume has files: {current['status'].get('message')}")

    async def _last_good(self) -> LastGood | None:
        backups = backups_of(self._name, await items(self._client, BACKUPS, self._namespace))
        return last_good(backups, self._claim, datetime.now(UTC))

    @asynccontextmanager
    async def _temporary(self, resource: Resource, spec: Obj) -> AsyncIterator[Obj]:
        metadata = {"generateName": "restore-check-", "labels": {TEMPORARY: "true"}}
        created = await self._client.create(resource, {"metadata": metadata, "spec": spec}, self._namespace)
        try:
            yield created
        finally:
            with suppress(NotFoundError):
                await self._client.delete(resource, created["metadata"]["name"], self._namespace)

    @asynccontextmanager
    async def _in_time(self, problem: str) -> AsyncIterator[None]:
        try:
            async with asyncio.timeout(self._idle_seconds):
                yield
        except TimeoutError:
            cause = self._obstacle.removesuffix(".") or f"no result within {self._idle_seconds:g} s"
            move = f"`windlass volumes move {self._name} -n {self._namespace} --storage-class CLASS --from-backup`"
            advice = f"Fix that and repeat this command, or if the server is lost, run {move}"
            raise WindlassError(f"{problem}: {cause}. {advice}") from None

    def _note(self, obstacle: str) -> None:
        if obstacle and obstacle != self._obstacle:
            self._obstacle = obstacle
            self._print(f"waiting for its volume: {obstacle}", err=True)

    def _restore_command(self) -> str:
        return f"`windlass volumes restore {self._name} --to {self._name} --overwrite -n {self._namespace}`"

    def _describe(self, chosen: LastGood) -> str:
        return describe_backup(chosen.backup, datetime.now(UTC))

    def _print(self, text: str, *, err: bool = False) -> None:
        click.echo(f"claim {self._namespace}/{self._name}: {text}", err=err)

"""One VolumeBackup or VolumeRestore on its node: its volume, its repository and its status."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import NoReturn

from windlass import ApiError, Obj, Resource, WindlassError
from windlass.aio import wait_event
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, SECRETS
from windlass.clock import rfc3339
from windlass.logs import get_logger
from windlass.objects import is_being_deleted, is_terminal
from windlass.plugin.node_workers import WorkerNode, is_holder_pod
from windlass_backups.builtin_objects import is_block, secret_data
from windlass_backups.names import HEARTBEAT_SECONDS, MAX_MESSAGE_CHARACTERS, SECRET_NAMESPACE, Phase, node_secret_name
from windlass_backups.restic.repository import Repository
from windlass_kinds.objects.volumes import claim_of, claims_of, unsent_writes

RETRY_SECONDS = 1.0
PROGRESS_SECONDS = 2.0
# An API server whose cache is behind does not know yet that the task is this node's.
MAX_DENIALS = 3
log = get_logger(__name__)


class TaskError(WindlassError):
    """Why a task has failed. `reason` is a CamelCase word."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


class WithdrawnError(Exception):
    """The task was deleted, or the manager has given up on it."""


class Task:
    """A task that is assigned to this node."""

    def __init__(self, node: WorkerNode, resource: Resource, obj: Obj) -> None:
        self.node = node
        self.resource = resource
        self.obj = obj
        self.uid: str = obj["metadata"]["uid"]
        self.namespace: str = obj["metadata"]["namespace"]
        self.name = f"{resource.plural}/{self.namespace}/{obj['metadata']['name']}"
        self.status: Obj = obj["status"]
        self.is_of_device = is_block(self.status.get("claim", {}))
        """Whether it is the backup of a block volume."""
        self.unsent: dict[str, str] = {}
        """What `note_unsent_writes` has found, by node."""
        self._progress: Obj = {}
        self._progressed = asyncio.Event()
        self._pods_changed = asyncio.Event()

    def notify_pods_changed(self) -> None:
        """Wake whatever waits for a condition of the node's pods."""
        self._pods_changed.set()
        self._pods_changed = asyncio.Event()

    def claim(self) -> str:
        """Return the claim that the node opens, which may be a clone. Raises TaskError."""
        for pod in self.node.pods():
            if pod["metadata"]["uid"] == self.status["pod"]["uid"] and not is_being_deleted(pod):
                volumes = {volume["name"]: volume for volume in pod["spec"]["volumes"]}
                return claim_of(pod, volumes[self.status["pod"]["volume"]])
        raise TaskError(
            "PodDeleted", f"pod {self.status['pod']['name']}, which held the volume, was deleted. Try again"
        )

    def directory(self) -> Path:
        """Return where the volume is mounted, or its block device. Raises WindlassError."""
        claim = self.claim()
        for mount in self.node.claim_mounts(self.namespace, claim):
            if mount.pod["metadata"]["uid"] == self.status["pod"]["uid"]:
                return Path(mount.path)
        raise TaskError("NotMounted", f"claim {claim} is not mounted on node {self.node.name}. Try again")

    def is_volume_used(self) -> bool:
        """Return whether a pod of this node has containers that use the volume, or is about to start them."""
        claim = self.claim()
        for pod in self.node.pods():
            is_candidate = pod["metadata"]["namespace"] == self.namespace and not is_terminal(pod)
            if is_candidate and claim in dict(claims_of(pod)) and not is_holder_pod(pod):
                return True
        # A pod that was deleted by force may still run.
        return any(not is_holder_pod(mount.pod) for mount in self.node.claim_mounts(self.namespace, claim))

    async def wait_until_used(self) -> None:
        """Wait for `is_volume_used`."""
        while not self.is_volume_used():
            await self._pods_changed.wait()

    async def watch_pod(self) -> NoReturn:
        """Raise TaskError once the volume is about to be unmounted. Its directory would then look empty."""
        while True:
            self.claim()
            await self._pods_changed.wait()

    async def read_claim(self) -> Obj:
        """Return the claim that the node opens, as the API has it now. Raises WindlassError."""
        request = partial(self.node.client.get, PERSISTENTVOLUMECLAIMS, self.claim(), self.namespace)
        return await self._with_retries(request)

    async def note_unsent_writes(self) -> None:
        """Add the files that the claim reports as unsent to `unsent`. Raises WindlassError."""
        self.unsent |= unsent_writes(await self.read_claim())

    async def open_repository(self, cache: Path) -> Repository:
        """Return the repository, with the nodes' credential. Raises TaskError."""
        name = node_secret_name(self.status["repository"])
        try:
            secret = await self._with_retries(partial(self.node.client.get, SECRETS, name, SECRET_NAMESPACE))
        except ApiError as error:
            raise TaskError("NoCredential", f"cannot read Secret {SECRET_NAMESPACE}/{name}: {error}") from error
        data = secret_data(secret)
        return Repository(data.get("url", ""), data, cache)

    def note_progress(self, done_bytes: int, total_bytes: int) -> None:
        """Record the progress for the next report."""
        progress = {"progress": {"bytesDone": done_bytes, "totalBytes": total_bytes}}
        if progress != self._progress:
            self._progress = progress
            self._progressed.set()

    async def keep_reporting(self) -> NoReturn:
        """Report progress and heartbeats. Raises WithdrawnError."""
        while True:
            await self.node.clock.sleep(PROGRESS_SECONDS)
            await wait_event(self._progressed, self.node.clock, HEARTBEAT_SECONDS - PROGRESS_SECONDS)
            self._progressed.clear()
            await self.report({})

    async def finish(self, phase: Phase, result: Obj) -> None:
        """Report the result, unless the task is withdrawn. The result of an incomplete backup has its own phase."""
        now = rfc3339(self.node.clock.now())
        with suppress(WithdrawnError):
            await self.report({"phase": phase, "completionTime": now, "reason": None, "message": None, **result})

    async def fail(self, reason: str, message: str) -> None:
        """Report a failure."""
        log.warning("volume_task_failed", task=self.name, reason=reason, error=message)
        message = f"node {self.node.name}: {message}"[:MAX_MESSAGE_CHARACTERS]
        await self.finish(Phase.FAILED, {"reason": reason, "message": message})

    async def report(self, fields: Obj) -> None:
        """Write fields of the status, however long the API is unavailable. Raises WithdrawnError."""
        status = {**self._progress, "heartbeatTime": rfc3339(self.node.clock.now()), **fields}
        patch = {"metadata": {"uid": self.uid}, "status": status}
        arguments = (self.resource, self.obj["metadata"]["name"], patch, self.namespace)
        try:
            await self._with_retries(partial(self.node.client.patch, *arguments, subresource="status"))
        except ApiError as error:
            raise WithdrawnError(str(error)) from error

    async def _with_retries(self, request: Callable[[], Awaitable[Obj]]) -> Obj:
        """Repeat a request for as long as the server fails or throttles it, but only until `MAX_DENIALS` rejections."""
        denials = 0
        while True:
            try:
                return await request()
            except ApiError as error:
                if error.code < 500 and error.code != 429:
                    denials += 1
                if denials == MAX_DENIALS:
                    raise
            await self.node.clock.sleep(RETRY_SECONDS)

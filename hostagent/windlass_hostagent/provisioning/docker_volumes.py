"""Keeps the data of a claim in the Docker volume that the claim requests.

Such a claim is provisioned like any other, so a restore or a move fills a directory that nothing else can see. Once the
real claim is bound, and before any pod mounts it, that directory becomes a link to the Docker volume. Docker cannot
rename a volume, or remove one that a stopped container has, so files are exchanged by renaming directories.

Files that are replaced go into another Docker volume. Only a volume with the label `CREATED_IN` is ever deleted.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from weakref import WeakValueDictionary

from windlass import ApiError, ConflictError, Obj, RuntimeDriverError, VolumeDriverError
from windlass.apimachinery.meta import annotations_of, key_of
from windlass.apimachinery.names import COMPOSE_VOLUME_LABEL, RETAINED
from windlass.apis.resources import PERSISTENTVOLUMES
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.named_volumes import NamedVolume, VolumeNaming
from windlass.plugin.node_workers import is_holder_pod
from windlass_hostagent.claim_names import ClaimNames
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.provisioning import links
from windlass_kinds.objects.docker_volumes import (
    CREATED_IN,
    CREATES_VOLUMES,
    DOCKER_PATH,
    DOCKER_VOLUME,
    MOVE_IN,
    MOVING,
    NAMESPACE_LABEL,
    NOT_IN_DOCKER,
    REPLACED_FILES,
    DockerVolumeRequest,
)

FOLDER = "volumes/local"
PROJECT_LABEL = "com.docker.compose.project"
MODE = 0o777
"""That of every provisioned volume, until it is filled from an image."""
REMOVAL_ATTEMPTS = 15
"""One per second, while the containers of a deleted service are removed. Later, the volume may have a new user."""


class DockerVolumes:
    """The Docker volumes of one node. `staging_of` returns None for a PersistentVolume that no pod uses."""

    def __init__(self, node: AgentContext, docker: VolumeNaming, staging_of: Callable[[str], str | None]) -> None:
        self._node = node
        self._docker = docker
        self._staging_of = staging_of
        self._folder = node.data_dir / FOLDER
        self._claim_names = ClaimNames(node.data_dir)
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def attach(self, claim: Obj, volume: Obj, pod: Obj | None = None) -> Obj:
        """Serve a bound claim's request, and return its PersistentVolume with the result. `pod` is about to mount it.

        Raises VolumeDriverError and ApiError.
        """
        request = DockerVolumeRequest.of(claim)
        if request is None or not volume["spec"].get("local"):
            return volume
        # A copy may outlast the caller's timeout, and must keep its lock.
        return await asyncio.shield(self._attach(claim, volume, request, pod))

    async def release(self, volume: Obj) -> None:
        """Delete the Docker volume of a PersistentVolume that is being deleted. Raises VolumeDriverError."""
        directory = self._folder / volume["metadata"]["name"]
        target = await asyncio.to_thread(links.target_of, directory)
        if target is None:
            return
        async with self._locked(target.parent.name):
            for _ in range(REMOVAL_ATTEMPTS):
                if await _release(self._docker, directory):
                    return
                await self._node.clock.sleep(1)
            await asyncio.to_thread(directory.unlink)
        self._node.recorder.event(volume, "Warning", "DockerVolumeKept", "a container still uses the Docker volume")

    @asynccontextmanager
    async def _locked(self, name: str) -> AsyncIterator[None]:
        async with self._locks.setdefault(name, asyncio.Lock()):
            try:
                yield
            except (OSError, RuntimeDriverError) as error:
                raise VolumeDriverError(f"Docker volume {name}: {error}") from error

    async def _attach(self, claim: Obj, volume: Obj, request: DockerVolumeRequest, pod: Obj | None) -> Obj:
        directory = self._folder / volume["metadata"]["name"]
        async with self._locked(request.name):
            await in_own_thread(links.recover, directory)
            target = await asyncio.to_thread(links.target_of, directory)
            if target is not None:
                return await self._follow(claim, volume, request, target, pod)
            if not await asyncio.to_thread(directory.is_dir):
                is_taken_over = annotations_of(volume).get(DOCKER_VOLUME) == request.name
                if is_taken_over and _is_new(pod) and not await self._docker.find_named_volume(request.name):
                    await self._create_again(claim, request)
                return volume
            found = await self._docker.find_named_volume(request.name)
            reason = await asyncio.to_thread(self._why_separate, claim, request, directory, found)
            if reason:
                return await self._annotate(volume, {NOT_IN_DOCKER: reason})
            try:
                found = found or await self._create(claim, request)
                await self._link(claim, volume, found)
            except (OSError, RuntimeDriverError, VolumeDriverError) as error:
                await self._write(volume["metadata"]["name"], {NOT_IN_DOCKER: str(error)})
                raise
            return await self._write(volume["metadata"]["name"], _annotations_for(found))

    async def _follow(
        self, claim: Obj, volume: Obj, request: DockerVolumeRequest, target: Path, pod: Obj | None
    ) -> Obj:
        """Bring a link up to date: the user may have removed the Docker volume, or moved Docker's data."""
        name = target.parent.name
        found = await self._docker.find_named_volume(name)
        if found is None:
            if pod is None:
                return volume
            if name != request.name or not _is_new(pod):
                advice = "restore a backup, or run `windlass compose down` and `up` to start empty"
                raise VolumeDriverError(f"Docker no longer has the volume {name}; {advice}")
            found = await self._create_again(claim, request)
        if _path_of(found) != target:
            await asyncio.to_thread(links.point, self._folder / volume["metadata"]["name"], _path_of(found))
        return await self._annotate(volume, _annotations_for(found))

    def _why_separate(
        self, claim: Obj, request: DockerVolumeRequest, directory: Path, found: NamedVolume | None
    ) -> str:
        """Return why a claim keeps its own directory, or ''. Blocks."""
        if found is not None:
            if _is_used_by_creator(found, self._folder):
                return "another cluster or node on this machine uses that"
            creator = found.labels.get(NAMESPACE_LABEL)
            if creator != claim["metadata"]["namespace"]:
                if creator and found.labels.get(PROJECT_LABEL) == request.labels.get(PROJECT_LABEL):
                    return f"the project of this name in namespace {creator} uses that"
                if not request.adopts:
                    return "that was not created for this namespace"
            if _moves_in(claim) and not found.path:
                return "that has a driver or options"
        if directory.is_symlink() or (links.has_files(directory) and not _moves_in(claim)):
            return "the claim already had files"
        return "" if self._staging_of(directory.name) is None else "a pod was using the claim"

    async def _create(self, claim: Obj, request: DockerVolumeRequest) -> NamedVolume:
        labels = {**request.labels, CREATED_IN: str(self._folder), NAMESPACE_LABEL: claim["metadata"]["namespace"]}
        created = await self._docker.create_named_volume(request.name, labels)
        if CREATED_IN in created.labels:  # otherwise another client was faster
            await asyncio.to_thread(_path_of(created).chmod, MODE)
        return created

    async def _create_again(self, claim: Obj, request: DockerVolumeRequest) -> NamedVolume:
        if request.is_external:
            raise VolumeDriverError(f'external volume "{request.name}" not found; create it with Docker on this node')
        text = f"the Docker volume {request.name} was removed, so it starts empty"
        self._node.recorder.event(claim, "Warning", "DockerVolumeCreated", text)
        return await self._create(claim, request)

    async def _link(self, claim: Obj, volume: Obj, found: NamedVolume) -> None:
        directory = self._folder / volume["metadata"]["name"]
        target = _path_of(found)
        await asyncio.to_thread(self._claim_names.note, volume)
        linked = await asyncio.to_thread(links.links_to, self._folder, target)
        earlier = [link for link in linked if await asyncio.to_thread(self._claim_names.of, link.name) == key_of(claim)]
        # A claim that is deleted and created again starts empty, also if its old volume has not been deleted yet.
        is_reset = CREATED_IN in found.labels and bool(earlier) and earlier == linked
        if not (_moves_in(claim) or is_reset):
            await asyncio.to_thread(links.point, directory, target)
            return
        await self._check_unused(found)
        if annotations_of(volume).get(NOT_IN_DOCKER) is None:  # at each retry, this write would end the back-off
            await self._write(volume["metadata"]["name"], {NOT_IN_DOCKER: MOVING})
        staged = await in_own_thread(links.stage, directory, target)
        await self._check_unused(found)
        if await asyncio.to_thread(lambda: links.has_files(target) or (earlier and target.is_dir())):
            await self._set_aside(claim, volume, found, earlier)
        await in_own_thread(links.move_in, directory, staged, target)

    async def _check_unused(self, found: NamedVolume) -> None:
        users = await self._docker.named_volume_users(found.name)
        if users:
            raise VolumeDriverError(
                f"the files of the Docker volume {found.name} cannot be replaced while it is in use; "
                f"stop {', '.join(users)}"
            )

    async def _set_aside(self, claim: Obj, volume: Obj, found: NamedVolume, earlier: Sequence[Path]) -> None:
        """Move a volume's files into a new one, which the claim's earlier PersistentVolumes then stand for."""
        labels = {key: text for key, text in found.labels.items() if key in (CREATED_IN, NAMESPACE_LABEL)}
        stem = f"{found.name[:200]}-replaced-{claim['metadata']['uid'][:8]}"
        aside = await self._docker.create_named_volume(stem, labels)
        number = 1
        while await asyncio.to_thread(links.has_files, _path_of(aside)):
            number += 1
            aside = await self._docker.create_named_volume(f"{stem}-{number}", labels)
        # Recorded once and before the move: a retry finds no files here, or the claim's own.
        if REPLACED_FILES not in annotations_of(volume) and await asyncio.to_thread(links.has_files, _path_of(found)):
            await self._write(volume["metadata"]["name"], {REPLACED_FILES: aside.name})
        for link in earlier:
            await asyncio.to_thread(links.point, link, _path_of(aside))
        await asyncio.to_thread(links.rename, _path_of(found), _path_of(aside))
        for link in earlier:
            with suppress(ApiError):  # the object may be deleted, and the link is what counts
                await self._write(link.name, _annotations_for(aside))
        text = f"the earlier files of the Docker volume {found.name} are now in the Docker volume {aside.name}"
        self._node.recorder.event(claim, "Normal", "DockerVolumeReplaced", text)

    async def _annotate(self, volume: Obj, annotations: dict[str, str | None]) -> Obj:
        if all(annotations_of(volume).get(key) == text for key, text in annotations.items()):
            return volume
        return await self._write(volume["metadata"]["name"], annotations)

    async def _write(self, name: str, annotations: dict[str, str | None]) -> Obj:
        """Set a PersistentVolume's annotations, and remove those that are None. A node may not send a PATCH."""
        while True:
            current = await self._node.client.get(PERSISTENTVOLUMES, name)
            merged = {**annotations_of(current), **annotations}
            current["metadata"]["annotations"] = {key: text for key, text in merged.items() if text is not None}
            current["metadata"].setdefault("labels", {})[COMPOSE_VOLUME_LABEL] = "true"
            with suppress(ConflictError):
                updated: Obj = await self._node.client.update(PERSISTENTVOLUMES, current)
                return updated


async def _release(docker: VolumeNaming, directory: Path) -> bool:
    """Remove a link, and its Docker volume with the last one. Return False if a container prevents that."""
    found = await _deletable_volume(docker, directory)
    if found is not None:
        linked = await asyncio.to_thread(links.links_to, directory.parent, Path(found.path))
        if set(linked) <= {directory} and not await docker.remove_named_volume(found.name):
            return False
    await asyncio.to_thread(directory.unlink)
    return True


async def _deletable_volume(docker: VolumeNaming, directory: Path) -> NamedVolume | None:
    target = await asyncio.to_thread(links.target_of, directory)
    found = await docker.find_named_volume(target.parent.name) if target else None
    if found is None or CREATED_IN not in found.labels:
        return None
    return None if await asyncio.to_thread(_is_used_by_creator, found, directory.parent) else found


def _is_used_by_creator(found: NamedVolume, own_folder: Path) -> bool:
    """Return whether another agent has created a volume and still has it. A data directory that has moved has not."""
    folder = Path(found.labels.get(CREATED_IN, own_folder))
    return bool(links.links_to(folder, Path(found.path))) and not folder.samefile(own_folder)


def _annotations_for(found: NamedVolume) -> dict[str, str | None]:
    note = f"the Docker volume {found.name} stays on its node; to remove it, run `docker volume rm {found.name}` there"
    return {
        DOCKER_VOLUME: found.name,
        DOCKER_PATH: found.path,
        NOT_IN_DOCKER: None,
        RETAINED: None if CREATED_IN in found.labels else note,
    }


def _path_of(found: NamedVolume) -> Path:
    if not found.path:
        advice = "delete the claim, and deploy the project on this node"
        raise VolumeDriverError(f"the Docker volume {found.name} has a driver or options; {advice}")
    return Path(found.path)


def _moves_in(claim: Obj) -> bool:
    return annotations_of(claim).get(MOVE_IN) == "true"


def _is_new(pod: Obj | None) -> bool:
    """Return whether a pod may get an empty volume for a removed one.

    After a reboot, Docker's disk may just not be mounted. A backup's holder would store the empty volume as a good one.
    """
    if pod is None:
        return False
    if is_holder_pod(pod):
        return annotations_of(pod).get(CREATES_VOLUMES) == "true"
    statuses = (pod.get("status") or {}).get("containerStatuses") or ()
    return not any(status.get("containerID") or status.get("lastState") for status in statuses)

"""Records which images were pulled with a pod's Secret, so that the node's cache does not give them to other pods.

An image without a record is for all pods: it was imported, pulled with the node's own access, or already there. Any
other needs a login that has pulled it, or a new pull. A pull with a Secret is noted before it begins, with the images
that the node had then, so that its image is protected before its ID is known, even if the agent is killed.
"""

import asyncio
import hashlib
import json
import re
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field
from functools import cached_property, partial
from pathlib import Path

from windlass import RuntimeDriverError
from windlass.aio import offload, shielded
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.interfaces.runtime import Image, RegistryAuth, RuntimeDriver
from windlass_hostagent.pods.config.pull_secrets import DEFAULT_REGISTRY, registry_of
from windlass_hostagent.pods.observation import LABEL_UID

FILE = "image-pulls.json"
EVERYONE = "*"
MAX_GRANTS = 1000
"""For each image and repository. Beyond it, those of pods that have left the node are dropped."""
MAX_LOGINS = 100
"""The latest logins whose grants are kept then. A pod with another one only has to pull again."""
DIGEST = re.compile(r"[0-9a-f]{64}")


@dataclass(slots=True)
class _Records:
    """`grants` has `EVERYONE`, pods' UIDs and logins' digests, by image ID and repository.

    `begun` has the IDs that the node had before each unfinished pull, by the image's name.
    """

    grants: dict[str, dict[str, list[str]]] = field(default_factory=dict)
    begun: dict[str, list[str]] = field(default_factory=dict)


class PullRecords:
    """The records of one node. All methods raise RuntimeDriverError."""

    def __init__(self, runtime: RuntimeDriver, data_dir: Path, file: str = FILE) -> None:
        self._runtime = runtime
        self._path = data_dir / file
        self._active: list[str] = []
        self._saving = asyncio.Lock()

    def for_runtime(self, name: str, runtime: RuntimeDriver) -> PullRecords:
        """Return the records of an extra runtime, which has its own images."""
        return PullRecords(runtime, self._path.parent, f"{name}-{FILE}")

    @cached_property
    def _records(self) -> _Records:
        try:
            return _Records(**json.loads(self._path.read_bytes()))
        except FileNotFoundError:
            return _Records()
        except (OSError, ValueError, TypeError) as error:
            message = f"cannot read {self._path}: {error}; remove it, which lets all pods use the node's images"
            raise RuntimeDriverError(message, reason="ErrImageInspect") from error

    async def pull(self, name: str, auth: RegistryAuth | None) -> None:
        """Pull an image, and record the login that did."""
        if auth is None:
            await self._runtime.pull_image(name, None)
        else:
            await self._pull_with_login(name, auth)
        if self._records.grants:
            image = await self._runtime.image_status(name)
            if image is not None and image.id in self._records.grants:
                self._records.grants[image.id].setdefault(_repository(name), [])
                await self.grant(name, image, EVERYONE if auth is None else _digest(image, auth))

    async def _pull_with_login(self, name: str, auth: RegistryAuth) -> None:
        records = self._records
        recorded = set(records.grants)
        present = [image.id for image in await self._runtime.list_images()]
        for removed in recorded.difference(present):
            records.grants.pop(removed, None)
        records.begun.setdefault(name, present)
        self._active.append(name)
        try:
            await self._save()
            await self._runtime.pull_image(name, auth)
        finally:
            self._active.remove(name)
        await self._settle()

    async def _settle(self) -> None:
        """Protect the new images of the pulls that have begun, and forget those pulls that have ended."""
        records = self._records
        for name, earlier in list(records.begun.items()):
            was_active = name in self._active
            try:
                image = await self._runtime.image_status(name)
            except RuntimeDriverError:
                continue  # one pod's invalid name must not stop the others
            if image is not None and (image.id not in earlier or image.id in records.grants):
                records.grants.setdefault(image.id, {}).setdefault(_repository(name), [])
            if not was_active and name not in self._active:
                records.begun.pop(name, None)
                await self._save()

    async def allows(self, name: str, image: Image, uid: str, logins: Sequence[RegistryAuth] = ()) -> bool:
        """Return whether a pod may use a local image under a name without pulling it."""
        await self._settle()
        repositories = self._records.grants.get(image.id)
        if repositories is None:
            return True
        repository = _repository(name)
        if repository not in repositories:  # an ID, or a name that the node's administrator has given it
            return repository in {_repository(tag) for tag in image.repo_tags if tag != image.id}
        return not {EVERYONE, uid, *(_digest(image, login) for login in logins)}.isdisjoint(repositories[repository])

    async def grant(self, name: str, image: Image, grantee: str) -> None:
        """Add a grant to a protected image. With its UID, a pod restarts without reading its Secrets."""
        grants = self._records.grants.get(image.id, {}).get(_repository(name))
        if grants is not None and grantee not in grants and EVERYONE not in grants:
            grants.append(grantee)
            if len(grants) > MAX_GRANTS:
                await self._shorten(grants)
            await self._save()

    async def _shorten(self, grants: list[str]) -> None:
        """Keep what restarts and new pods need while the registry is unreachable, however many Jobs have run."""
        earlier = set(grants[:-1])
        present = {sandbox.labels.get(LABEL_UID) for sandbox in await self._runtime.list_pod_sandboxes()}
        logins = [grantee for grantee in grants if DIGEST.fullmatch(grantee)]
        dropped = earlier.difference(present, logins[-MAX_LOGINS:])
        grants[:] = [grantee for grantee in grants if grantee not in dropped]

    async def _save(self) -> None:
        async with self._saving:
            text = json.dumps(asdict(self._records))
            try:
                await shielded(offload(partial(write_atomically, self._path, text, mode=0o600, sync=True)))
            except OSError as error:
                raise RuntimeDriverError(f"cannot record the pull: {error}", reason="ErrImagePull") from error


def _digest(image: Image, login: RegistryAuth) -> str:
    text = json.dumps([image.id, login.username, login.password, login.identity_token])
    return hashlib.sha256(text.encode()).hexdigest()


def _repository(name: str) -> str:
    registry, path = registry_of(name)
    path = re.split("[:@]", path)[0]
    return f"{registry}/{path.removeprefix('library/') if registry == DEFAULT_REGISTRY else path}"

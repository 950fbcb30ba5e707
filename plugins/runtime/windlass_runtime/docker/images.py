"""Docker's images: inspect, pull, import, list and remove them, and build the sandbox image."""

import asyncio
import base64
import io
import json
import platform
import re
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, aclosing, suppress
from typing import IO, Any
from urllib.parse import quote

from windlass import RuntimeDriverError
from windlass.logs import get_logger
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.runtime import Image, RegistryAuth
from windlass_oci import platforms
from windlass_oci.archive import ArchiveError, normal_name
from windlass_oci.disk import sync_daemon
from windlass_oci.registries.credentials import node_credentials, server_name
from windlass_oci.registries.reference import Reference
from windlass_runtime import pause
from windlass_runtime.docker.engine import DockerApiError, DockerEngine, NotFound
from windlass_runtime.owned_images import OwnedImages, Tags, is_new
from windlass_runtime.saved import loadable

PULL_PROGRESS_SECONDS = 120.0
"""A pull fails after this long without progress. A slow pull may take any time."""
LOAD_SECONDS = 3600.0
SANDBOX_IMAGE_SECONDS = 60.0
UNTAGGED = ("<none>:<none>", "<none>@<none>")
log = get_logger(__name__)


def auth_config(auth: RegistryAuth | None, registry: str) -> dict[str, str] | None:
    """Translate a login for Docker; None if there are none."""
    if auth is None or not (auth.username or auth.identity_token):
        return None
    # The containerd image store ignores a login whose address is not the registry's, such as a Secret's
    # `*.example.com`.
    config = {"serveraddress": server_name(registry)}
    if auth.identity_token:
        return {**config, "identitytoken": auth.identity_token}
    return {**config, "username": auth.username, "password": auth.password}


async def _login_headers(auth: RegistryAuth | None, registry: str) -> dict[str, str]:
    """Return the header with the pod's login, or else the node's."""
    config = auth_config(auth or await in_own_thread(node_credentials, registry), registry)
    if config is None:
        return {}
    return {"X-Registry-Auth": base64.urlsafe_b64encode(json.dumps(config).encode()).decode()}


def error_of(message: Mapping[str, Any]) -> str:
    """Return the error in a progress message, or an empty string. Newer daemons send only `errorDetail`."""
    detail = message.get("errorDetail") or {}
    return str(detail.get("message") or message.get("error") or detail or "")


def loaded_names(text: str) -> list[str]:
    """Return the names in the lines `Loaded image: NAME` and `Loaded image ID: ID`."""
    return [line.split(": ", 1)[1] for line in text.splitlines() if line.startswith("Loaded image") and ": " in line]


def tags_for(names: Sequence[str], image: Image) -> list[str]:
    """Return the tags of an image that these names stand for. The containerd store lists `name@digest` as a tag."""
    wanted = {normal_name(re.sub(r":[^:/@]+@", "@", name)) for name in names}
    return [tag for tag in image.repo_tags if normal_name(tag) in wanted]


def reference_of(name: str, repo_digests: Sequence[str]) -> str:
    """Return `REPOSITORY@DIGEST` for an image, preferably in the repository of its `name`.

    '' if it was never pulled.
    """
    references = []
    for text in repo_digests:
        with suppress(RuntimeDriverError):  # such as `<none>@<none>`
            references.append(Reference.parse(text))
    with suppress(RuntimeDriverError):
        wanted = Reference.parse(name)
        if wanted.digest:
            return wanted.with_digest(wanted.digest)
        references.sort(key=lambda found: (found.registry, found.repository) != (wanted.registry, wanted.repository))
    return references[0].with_digest(references[0].digest) if references else ""


class Images:
    """The images of one daemon. All but those in `owned` are pinned. Every method raises RuntimeDriverError.

    `directories` are where the daemon keeps them. The driver sets them when it connects.
    """

    def __init__(
        self, engine: DockerEngine, owned: OwnedImages, progress_seconds: float = PULL_PROGRESS_SECONDS
    ) -> None:
        self.directories: Sequence[str] = ()
        self._engine = engine
        self._owned = owned
        self._progress_seconds = progress_seconds
        self._building = asyncio.Lock()

    def _image(self, row: Mapping[str, Any]) -> Image:
        user = str((row.get("Config") or {}).get("User") or "")
        tags = tuple(tag for tag in row.get("RepoTags") or () if tag not in UNTAGGED)
        pinned = pause.IMAGE in tags or not self._owned.is_collectable(row["Id"], tags)
        warning = platforms.mismatch_warning({"os": row.get("Os"), "architecture": row.get("Architecture")})
        return Image(row["Id"], tags, int(row.get("Size") or 0), pinned=pinned, user=user, warning=warning)

    async def status(self, image: str) -> Image | None:
        """Describe a local image; None if there is none."""
        found = await self.inspect(image)
        return None if found is None else self._image(found)

    async def inspect(self, image: str) -> dict[str, Any] | None:
        """Return Docker's own description of a local image; None if there is none."""
        try:
            return dict(await self._engine.request("GET", f"/images/{quote(image)}/json"))
        except NotFound:
            return None
        except DockerApiError as error:
            reason = "InvalidImageName" if error.status_code == 400 else "ErrImageInspect"
            raise RuntimeDriverError(f'cannot inspect image "{image}": {error}', reason=reason) from error

    async def list_all(self, *, intermediate: bool = False) -> Sequence[Image]:
        """List local images. `intermediate` includes the untagged parents of other images."""
        recorded = self._owned.ids()  # first: a pull may finish while the daemon lists
        rows = await self._engine.request("GET", "/images/json", params={"all": str(int(intermediate))})
        self._owned.forget(recorded - {row["Id"] for row in rows})
        return [self._image(row) for row in rows]

    async def _all_tags(self) -> Tags:
        return {image.id: image.repo_tags for image in await self.list_all(intermediate=True)}

    async def pull(self, image: str, auth: RegistryAuth | None = None) -> str:
        """Pull an image and return its id. The error's reason is ErrImagePull or InvalidImageName."""
        try:
            before = await self._all_tags()
            await self._pull(image, auth)
            found = await self.status(image)
            if "@" in image and found is not None and found.id in before:
                await self._check_access(image, auth)
        except RuntimeDriverError as error:
            is_rejected = isinstance(error, DockerApiError) and error.status_code == 400
            invalid = is_rejected or error.reason == "InvalidImageName"
            raise RuntimeDriverError(str(error), reason="InvalidImageName" if invalid else "ErrImagePull") from error
        if found is None:
            raise RuntimeDriverError(f'image "{image}" is missing after its pull', reason="ErrImagePull")
        self._owned.add(before, {found.id: tags_for([image], found)})
        if is_new(before, found):
            await sync_daemon(self.directories, "ErrImagePull")
        return found.id

    async def _pull(self, image: str, auth: RegistryAuth | None) -> None:
        reference = Reference.parse(image)
        params = {"fromImage": re.sub(r"(:[^:/@]+)?(@.*)?$", "", image), "tag": reference.version}
        headers = await _login_headers(auth, reference.registry)
        last: dict[str, Any] = {}  # by layer: the containerd image store repeats its messages while a download stalls
        try:
            async with asyncio.timeout(self._progress_seconds) as deadline:
                messages = self._engine.messages("/images/create", params, method="POST", headers=headers)
                async with aclosing(messages):
                    async for message in messages:
                        if problem := error_of(message):
                            raise RuntimeDriverError(problem)
                        layer = message.get("id", "")
                        if last.get(layer) != message and not deadline.expired():
                            deadline.reschedule(asyncio.get_running_loop().time() + self._progress_seconds)
                        last[layer] = message
        except TimeoutError:
            raise RuntimeDriverError(f"the pull made no progress for {self._progress_seconds:g} s") from None

    async def _check_access(self, image: str, auth: RegistryAuth | None) -> None:
        """Have the registry check the login. Docker completes a pull by digest from its cache, with any login."""
        headers = await _login_headers(auth, Reference.parse(image).registry)
        path = f"/distribution/{quote(image)}/json"
        await self._engine.request("GET", path, headers=headers, seconds=self._progress_seconds)

    async def load(self, archive: str) -> Sequence[str]:
        """Load an archive and return the names of its images. Raises ArchiveError for a bad archive."""
        before = await self._all_tags()
        try:
            with ExitStack() as files:
                data = await asyncio.to_thread(files.enter_context, loadable(archive))
                names = loaded_names(await self._upload("/images/load", {"quiet": "1"}, data, LOAD_SECONDS))
        except DockerApiError as error:
            raise ArchiveError(error.explanation) from error
        except OSError as error:
            raise ArchiveError(f"cannot read {archive}: {error}") from error
        found = [await self.status(name) for name in names]
        self._owned.add(before, {image.id: tags_for(names, image) for image in found if image})
        await sync_daemon(self.directories, "ImageImportFailed")
        return names

    async def _upload(self, path: str, params: Mapping[str, str], tar: IO[bytes], seconds: float) -> str:
        """Send a tar file and return the text that the daemon prints."""
        headers = {"Content-Type": "application/x-tar"}
        try:
            async with asyncio.timeout(seconds):
                stream = self._engine.messages(path, params, method="POST", headers=headers, data=tar)
                messages = [message async for message in stream]
        except TimeoutError:
            raise RuntimeDriverError(f"Docker did not import the image within {seconds:g} s") from None
        if problem := next(filter(None, map(error_of, messages)), ""):
            raise ArchiveError(problem)
        return "".join(str(message.get("stream", "")) for message in messages)

    async def ensure_sandbox_image(self) -> None:
        """Build the sandbox image if it is missing, as it is after `docker system prune --all`."""
        async with self._building:
            if await self.status(pause.IMAGE) is None:
                layer = io.BytesIO(pause.pause_layer(platform.machine()))
                params = {"fromSrc": "-", "repo": pause.REPOSITORY, "tag": pause.TAG}
                await self._upload("/images/create", params, layer, SANDBOX_IMAGE_SECONDS)
                await sync_daemon(self.directories, "ImageImportFailed")
                log.info("sandbox_image_built", image=pause.IMAGE)

    async def remove(self, image: str, seconds: float = 0.0) -> None:
        """Remove a tag, and its image with the last one. Parent images stay. An unknown image is no error."""
        try:
            path = f"/images/{quote(image)}"
            steps = await self._engine.request("DELETE", path, params={"noprune": "1"}, seconds=seconds)
        except NotFound:
            log.debug("image_already_removed", image=image)
        except DockerApiError as error:
            raise RuntimeDriverError(f'cannot remove image "{image}": {error}') from error
        else:
            self._owned.forget(step["Deleted"] for step in steps or () if "Deleted" in step)

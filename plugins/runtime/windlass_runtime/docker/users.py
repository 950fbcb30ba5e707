"""A container's user and groups, as containerd would choose them.

Docker adds the groups that the image's /etc/group lists for the user only if no primary group is given. In Kubernetes
that depends on `supplementalGroupsPolicy` alone. Docker also notices an unknown user only at the start, and never
reports the IDs that it has chosen. So the image's files are read here.
"""

import asyncio
import io
import os
import tarfile
import tempfile
from collections import defaultdict
from contextlib import aclosing
from dataclasses import replace
from pathlib import Path, PurePosixPath
from urllib.parse import quote

from windlass import Obj, RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerConfig
from windlass_runtime.docker import translate
from windlass_runtime.docker.engine import DockerEngine, NotFound
from windlass_runtime.docker.images import reference_of
from windlass_runtime.docker.scratch import Scratch
from windlass_runtime.linux import identity

FILES = ("etc/passwd", "etc/group")
READ_SECONDS = 30.0
CACHED = 256
MAX_LINKS = 8


class Users:
    """Resolves users in the images of one daemon. Reading an image takes a container, so results are cached."""

    def __init__(self, engine: DockerEngine, scratch: Scratch) -> None:
        self._engine = engine
        self._scratch = scratch
        self._known: dict[tuple[str, str], identity.Identity] = {}
        self._reading: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def resolve(self, config: ContainerConfig) -> ContainerConfig:
        """Return a configuration from which Docker derives the right groups. Raises RuntimeDriverError.

        Its labels have the IDs and the image's digest, which Docker does not report for a container.
        """
        try:
            image = await self._engine.request("GET", f"/images/{quote(config.image)}/json")
            found = await self._resolve(image, config.user or (image.get("Config") or {}).get("User") or "")
            given = [identity.parse_id(group, "a supplemental group") for group in config.supplemental_groups]
        except NotFound:
            return config  # the creation reports the missing image
        except (OSError, RuntimeDriverError, tarfile.TarError) as error:
            message = f'cannot resolve the user in image "{config.image}": {str(error) or "no response"}'
            raise RuntimeDriverError(message, reason="CreateContainerError") from error
        groups = sorted({found.gid, *given, *(() if config.strict_groups else found.groups)})
        user = f"{found.uid}:{found.gid}"
        labels = {**config.labels, translate.USER: user, translate.GROUPS: " ".join(map(str, groups))}
        # Always set, because a container inherits its image's labels.
        labels[translate.IMAGE_REF] = reference_of(config.image, image.get("RepoDigests") or ())
        others = [group for group in groups if group != found.gid]
        return replace(config, labels=labels, user=user, supplemental_groups=others)

    async def _resolve(self, image: Obj, user: str) -> identity.Identity:
        source = await asyncio.to_thread(layer_with_users, image) or image["Id"]
        async with self._reading[source]:  # the pods of a burst share one read
            found = self._known.get((source, user))
            if found is None:
                found = await asyncio.to_thread(_resolve_in, await self._read_files(image["Id"]), user)
                if len(self._known) >= CACHED:
                    self._known.clear()
                    self._reading.clear()
                self._known[source, user] = found
            return found

    async def _read_files(self, image_id: str) -> dict[str, bytes]:
        async with self._scratch.container(image_id) as container_id, asyncio.timeout(READ_SECONDS):
            return {name: await self._read_file(container_id, f"/{name}") for name in FILES}

    async def _read_file(self, container_id: str, path: str, links: int = MAX_LINKS) -> bytes:
        """Return a regular file's content, following symlinks. Anything else, and a huge file, counts as empty."""
        archive = io.BytesIO()
        try:
            async with aclosing(self._engine.stream(f"/containers/{container_id}/archive", {"path": path})) as chunks:
                async for chunk in chunks:
                    archive.write(chunk)
                    if archive.tell() > identity.MAX_FILE:
                        return b""
        except NotFound:
            return b""
        archive.seek(0)
        with tarfile.open(fileobj=archive, mode="r:") as tar:
            entry = tar.next()
            if entry and entry.issym() and links:
                return await self._read_file(container_id, str(PurePosixPath(path).parent / entry.linkname), links - 1)
            content = tar.extractfile(entry) if entry and entry.isfile() else None
            return content.read(identity.MAX_FILE) if content else b""


def layer_with_users(image: Obj) -> str:
    """Return the directory of an image's highest layer that has /etc, or '' if it is unknown. Blocks.

    Builds on one base image share that layer and all below it, and so their users. A link could lead to a higher one.
    """
    driver = image.get("GraphDriver") or {}
    if driver.get("Name") != "overlay2":
        return ""
    data = driver.get("Data") or {}
    layers = [Path(name) for name in f"{data.get('UpperDir', '')}:{data.get('LowerDir', '')}".split(":") if name]
    try:
        with_etc = [layer for layer in layers if "etc" in os.listdir(layer)]  # noqa: PTH208 - only the names
        if any((layer / name).is_symlink() for layer in with_etc for name in ("etc", *FILES)):
            return ""
    except OSError:  # only root can read them, and only on the daemon's machine
        return ""
    return str(with_etc[0]) if with_etc else ""


def _resolve_in(files: dict[str, bytes], user: str) -> identity.Identity:
    with tempfile.TemporaryDirectory() as root:
        Path(root, "etc").mkdir()
        for name, content in files.items():
            Path(root, name).write_bytes(content)
        return identity.resolve(user, (), Path(root))

"""The names of built images, as tags in the cluster's registry. The calls raise ApiError.

A service's repository has the tag `latest`, and one for each name. Another namespace's image is used only if this user
has built that name there: otherwise any tenant could build `postgres`, and have it run in the projects of others.
"""

import hashlib
import os
import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from windlass import Resource
from windlass.client import Client
from windlass.errors import ForbiddenError, NotFoundError
from windlass.plugin.hostfs.files import write_atomically
from windlass_compose.image_names import canonical

PUSHED_IMAGES = Resource("images.windlass.dev", "v1", "pushedimages")
REGISTRY = "windlass.internal"
NAMESPACE_UID = "windlass-namespace-uid"
LATEST = "latest"
NAME_PREFIX = "compose-"


def tag_for(image: str) -> str:
    """Return the tag that stands for a name."""
    name = canonical(image)
    readable = re.sub(r"[^A-Za-z0-9_.]+", "-", name.rpartition("/")[2])
    return f"{NAME_PREFIX}{readable[:80]}-{hashlib.sha256(name.encode()).hexdigest()[:12]}"


@dataclass(frozen=True, slots=True)
class Stored:
    """An image in the cluster's registry, under one of its tags or none."""

    namespace: str
    repository: str
    digest: str
    tag: str = ""
    blobs: Collection[str] = ()
    pushed_at: str = ""

    @property
    def reference(self) -> str:
        """Its name in a pod."""
        return f"{REGISTRY}/{self.namespace}/{self.repository}@{self.digest}"

    @property
    def name_on_nodes(self) -> str:
        """Its name in the runtime of a node that has pulled it."""
        return self.reference.replace("@sha256:", ":sha256-")

    def path(self, version: str) -> str:
        """Return the registry's path for a tag or a digest in the same repository."""
        return f"/v2/{self.namespace}/{self.repository}/manifests/{version}"


@dataclass(frozen=True, slots=True)
class Catalog:
    """A namespace's images at the time of `read`."""

    client: Client
    namespace: str
    images: Sequence[Stored]

    @classmethod
    async def read(cls, client: Client, namespace: str) -> Self:
        """Return the catalog. It is empty if the cluster has no registry, or the user may not list its images."""
        try:
            specs = [record["spec"] for record in (await client.list(PUSHED_IMAGES, namespace))["items"]]
        except ForbiddenError, NotFoundError:
            specs = []
        images = [
            Stored(
                namespace,
                spec["repository"],
                spec["digest"],
                spec.get("tag", ""),
                spec["blobs"],
                spec.get("pushedAt", ""),
            )
            for spec in specs
        ]
        return cls(client, namespace, images)

    def named(self, name: str) -> list[Stored]:
        """Return the image of a name, once for each repository that has it."""
        tag = tag_for(name)
        return [image for image in self.images if image.tag == tag]

    def has_name(self, image: Stored) -> bool:
        """Return whether an image has any name. A stored build may have none."""
        return any(other.reference == image.reference and other.tag.startswith(NAME_PREFIX) for other in self.images)

    async def find(self, name: str, *, is_local: bool = True) -> Stored | None:
        """Return the newest image of a name: this namespace's, or with `is_local` the user's build in another."""
        own = max(self.named(name), key=lambda image: (image.pushed_at, image.repository), default=None)
        other = await self._built_elsewhere(name) if is_local else None
        if own and other and (own.digest == other.digest or own.pushed_at > other.pushed_at):
            return own
        return other or own

    async def _built_elsewhere(self, name: str) -> Stored | None:
        try:
            namespace, _, uid = _origin_file(name).read_text().partition(" ")
        except OSError:
            return None
        if namespace == self.namespace:
            return None
        for image in (await self.read(self.client, namespace)).named(name):
            with suppress(ForbiddenError, NotFoundError):
                if await self._owner_of(image) == uid:
                    return image
        return None

    async def _owner_of(self, image: Stored) -> str:
        """Return the UID of an image's namespace. In another cluster, that name may belong to another tenant."""
        return (await self.client.raw("HEAD", image.path(image.digest))).headers[NAMESPACE_UID]

    async def assign(self, name: str, image: Stored, repository: str) -> Stored:
        """Give a name to an image of this namespace, and return that image in a repository."""
        manifest = await self.client.raw("GET", image.path(image.digest))
        headers = {"Content-Type": manifest.headers["content-type"]}
        outdated = {other.repository for other in self.named(name) if other.digest != image.digest}
        for other in sorted({repository, *outdated}):
            for tag in (tag_for(name), LATEST):
                path = Stored(self.namespace, other, image.digest).path(tag)
                await self.client.raw("PUT", path, body=manifest.body, headers=headers)
        return Stored(self.namespace, repository, image.digest)

    async def share(self, name: str, image: Stored) -> None:
        """Record that this user's other projects get a name's image from this namespace. Raises OSError."""
        write_atomically(_origin_file(name), f"{self.namespace} {await self._owner_of(image)}")

    async def forget(self, name: str) -> None:
        """Take a name from its image, which is deleted unless it has another or is in use."""
        with suppress(OSError):
            _origin_file(name).unlink()
        references = {image.reference for image in self.named(name)}
        for image in self.images:
            if image.reference in references and image.tag in (LATEST, tag_for(name)):
                with suppress(NotFoundError):
                    await self.client.raw("DELETE", image.path(image.tag))


def _origin_file(name: str) -> Path:
    """Return a file beside the cache of builds, which is root's under sudo."""
    is_sudo = os.geteuid() == 0 and "SUDO_UID" in os.environ
    cache = "~root/.cache" if is_sudo else os.environ.get("XDG_CACHE_HOME") or "~/.cache"
    expanded = os.path.expanduser(cache)  # noqa: PTH111 - Path.expanduser raises if there is no home
    return Path(expanded, "windlass", "compose-images", tag_for(name))

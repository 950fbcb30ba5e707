"""Copies the images of the cluster's registry to a repository and back, through the registry's HTTP API.

Each image is a snapshot of its blobs, which is written once and kept while a backup of the cluster names it. Nodes can
open the repository, but may read only the images of their pods. So the blobs are encrypted with the user's password. A
blob always gives the same bytes, so restic stores a shared layer once, and its digest proves that it is intact.
"""

import asyncio
import hashlib
import hmac
import shutil
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from cryptography.hazmat.primitives.ciphers import Cipher, CipherContext, algorithms, modes

from windlass import ApiError, NotFoundError, Resource, WindlassError
from windlass.apis.resources import NAMESPACES
from windlass.client import Client, HttpRequest, HttpResponse, HttpStream, error_of
from windlass_backups.cluster.snapshots import cluster_backups
from windlass_backups.lookups import by_name, items
from windlass_backups.names import SECRET_NAMESPACE
from windlass_backups.restic.locations import PASSWORD
from windlass_backups.restic.repository import Repository, Snapshot
from windlass_backups.tags import CLUSTER
from windlass_backups.wording import mebibytes

PUSHED_IMAGES = Resource("images.windlass.dev", "v1", "pushedimages")
REGISTRY = "windlass.internal"
IMAGE = "image"
"""The tag that marks an image's snapshot. Its value is the image's `label`."""
IMAGES = "images"
"""A tag of the cluster's backup: the first characters of its images' labels, or `ALL` if they are too many."""
ALL = "all"
PREFIX_LENGTH = 8
MAX_LISTED = 10_000  # a tag is an argument of restic
STAGING = "backup-images"
"""In the data directory. It has one image at a time."""
CHUNK_BYTES = 1 << 20
STALL_SECONDS = 600.0
SCRYPT_COST = 2**15
RESERVED_SHARE = 0.16
"""By default, a node evicts pods once less than 15% of its disk is free."""


class ImageError(WindlassError):
    """One image could not be copied."""


@dataclass(frozen=True, slots=True)
class Image:
    """A manifest or an index with all its blobs. `label` stands for it in the repository, and reveals nothing."""

    label: str
    reference: str
    path: str
    blobs: Sequence[str]
    size_bytes: int


def listing_tag(images: Sequence[Image]) -> str:
    """Return the value of `IMAGES`."""
    return ALL if len(images) > MAX_LISTED else ".".join(image.label[:PREFIX_LENGTH] for image in images)


def unneeded_images(snapshots: Sequence[Snapshot]) -> list[Snapshot]:
    """Return the images that no backup of a cluster names. A backup is stored before its images are."""
    needed = {prefix for backup in cluster_backups(snapshots) for prefix in backup.tags.get(IMAGES, "").split(".")}
    images = (snapshot for snapshot in snapshots if IMAGE in snapshot.tags)
    return [image for image in images if needed.isdisjoint({ALL, image.tags[IMAGE][:PREFIX_LENGTH]})]


def by_label(snapshots: Iterable[Snapshot]) -> dict[str, Snapshot]:
    """Return the snapshots of images."""
    return {snapshot.tags[IMAGE]: snapshot for snapshot in snapshots if IMAGE in snapshot.tags}


class Images:
    """The images of one cluster. `back_up` and `restore` raise ImageError and ResticError."""

    def __init__(self, client: Client, repository: Repository, data_dir: Path) -> None:
        self._client = client
        self._repository = repository
        self._staging = data_dir / STAGING
        self._key = b""
        self.all: list[Image] = []

    @classmethod
    async def of(cls, client: Client, repository: Repository, data_dir: Path) -> Self:
        """Read which images the registry has. Raises ApiError."""
        images = cls(client, repository, data_dir)
        with suppress(NotFoundError):  # the registry is an optional plugin
            await images._load()
        return images

    async def _load(self) -> None:
        records = await items(self._client, PUSHED_IMAGES)
        if not records:
            return
        namespaces = by_name(await items(self._client, NAMESPACES))
        password = self._repository.secret[PASSWORD].strip()
        salt = namespaces[SECRET_NAMESPACE]["metadata"]["uid"]
        self._key = await asyncio.to_thread(_derive_key, password, salt)
        found: dict[str, Image] = {}
        # Tagged records come first, so that messages name an image by a tag if it has one.
        for record in sorted(records, key=lambda record: not record["spec"].get("tag")):
            namespace = record["metadata"]["namespace"]
            spec = record["spec"]
            name = f"{namespace}/{spec['repository']}"
            version = f":{spec['tag']}" if spec.get("tag") else f"@{spec['digest']}"
            # With the namespace's UID, knowing a digest does not give a tenant the image of another.
            owner = namespaces[namespace]["metadata"]["uid"] if namespace in namespaces else ""
            label = self._sign("label", owner, *sorted(spec["blobs"])).hex()
            image = Image(label, f"{REGISTRY}/{name}{version}", f"/v2/{name}", spec["blobs"], spec.get("sizeBytes", 0))
            found.setdefault(label, image)
        self.all = list(found.values())

    async def back_up(self, image: Image, writer_id: str) -> None:
        """Store an image in the repository."""
        async with self._staged(image):
            remaining_bytes = image.size_bytes
            for digest in image.blobs:
                remaining_bytes -= await self._download(image, digest, remaining_bytes)
            await self._repository.backup(self._staging, series=IMAGES, tags={CLUSTER: writer_id, IMAGE: image.label})

    async def restore(self, image: Image, snapshot: Snapshot | None) -> None:
        """Give the registry the blobs of an image that it lacks."""
        with _as_image_error(image):
            missing = [digest for digest in image.blobs if not await self._has_blob(image, digest)]
        if not missing:
            return
        if snapshot is None:
            raise ImageError(f"image {image.reference} is in no backup. Build or push it again")
        async with self._staged(image, copies=2):  # the registry is on the same disk
            await self._repository.restore(snapshot, self._staging)
            for digest in missing:
                await self._upload(image, digest)

    @asynccontextmanager
    async def _staged(self, image: Image, copies: int = 1) -> AsyncIterator[None]:
        """Provide an empty staging directory, if the disk can spare `copies` times the image's size."""
        try:
            with _as_image_error(image):
                await asyncio.to_thread(_prepare_staging, self._staging, copies * image.size_bytes)
                yield
        finally:
            await asyncio.to_thread(shutil.rmtree, self._staging, ignore_errors=True)

    # -- the files

    def _sign(self, *parts: str) -> bytes:
        return hmac.digest(self._key, " ".join(parts).encode(), "sha256")

    def _file_of(self, digest: str) -> Path:
        return self._staging / self._sign("file", digest).hex()

    def _cipher(self, digest: str) -> CipherContext:
        """Return what encrypts or decrypts a blob. Its key is used for no other content, so the nonce is constant."""
        return Cipher(algorithms.AES(self._sign("key", digest)), modes.CTR(bytes(16))).encryptor()

    # -- the registry

    async def _download(self, image: Image, digest: str, limit_bytes: int) -> int:
        cipher = self._cipher(digest)
        checksum = hashlib.sha256()
        size_bytes = 0
        with await asyncio.to_thread(self._file_of(digest).open, "wb") as file:

            def write(chunk: bytes) -> None:
                checksum.update(chunk)
                file.write(cipher.update(chunk))

            async with self._request(HttpRequest("GET", f"{image.path}/blobs/{digest}")) as response:
                while chunk := await asyncio.wait_for(anext(response.chunks, b""), STALL_SECONDS):
                    size_bytes += len(chunk)
                    if size_bytes > limit_bytes:
                        raise ValueError("it is larger than its PushedImage states")
                    await asyncio.to_thread(write, chunk)
        if f"sha256:{checksum.hexdigest()}" != digest:
            raise ValueError(f"the registry's blob {digest} is damaged. Delete the image, and push it again")
        return size_bytes

    async def _has_blob(self, image: Image, digest: str) -> bool:
        with suppress(NotFoundError):
            return bool(await self._client.raw("HEAD", f"{image.path}/blobs/{digest}"))
        return False

    async def _upload(self, image: Image, digest: str) -> None:
        """Send a blob in chunks. The registry verifies its digest."""
        cipher = self._cipher(digest)
        location = await self._send("POST", f"{image.path}/blobs/uploads/")
        with await asyncio.to_thread(self._file_of(digest).open, "rb") as file:
            while chunk := await asyncio.to_thread(file.read, CHUNK_BYTES):
                location = await self._send("PATCH", location, cipher.update(chunk))
        await self._send("PUT", location, digest=digest)

    async def _send(self, method: str, path: str, body: bytes = b"", **params: str) -> str:
        """Return where an upload continues."""
        headers = {"Content-Type": "application/octet-stream"}
        async with self._request(HttpRequest(method, path, list(params.items()), headers, body)) as response:
            return response.headers["location"]

    @asynccontextmanager
    async def _request(self, request: HttpRequest) -> AsyncIterator[HttpStream]:
        async with asyncio.timeout(STALL_SECONDS) as deadline, self._client.transport.stream(request) as response:
            if response.status >= 300:
                body = b"".join([chunk async for chunk in response.chunks])
                raise error_of(HttpResponse(response.status, response.headers, body))
            deadline.reschedule(None)
            yield response


@contextmanager
def _as_image_error(image: Image) -> Iterator[None]:
    try:
        yield
    except (ApiError, OSError, ValueError) as error:
        raise ImageError(f"image {image.reference}: {str(error) or 'the registry does not respond'}") from error


def _derive_key(password: str, cluster_uid: str) -> bytes:
    salt = f"images of {cluster_uid}".encode()  # the UID alone would give the nodes' password
    return hashlib.scrypt(password.encode(), salt=salt, n=SCRYPT_COST, r=8, p=4, maxmem=2**26)


def _prepare_staging(directory: Path, size_bytes: int) -> None:
    shutil.rmtree(directory, ignore_errors=True)  # a process that was killed leaves it
    directory.mkdir(mode=0o700)
    disk = shutil.disk_usage(directory)
    reserved = int(disk.total * RESERVED_SHARE)
    spare = disk.free - reserved if disk.free > reserved else disk.free // 2  # then the node has another threshold
    if size_bytes > spare:
        raise OSError(f"{directory.parent} cannot spare {mebibytes(size_bytes)} for a copy. Free some space")

"""Reads images from one repository on one server. Requests are retried, and content is verified against its digest.

After 429, a server error or a broken connection, a request is repeated four times, and a download resumes. A
`Retry-After` over 60 seconds ends the pull, and so does a limit of pulls that is used up.
"""

import asyncio
import hashlib
import io
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass
from functools import partial
from typing import IO

from aiohttp import ClientResponse
from yarl import URL

from windlass import Clock
from windlass.aio import shielded
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import RegistryAuth
from windlass.tls import is_loopback
from windlass_oci.archive import MAX_INDEX_DEPTH
from windlass_oci.formats.documents import MAX_JSON
from windlass_oci.registries.errors import (
    NoTlsError,
    RegistryError,
    RejectedError,
    TransientError,
    UnreachableError,
)
from windlass_oci.registries.manifests import (
    MEDIA_TYPES,
    Configuration,
    Descriptor,
    Manifest,
    parse_configuration,
    parse_manifest,
)
from windlass_oci.registries.reference import DIGEST, Reference
from windlass_oci.registries.session import Session
from windlass_oci.registries.settings import Endpoint
from windlass_oci.registries.transport import Network, Transport, read_at_most

RETRY_SECONDS = (1, 2, 4, 8)
MAX_WAIT_SECONDS = 60
"""A longer Retry-After fails the pull, because other pulls wait for its turn. The agent's back-off takes over."""
ACCEPT = {"Accept": ", ".join(MEDIA_TYPES)}
DIGEST_HEADER = "Docker-Content-Digest"
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class RemoteImage:
    """An image for this machine.

    `id` is the digest of its configuration, and `digest` that of what its name refers to.
    """

    id: str
    digest: str
    manifest: Manifest
    configuration: Configuration
    config_data: bytes
    """The configuration as it was received."""


class Download:
    """Writes a blob to a file and hashes it on the way. `size` is how much has arrived."""

    def __init__(self, blob: Descriptor, file: IO[bytes]) -> None:
        self.blob = blob
        self.file = file
        self.restart()

    def restart(self) -> None:
        """Discard what has arrived."""
        self.size = 0
        self._hash = hashlib.new(self.blob.digest.partition(":")[0])
        self.file.seek(0)

    def write(self, data: bytes) -> None:
        """Append a piece. Blocks. Raises RegistryError and OSError."""
        if self.size + len(data) > self.blob.size:
            raise RegistryError(f"blob {self.blob.digest} is corrupt: it exceeds its size of {self.blob.size} bytes")
        self._hash.update(data)
        self.file.write(data)
        self.size += len(data)

    def verify(self) -> None:
        """Raise RegistryError unless the file has exactly the blob."""
        found = f"{self._hash.name}:{self._hash.hexdigest()}"
        if found != self.blob.digest:
            got = f"{self.size} of {self.blob.size} bytes with the digest {found}"
            raise RegistryError(f"blob {self.blob.digest} is corrupt: digest mismatch, received {got}")


class Repository:
    """One pull's access to a repository. Every method raises RegistryError."""

    def __init__(
        self, transport: Transport, clock: Clock, endpoint: Endpoint, reference: Reference, auth: RegistryAuth | None
    ) -> None:
        self._clock = clock
        self._reference = reference
        self._url = URL(endpoint.api_url) / reference.repository
        # `ns` lets one mirror serve several registries.
        self._query = {"ns": reference.registry} if endpoint.is_mirror else {}
        # A mirror has the registry to fall back on.
        self._retry_seconds = RETRY_SECONDS[:1] if endpoint.is_mirror else RETRY_SECONDS
        self._may_lack_tls = is_loopback(self._url.host or "") and not endpoint.ca_file and not endpoint.is_mirror
        self._new_session = partial(Session, transport, repository=self._url.path.partition("/v2/")[2], auth=auth)
        self._session = self._new_session(self._url)
        self._has_responded = False

    @classmethod
    @asynccontextmanager
    async def opened(
        cls, network: Network, endpoint: Endpoint, reference: Reference, auth: RegistryAuth | None
    ) -> AsyncIterator[Repository]:
        """Yield a repository, and close its connections afterwards."""
        async with Transport.opened(network, endpoint.ca_file) as transport:
            yield cls(transport, network.clock, endpoint, reference, auth)

    async def current_digest(self) -> str:
        """Return the digest that the name refers to, or '' if only `resolve` can tell.

        Docker Hub counts no pull for this.
        """

        async def head() -> str:
            async with self._request("HEAD", "manifests", self._reference.version, ACCEPT) as response:
                return response.headers.get(DIGEST_HEADER, "")

        try:
            return await self._retrying(head)
        except RejectedError:
            return ""  # some servers reject HEAD, and the response has no body to explain an error

    async def resolve(self, machine: str = "") -> RemoteImage:
        """Return the image that the name refers to, for a `uname -m` that is by default this machine's."""

        async def read_manifest(version: str) -> bytes:
            return (await self._retrying(partial(self._manifest, version, machine)))[1]

        digest, root = await self._retrying(partial(self._manifest, self._reference.version, machine))
        return await resolve_image(root, digest, read_manifest, self.download, machine)

    async def _manifest(self, version: str, machine: str) -> tuple[str, bytes]:
        async with self._request("GET", "manifests", version, ACCEPT) as response:
            data = await read_at_most(response, MAX_JSON + 1)
        if len(data) > MAX_JSON:
            raise RegistryError(f"the image's manifest exceeds the limit of {MAX_JSON} bytes")
        parse_manifest(data, machine)  # first, because the digest of schema 1 never matches
        claims = (version, response.headers.get(DIGEST_HEADER, ""), _digest_of(data))
        expected = next(filter(DIGEST.fullmatch, claims))
        found = _digest_of(data, expected.partition(":")[0])
        if found != expected:
            raise RegistryError(f"manifest {expected} is corrupt: digest mismatch, received {found}")
        return found, data

    async def download(self, download: Download) -> None:
        """Download a blob, and resume it after an interruption. Raises OSError if its file cannot be written."""
        await self._retrying(partial(self._receive, download), progress=lambda: download.size)
        download.verify()

    async def _receive(self, download: Download) -> None:
        if download.size == download.blob.size:
            return
        headers = {"Range": f"bytes={download.size}-"} if download.size else {}
        async with self._request("GET", "blobs", download.blob.digest, headers) as response:
            if response.status == 200:
                download.restart()  # the server ignores ranges
            async for data in response.content.iter_any():
                await shielded(asyncio.to_thread(download.write, data))

    def _request(
        self, method: str, kind: str, name: str, headers: Mapping[str, str]
    ) -> AbstractAsyncContextManager[ClientResponse]:
        url = (self._url / kind / name).with_query(self._query)
        return self._session.request(method, url, headers, is_verified=kind == "blobs")

    async def _retrying[T](self, attempt: Callable[[], Awaitable[T]], progress: Callable[[], int] = int) -> T:
        """Repeat an attempt after transient failures.

        One that gets further than all before it starts the count again.
        """
        delays = iter(self._retry_seconds)
        furthest = 0
        while True:
            try:
                return await self._attempt(attempt)
            except TransientError as error:
                if progress() > furthest:
                    delays = iter(self._retry_seconds)
                    furthest = progress()
                if error.retry_after_seconds > MAX_WAIT_SECONDS:
                    raise RegistryError(f"{error}; retry after {error.retry_after_seconds:.0f} s") from error
                delay = next(delays, None)
                if delay is None:
                    raise
                seconds = max(delay, error.retry_after_seconds)
                log.info("image_request_retried", repository=str(self._url), seconds=seconds, error=str(error))
                await self._clock.sleep(seconds)

    async def _attempt[T](self, attempt: Callable[[], Awaitable[T]]) -> T:
        try:
            result = await attempt()
        except UnreachableError as error:
            # A wrong name or a missing route must fail at once, but a pull should outlast a registry's restart.
            if self._has_responded:
                raise TransientError(str(error)) from error
            raise
        except NoTlsError:
            # Docker and containerd also accept plain HTTP from a registry on this machine.
            if self._has_responded or not self._may_lack_tls:
                raise
            self._url = self._url.with_scheme("http")
            self._may_lack_tls = False
            self._session = self._new_session(self._url)
            return await self._attempt(attempt)
        self._has_responded = True
        return result


async def resolve_image(
    root: bytes,
    digest: str,
    read_manifest: Callable[[str], Awaitable[bytes]],
    download: Callable[[Download], Awaitable[None]],
    machine: str = "",
) -> RemoteImage:
    """Return the image that a manifest or an index has for a `uname -m`, by default this one. Raises RegistryError.

    `digest` is that of `root`. `read_manifest` takes a digest. It and `download` must verify what they receive.
    """
    found = parse_manifest(root, machine)
    # Cross-built images often have the builder's platform in their configuration, so an index takes precedence.
    check_platform = isinstance(found, Manifest)
    for _ in range(MAX_INDEX_DEPTH):
        if isinstance(found, Descriptor):
            found = parse_manifest(await read_manifest(found.digest), machine)
    if isinstance(found, Descriptor):
        raise RegistryError(f"the image's indexes are nested more than {MAX_INDEX_DEPTH} deep")
    if found.config.size > MAX_JSON:
        raise RegistryError(f"the image's configuration exceeds the limit of {MAX_JSON} bytes")
    config = io.BytesIO()
    await download(Download(found.config, config))
    data = config.getvalue()
    configuration = parse_configuration(data, found, check_platform=check_platform)
    return RemoteImage(_digest_of(data), digest, found, configuration, data)


def _digest_of(data: bytes, algorithm: str = "sha256") -> str:
    return f"{algorithm}:{hashlib.new(algorithm, data).hexdigest()}"

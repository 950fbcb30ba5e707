"""The context in which a driver is called for a volume or snapshot: its StorageClass's Secret, and its own threads.

Secrets are kept only in memory. A node-local volume whose class names no Secret causes no request.
"""

import asyncio
import base64
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Any

from windlass import ApiError, NotFoundError, Obj, VolumeDriverError
from windlass.apimachinery.meta import annotations_of
from windlass.apis.resources import STORAGECLASSES
from windlass.logs import get_logger
from windlass.plugin.interfaces.volume_secrets import SECRET_NAME, SECRET_NAMESPACE, using_secret
from windlass_hostagent.driver_threads import own_threads
from windlass_hostagent.fetch import ObjectFetcher
from windlass_kinds.rules.remote_volumes import SECRET_CLASS, has_remote_data, remote_class_of, secret_of_class

REFRESH_SECONDS = 5.0
"""How long a teardown waits for the current Secret."""
Fetch = Callable[[str, str, str], Awaitable[Obj | None]]
log = get_logger(__name__)


class VolumeCalls:
    """Builds the contexts. `obj` is a PersistentVolume or a VolumeSnapshotContent. A cleanup has no `client`."""

    def __init__(self, client: Any = None) -> None:
        self._client = client
        self._fetch = ObjectFetcher(client)
        self._known: dict[str, Mapping[str, str]] = {}

    async def current(self, obj: Obj, fetch: Fetch | None = None) -> AbstractContextManager[None]:
        """Return a context with the current Secret, which `fetch` may watch. Raises VolumeDriverError and ApiError."""
        name = _class_of(obj)
        if name and self._client is not None:
            try:
                self._known[name] = await self.secret_of(await self._client.get(STORAGECLASSES, name), fetch)
            except NotFoundError as error:
                if SECRET_CLASS in annotations_of(obj):
                    text = f'StorageClass "{name}" names the Secret of this volume, and was deleted; create it again'
                    raise VolumeDriverError(text) from error
            except ApiError:
                if name not in self._known:  # otherwise a driver can repair its mount while the API server is down
                    raise
        return self.as_before(obj)

    async def for_teardown(self, obj: Obj) -> AbstractContextManager[None]:
        """Return a context with the current Secret, or else the last known one."""
        try:
            async with asyncio.timeout(REFRESH_SECONDS):
                return await self.current(obj)
        except (ApiError, OSError, VolumeDriverError) as error:
            log.warning("class_secret_not_read", volume=obj["metadata"]["name"], error=str(error))
        return self.as_before(obj)

    @contextmanager
    def as_before(self, obj: Obj) -> Iterator[None]:
        """Enter a context with the last known Secret."""
        threads = own_threads(obj["metadata"]["name"]) if has_remote_data(obj) else nullcontext()
        with threads, using_secret(self._known.get(_class_of(obj), {})):
            yield

    async def secret_of(self, storage_class: Obj, fetch: Fetch | None = None) -> Mapping[str, str]:
        """Read and decode a class's Secret. Raises VolumeDriverError."""
        namespace, name = secret_of_class(storage_class)
        if not namespace and not name:
            return {}
        owner = f'StorageClass "{storage_class["metadata"]["name"]}"'
        if not namespace or not name:
            raise VolumeDriverError(f"{owner} must have both of the parameters {SECRET_NAME} and {SECRET_NAMESPACE}")
        try:
            secret = await (fetch or self._fetch)("Secret", namespace, name)
        except ApiError as error:
            raise VolumeDriverError(f"cannot read the Secret {namespace}/{name} of {owner}: {error}") from error
        if secret is None:
            raise VolumeDriverError(f"the Secret {namespace}/{name} of {owner} does not exist; create it")
        data = secret.get("data") or {}
        return {key: base64.b64decode(value).decode(errors="surrogateescape") for key, value in data.items()}


def _class_of(obj: Obj) -> str:
    return annotations_of(obj).get(SECRET_CLASS) or remote_class_of(obj)

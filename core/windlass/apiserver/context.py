"""The parts of a running API server. Built-in plugins use all of them, and third parties those of `ServerContext`."""

from collections.abc import Callable, Mapping
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from prometheus_client import CollectorRegistry

from windlass.api.config import ApiConfig
from windlass.api.filters.auth import Authentication, Authorization
from windlass.api.http.app import ApiApp
from windlass.api.resources.endpoints import Endpoints
from windlass.apimachinery.names import API_SERVER_USER
from windlass.clock import Clock
from windlass.plugin.interfaces.authn import ADMIN_GROUP, Attributes, ObjectReader
from windlass.plugin.loading.manager import PluginManager
from windlass.registry.backend import Backend
from windlass.registry.registries import Registries

if TYPE_CHECKING:
    from windlass.client import Client, Transport


@dataclass(slots=True)
class Server:
    """Each plugin gets a copy that differs only in `config`. `backend` and `registries` serve clients' requests."""

    app: ApiApp
    settings: ApiConfig
    plugins: PluginManager
    backend: Backend
    registries: Registries
    authentication: Authentication
    authorization: Authorization
    metrics: CollectorRegistry
    clock: Clock
    reader: ObjectReader
    config: Mapping[str, Any] = field(default_factory=dict)
    endpoints: Endpoints = field(default_factory=Endpoints)
    _shared: dict[object, Any] = field(default_factory=dict)

    @property
    def own_backend(self) -> Backend:
        """The backend for the server's own writes, which skip authorization and all admission but webhooks."""
        return self.shared(_own_backend)

    @property
    def client(self) -> Client:
        """An in-process client with an administrator's permissions."""
        return self.shared(_loopback_client)

    @property
    def data_dir(self) -> Path | None:
        """The data directory, if the server has one."""
        return Path(self.settings.data_dir) if self.settings.data_dir else None

    def authorize(self, attributes: Attributes) -> None:
        """Raise 403 unless the authorizers allow an action."""
        self.authorization.check(attributes)

    def peers(self) -> AbstractAsyncContextManager[Mapping[str, Transport]]:
        """Yield transports to the other running API servers, by URL."""
        from windlass.apiserver.peers import open_peers  # noqa: PLC0415 - imports yarl

        return open_peers(self.settings, self.reader)

    def shared[T](self, build: Callable[[Server], T]) -> T:
        """Return `build(self)`, which is called once per server."""
        if build not in self._shared:
            self._shared[build] = build(self)
        built: T = self._shared[build]
        return built


def _own_backend(server: Server) -> Backend:
    return replace(server.backend, admission=server.backend.admission.for_own_writes(), access=None)


def _loopback_client(server: Server) -> Client:
    from windlass.client import Client, InProcessTransport  # noqa: PLC0415 - only if a plugin takes a client

    return Client(InProcessTransport(server.app, user=API_SERVER_USER, groups=(ADMIN_GROUP,)))

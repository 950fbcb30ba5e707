"""Publishes this server's `--tls-san` hosts, so that no other server certifies a node for them.

The ConfigMap outlives the server, because clients keep trusting those hosts while it is down.
"""

import re
from collections.abc import Sequence
from pathlib import Path

from windlass.apiserver.context import Server
from windlass.apiserver.controllers.bootstrap import ensure_object
from windlass.certificates import BUILT_IN_HOSTS, RELOAD_SECONDS
from windlass.clock import housekeeping
from windlass.errors import StoreUnavailableError, UnknownOutcomeError
from windlass.logs import get_logger
from windlass.registry.backend import Backend
from windlass_api.certificates.api_hosts import HOSTS_KEY, NAMESPACE, PREFIX, HostSet, own_hosts

log = get_logger(__name__)


class ServerHosts:
    """`address` is the server's own. It is not published, so that a removed machine can join again as a worker."""

    def __init__(self, backend: Backend, pki: Path, address: str, service_cidrs: Sequence[str]) -> None:
        self._backend = backend
        self._pki = pki
        self._name = PREFIX + re.sub(r"[^a-z0-9]+", "-", address.lower()).strip("-")
        self._key = f"core/configmaps/{NAMESPACE}/{self._name}"
        self._certificate = pki / "apiserver.crt"
        self._checked_versions: tuple[int, int, int] | None = None
        self._implied = HostSet((*BUILT_IN_HOSTS, address), service_cidrs)

    async def run(self) -> None:
        """Follow the certificate until cancelled."""
        while True:
            try:
                await self.publish_if_changed()
            except (StoreUnavailableError, UnknownOutcomeError, OSError, ValueError) as error:
                log.warning("server_hosts_not_published", error=str(error))
            await housekeeping(self._backend.clock).sleep(RELOAD_SECONDS)

    async def publish_if_changed(self) -> None:
        """Publish unless the certificate and the ConfigMap are as they were last time, which costs only a `stat`."""
        versions = self._versions()
        if versions != self._checked_versions:
            await self.publish()
            self._checked_versions = versions

    def _versions(self) -> tuple[int, int, int]:
        published = self._backend.cache.lookup(self._key)
        revision = published.revision if published else 0
        try:
            file = self._certificate.stat()
        except FileNotFoundError:
            return revision, 0, 0
        return revision, file.st_ino, file.st_mtime_ns

    async def publish(self) -> None:
        """Write the ConfigMap if it is outdated. A server without additional hosts needs none."""
        additional = [host for host in own_hosts(self._pki) if "*" in host or host not in self._implied]
        data = {HOSTS_KEY: "\n".join(additional)}
        published = self._backend.reader.get("configmaps", NAMESPACE, self._name) or {"data": {HOSTS_KEY: ""}}
        if published.get("data") == data:
            return
        metadata = {"name": self._name, "namespace": NAMESPACE}
        wanted = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}
        await ensure_object(self._backend.store, self._backend.clock, self._key, wanted, ("data",))


def build(server: Server) -> ServerHosts | None:
    """Return the controller, unless the server has no certificate authority."""
    pki_dir = server.settings.pki_dir
    address = server.settings.advertise_address or "localhost"
    return ServerHosts(server.own_backend, Path(pki_dir), address, server.settings.service_cidrs) if pki_dir else None

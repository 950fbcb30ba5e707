"""The parts of an API server that applying needs."""

from dataclasses import dataclass

from windlass.api.http.app import ApiApp
from windlass.apiserver.context import Server
from windlass.clock import Clock
from windlass.registry.backend import Backend
from windlass.registry.kind_sources import KindSources
from windlass_api.releases.tasks import Tasks
from windlass_kinds.rules.firewalls import NodeFirewalls


@dataclass(frozen=True, slots=True)
class Services:
    """Only the history uses `backend`. Objects are read and written through `app`, as the caller."""

    app: ApiApp
    backend: Backend
    clock: Clock
    sources: KindSources
    firewalls: NodeFirewalls
    tasks: Tasks


def services_of(server: Server) -> Services:
    """Return the server's one instance."""
    return server.shared(_build)


def _build(server: Server) -> Services:
    firewalls = NodeFirewalls(server.reader)
    return Services(server.app, server.backend, server.clock, server.registries.sources, firewalls, Tasks())

"""What an API server builds. The responders are imported by the first request."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from pkgutil import resolve_name
from typing import Any

from windlass.plugin.apiserver import ServerContext
from windlass_history import paths
from windlass_history.server.health import HealthRoute
from windlass_history.server.maintenance import Maintenance
from windlass_history.server.recorder import Recorder

RESPONDERS = {
    paths.PODS: ("get_pods", "delete_pods"),
    paths.PODS + "/{uid}": ("get_pod",),
    paths.PODS + "/{uid}/log": ("get_log",),
    paths.USAGE: ("get_usage",),
    paths.MEASUREMENTS: ("post_measurements",),
    paths.ENTRIES: ("post_entries",),
}


class _Resource:
    """The Falcon resource of one path."""

    authorizes_requests = True

    def __init__(self, server: ServerContext, responders: tuple[str, ...]) -> None:
        self._server = server
        self.is_long_running = "get_log" in responders
        for name in responders:
            setattr(self, f"on_{name.partition('_')[0]}", self._responder(name))

    def _responder(self, name: str) -> Callable[..., Awaitable[None]]:
        async def respond(req: Any, resp: Any, **fields: str) -> None:
            routes = await asyncio.to_thread(resolve_name, "windlass_history.server.routes:Routes")
            await getattr(self._server.shared(routes), name)(req, resp, **fields)

        return respond


def build_recorder(server: ServerContext) -> Recorder | None:
    """Return the commit wrapper, if the server has a place for records."""
    return server.shared(Recorder) if server.data_dir else None


def build_maintenance(server: ServerContext) -> Maintenance | None:
    """Return the controller, if the server has a place for records."""
    return Maintenance(server) if server.data_dir else None


def build_routes(server: ServerContext) -> Mapping[str, object] | None:
    """Return the routes, if the server has a place for records."""
    if not server.data_dir:
        return None
    routes = {path: _Resource(server, names) for path, names in RESPONDERS.items()}
    return {**routes, paths.HEALTH: HealthRoute(server)}

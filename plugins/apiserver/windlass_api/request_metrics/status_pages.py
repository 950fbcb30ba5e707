"""`/statusz` and `/flagz`: the version, uptime and settings of this API server process."""

from collections.abc import Mapping

from falcon.asgi import Response

from windlass.api.http.request import ApiRequest
from windlass.apiserver.context import Server
from windlass.clock import Clock
from windlass.serving.status_pages import send_flags, send_status

COMPONENT = "apiserver"
SHOWN_SETTINGS = (
    "advertise_address",
    "bookmark_interval_seconds",
    "certificate_seconds",
    "max_body_bytes",
    "max_read_requests",
    "max_watches",
    "max_write_requests",
    "min_watch_timeout_seconds",
    "port",
    "proxy_idle_seconds",
    "request_timeout_seconds",
    "service_cidrs",
    "stream_idle_seconds",
)
"""Listed by name, so that a new setting cannot reveal a credential."""


class StatusPage:
    """Serves `/statusz`."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._start_time = clock.now()
        self._started = clock.monotonic()

    async def on_get(self, req: ApiRequest, resp: Response) -> None:
        """Return the versions, the uptime and the paths of the health checks."""
        uptime = self._clock.monotonic() - self._started
        paths = ["/healthz", "/livez", "/readyz", "/version"]
        send_status(req, resp, COMPONENT, started=self._start_time, uptime_seconds=uptime, paths=paths)


class FlagsPage:
    """Serves `/flagz`."""

    def __init__(self, flags: Mapping[str, object]) -> None:
        self._flags = flags

    async def on_get(self, req: ApiRequest, resp: Response) -> None:
        """Return the settings."""
        send_flags(req, resp, COMPONENT, self._flags)


def status_route(server: Server) -> dict[str, StatusPage]:
    """Return the route `/statusz`."""
    return {"/statusz": StatusPage(server.clock)}


def flags_route(server: Server) -> dict[str, FlagsPage]:
    """Return the route `/flagz`."""
    return {"/flagz": FlagsPage({name: getattr(server.settings, name) for name in SHOWN_SETTINGS})}

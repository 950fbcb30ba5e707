"""`/statusz` and `/flagz`: the version, uptime and settings of this API server process."""

import platform
from collections.abc import Mapping
from typing import Any

import orjson
from falcon.asgi import Response

from windlass.api.http.request import ApiRequest
from windlass.apiserver.context import Server
from windlass.clock import Clock, rfc3339
from windlass.version import KUBERNETES_LEVEL, KUBERNETES_VERSION

GROUP = "config.k8s.io"
VERSIONS = ("v1beta1", "v1alpha1")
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
        self._start_time = rfc3339(clock.now())
        self._started = clock.monotonic()

    async def on_get(self, req: ApiRequest, resp: Response) -> None:
        """Return the versions, the uptime and the paths of the health checks."""
        status = {
            "startTime": self._start_time,
            "uptimeSeconds": int(self._clock.monotonic() - self._started),
            "goVersion": f"python{platform.python_version()}",
            "binaryVersion": KUBERNETES_VERSION.removeprefix("v"),
            "emulationVersion": KUBERNETES_LEVEL,
            "paths": ["/healthz", "/livez", "/readyz", "/version"],
        }
        _respond(req, resp, "Statusz", fields=status, lines=status)


class FlagsPage:
    """Serves `/flagz`."""

    def __init__(self, flags: Mapping[str, str]) -> None:
        self._flags = flags

    async def on_get(self, req: ApiRequest, resp: Response) -> None:
        """Return the settings."""
        _respond(req, resp, "Flagz", fields={"flags": self._flags}, lines=self._flags)


def status_route(server: Server) -> dict[str, StatusPage]:
    """Return the route `/statusz`."""
    return {"/statusz": StatusPage(server.clock)}


def flags_route(server: Server) -> dict[str, FlagsPage]:
    """Return the route `/flagz`."""
    return {"/flagz": FlagsPage({name: _text(getattr(server.settings, name)) for name in SHOWN_SETTINGS})}


def _text(value: object) -> str:
    return ",".join(value) if isinstance(value, list | tuple) else str(value)


def _respond(
    req: ApiRequest, resp: Response, kind: str, *, fields: Mapping[str, Any], lines: Mapping[str, Any]
) -> None:
    """Send `fields` to a client that accepts the kind as JSON, and `lines` as text to any other."""
    for accepted in req.accept.replace(" ", "").split(","):
        for version in VERSIONS:
            media_type = f"application/json;g={GROUP};v={version};as={kind}"
            if set(media_type.split(";")) <= set(accepted.split(";")):
                header = {"kind": kind, "apiVersion": f"{GROUP}/{version}", "metadata": {"name": COMPONENT}}
                resp.content_type = media_type
                resp.data = orjson.dumps({**header, **fields})
                return
    listed = "".join(f"{name}: {_text(value)}\n" for name, value in lines.items())
    resp.content_type = "text/plain; charset=utf-8"
    resp.text = f"{COMPONENT} {kind.lower()}\n\n{listed}"

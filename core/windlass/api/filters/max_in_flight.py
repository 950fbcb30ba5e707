"""Middleware that limits concurrent requests. Reads, writes and streams have separate limits."""

import falcon.asgi
from prometheus_client import CollectorRegistry, Gauge

from windlass.api.config import ApiConfig
from windlass.api.http.connection import Connection
from windlass.api.http.paths import CREATED_STREAMS
from windlass.api.http.request import READ_VERBS, ApiRequest
from windlass.api.http.response import LongBody
from windlass.errors import ErrorDetails, TooManyRequestsError

EXEMPT_PATHS = ("/healthz/", "/livez/", "/readyz/", "/metrics/")
KUBERNETES_KINDS = {"readOnly": "read", "mutating": "write"}
LEASE_NAMESPACES = frozenset({"kube-node-lease", "kube-system"})
LONG_RUNNING = CREATED_STREAMS | {"log", "proxy"}


class MaxInFlight:
    """Rejects a request over the limit with 429 instead of queueing it. Health checks and system Leases are exempt."""

    def __init__(self, config: ApiConfig, metrics: CollectorRegistry) -> None:
        self._limits = {
            "read": config.max_read_requests,
            "write": config.max_write_requests,
            "watch": config.max_watches,
            "exempt": 2**31,
        }
        self._active: dict[str, set[Connection]] = {kind: set() for kind in self._limits}
        gauge = Gauge(
            "apiserver_current_inflight_requests",
            "Requests in flight: readOnly, mutating, watch or exempt. read and write repeat the first two.",
            ["request_kind"],
            registry=metrics,
        )
        for label, kind in ({kind: kind for kind in self._active} | KUBERNETES_KINDS).items():
            gauge.labels(label).set_function(self._active[kind].__len__)

    async def process_request(self, req: ApiRequest, _resp: falcon.asgi.Response) -> None:
        """Take a slot. Raises 429."""
        kind = _request_kind(req)
        if len(self._active[kind]) >= self._limits[kind]:
            raise TooManyRequestsError(
                "the server has received too many requests and has asked us to try again later",
                details=ErrorDetails(retry_after_seconds=1),
            )
        req.connection.occupy(self._active[kind])

    async def process_response(self, req: ApiRequest, resp: falcon.asgi.Response, *_outcome: object) -> None:
        """Free the slot. A stream keeps it until it ends, and an endless one moves to the watches if they have capacity."""
        if resp.stream is None and resp.sse is None and req.connection.session is None:
            req.connection.occupy(None)
        elif not isinstance(resp.stream, LongBody) and len(self._active["watch"]) < self._limits["watch"]:
            req.connection.occupy(self._active["watch"])


def _request_kind(req: ApiRequest) -> str:
    path, verb = req.parsed_path, req.context.verb
    if not path.plural and f"{path.text}/".startswith(EXEMPT_PATHS):
        return "exempt"
    if path.plural == "leases" and path.namespace in LEASE_NAMESPACES and path.name:
        return "exempt"
    if verb == "watch" or path.subresource in LONG_RUNNING:
        return "watch"
    return "read" if verb in READ_VERBS else "write"

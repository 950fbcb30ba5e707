"""The agent's HTTP routes: logs, pods, health, metrics."""

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

import falcon
import falcon.asgi
import orjson
from prometheus_client import CollectorRegistry

from windlass import ApiError, Clock, Obj, RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerStatus, RuntimeDriver
from windlass.serving.links import StreamAbortedError
from windlass.serving.slow_readers import allow_pauses
from windlass_hostagent.extensions import Extension
from windlass_hostagent.pods.imported_images import ImportedImages
from windlass_hostagent.pods.manager import PodManager
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.pods.plan import status_entries
from windlass_hostagent.server.access import Access
from windlass_hostagent.server.daemon_logs import DaemonLogs
from windlass_hostagent.server.disconnect import until_disconnect
from windlass_hostagent.server.images import ImageImport, Images
from windlass_hostagent.server.logs import stream
from windlass_hostagent.server.lookup import Lookup, newest
from windlass_hostagent.server.rotation import Rotation
from windlass_hostagent.server.sockets import Sockets
from windlass_hostagent.server.stats import Stats, expose
from windlass_hostagent.server.streams import StreamRoutes
from windlass_hostagent.server.workers import WorkerRoutes
from windlass_hostagent.stats.collector import StatsCollector
from windlass_hostlib.workers import parse_log_options


class AgentInfo:
    """The routes that describe the agent itself."""

    def __init__(self, pods: PodManager, registry: CollectorRegistry) -> None:
        self._pods = pods
        self._registry = registry

    async def on_get_healthz(self, _req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Respond with ok, which shows that the event loop runs."""
        resp.content_type = "text/plain; charset=utf-8"
        resp.text = "ok"

    async def on_post_trial(self, _req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Sync a trial pod, and respond with ok or with what did not work."""
        if problem := await self._pods.try_pod():
            raise falcon.HTTPInternalServerError(description=problem)
        resp.content_type = "text/plain; charset=utf-8"
        resp.text = "ok"

    async def on_get_metrics(self, _req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Respond with the agent's Prometheus metrics."""
        await expose(resp, list(self._registry.collect()))

    async def on_get_probes(self, _req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Respond with the Prometheus metrics of the containers' probes."""
        await expose(resp, list(self._pods.probes.counts.collect()))

    async def on_get_pods(self, _req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Respond with the pods of this node as a PodList."""
        resp.content_type = "application/json"
        resp.data = orjson.dumps({"apiVersion": "v1", "kind": "PodList", "metadata": {}, "items": self._pods.pods()})


class StatusPages:
    """`/statusz` and `/flagz`, under the kubelet's name."""

    def __init__(self, clock: Clock, flags: Mapping[str, object]) -> None:
        self._clock = clock
        self._flags = flags
        self._start_time = clock.now()
        self._started = clock.monotonic()

    async def on_get_statusz(self, req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Respond with the versions and the uptime."""
        from windlass.serving.status_pages import send_status  # noqa: PLC0415 - rarely requested

        uptime = self._clock.monotonic() - self._started
        paths = ["/flagz", "/healthz", "/metrics"]
        send_status(req, resp, "kubelet", started=self._start_time, uptime_seconds=uptime, paths=paths)

    async def on_get_flagz(self, req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Respond with the agent's options."""
        from windlass.serving.status_pages import send_flags  # noqa: PLC0415 - rarely requested

        send_flags(req, resp, "kubelet", self._flags)


def choose_attempt(found: Sequence[ContainerStatus], *, previous: bool) -> ContainerStatus | None:
    """Return the newest attempt, or the one before it, of the newest pod with this name. Pure."""
    last = newest(found)
    mine = [c for c in found if last is not None and c.labels.get(LABEL_UID) == last.labels.get(LABEL_UID)]
    history = sorted(mine, key=lambda c: (c.attempt, c.created_at), reverse=True)
    at = 1 if previous else 0
    return history[at] if len(history) > at else None


class ContainerLogs:
    """`/containerLogs/{namespace}/{pod}/{container}`."""

    def __init__(self, runtime: RuntimeDriver, pods: PodManager, clock: Clock) -> None:
        self._runtime = runtime
        self._lookup = Lookup(runtime, pods)
        self._pods = pods
        self._clock = clock

    async def on_get(
        self, req: falcon.asgi.Request, resp: falcon.asgi.Response, namespace: str, pod: str, container: str
    ) -> None:
        """Stream the log. The names are only compared with labels, and never become a path."""
        try:
            params = {key: value if isinstance(value, str) else value[0] for key, value in req.params.items()}
            options = parse_log_options(params, self._clock)
            chosen = await self._find(namespace, pod, container, previous=options.previous)
        except ApiError as error:
            raise falcon.HTTPError(error.code, description=error.message) from error
        except RuntimeDriverError as error:
            raise falcon.HTTPInternalServerError(description=str(error)) from error
        lines = self._runtime.container_logs(chosen.id, follow=options.follow, since=options.since, tail=options.tail)
        resp.content_type = "text/plain; charset=utf-8"
        resp.stream = _with_error_line(stream(lines, options))

    async def _find(self, namespace: str, pod: str, container: str, *, previous: bool) -> ContainerStatus:
        """Return the attempt that the status shows as `state`, or with `previous` as `lastState`."""
        entries = status_entries({"status": self._pods.status(namespace, pod)})
        entry: Obj = next((entry for entry in entries if entry["name"] == container), {})
        waiting = (entry.get("state") or {}).get("waiting")
        if waiting and not entry.get("lastState"):
            message = f'container "{container}" in pod "{pod}" is waiting to start: {waiting.get("reason", "")}'
            raise falcon.HTTPBadRequest(description=message)
        mine = await self._lookup.attempts(namespace, pod, container)
        if previous and waiting:
            last_id = entry["lastState"]["terminated"].get("containerID", "").partition("://")[2]
            chosen = next((attempt for attempt in mine if attempt.id == last_id), None)
        else:
            chosen = choose_attempt(mine, previous=previous)
        if chosen is None and previous and mine:
            message = f'previous terminated container "{container}" in pod "{pod}" not found'
            raise falcon.HTTPBadRequest(description=message)
        if chosen is None:
            raise falcon.HTTPNotFound(description=f'container "{container}" in pod "{pod}" is unknown on this node')
        return chosen


async def _with_error_line(chunks: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    """Append an error line if the runtime fails mid-stream, when it is too late for an HTTP error.

    The response then stays incomplete, so that the client fails.
    """
    yield b""  # sends the headers: the API server would time out while it follows a container that prints nothing
    try:
        async for chunk in chunks:
            yield chunk
    except RuntimeDriverError as error:
        yield f"failed to read the log: {error}\n".encode()
        raise StreamAbortedError(str(error)) from error


async def _on_error(
    _req: falcon.asgi.Request, resp: falcon.asgi.Response, error: falcon.HTTPError, _params: dict[str, Any]
) -> None:
    """Respond with a Status, which the API server can pass on."""
    resp.status = error.status
    resp.content_type = "application/json"
    code = error.status_code
    body = {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": error.description or error.title or "",
        "reason": {401: "Unauthorized", 403: "Forbidden", 404: "NotFound", 400: "BadRequest"}.get(
            code, "InternalError"
        ),
        "code": code,
    }
    resp.data = orjson.dumps(body)


def build_app(  # noqa: PLR0913 - the parts of the agent that the routes use
    runtime: RuntimeDriver,
    pods: PodManager,
    clock: Clock,
    registry: CollectorRegistry,
    stats: StatsCollector,
    data_dir: Path,
    *,
    access: Access | None = None,
    rotation: Rotation | None = None,
    daemon_logs: Path | None = None,
    workers: Sequence[Extension[Any]] = (),
    flags: Mapping[str, object] | None = None,
    imported_images: ImportedImages | None = None,
) -> Callable[..., Awaitable[None]]:
    """Build the ASGI application. Uploads are stored below `data_dir` until they are imported."""
    app: Any = falcon.asgi.App(middleware=[access or Access()])
    app.add_error_handler(falcon.HTTPError, _on_error)
    for name in ("healthz", "metrics", "pods", "trial"):
        app.add_route(f"/{name}", AgentInfo(pods, registry), suffix=name)
    for name in ("flagz", "statusz"):
        app.add_route(f"/{name}", StatusPages(clock, flags or {}), suffix=name)
    app.add_route("/metrics/probes", AgentInfo(pods, registry), suffix="probes")
    app.add_route("/stats/summary", Stats(stats))
    app.add_route("/metrics/resource", Stats(stats), suffix="resource")
    app.add_route("/metrics/cadvisor", Stats(stats), suffix="cadvisor")
    app.add_route("/images", Images(runtime, imported_images))
    app.add_route("/images/import", ImageImport(runtime, data_dir / "imports", imported_images))
    app.add_route("/containerLogs/{namespace}/{pod}/{container}", ContainerLogs(runtime, pods, clock))
    app.add_route("/workers/{name}/{path:path}", WorkerRoutes(workers))
    lookup = Lookup(runtime, pods)
    app.add_route("/sockets/{namespace}/{pod}", Sockets(lookup))
    streams = StreamRoutes(runtime, lookup)
    if rotation is not None:
        app.add_route("/rotation", rotation)
    if daemon_logs is not None:
        for path in ("/logs", "/logs/"):
            app.add_route(path, DaemonLogs(daemon_logs, clock))

    async def serve(scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] == "websocket":
            await streams(scope, receive, send)
        elif scope.get("path", "").startswith(("/containerLogs/", "/logs", "/workers/")) and scope["method"] == "GET":
            allow_pauses(scope)
            await until_disconnect(app, scope, receive, send)
        else:
            await app(scope, receive, send)

    return serve

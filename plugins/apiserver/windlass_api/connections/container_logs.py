"""`pods/{name}/log`: streams a container's output from the host agent."""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass
from typing import Any, Protocol

from windlass.api.http.request import ApiRequest
from windlass.api.http.response import SendChunk, Stream
from windlass.errors import BadRequestError, NotFoundError
from windlass.plugin.interfaces.authn import ObjectReader
from windlass.registry.registry import Registry
from windlass_api.connections.agents import AgentConnections

FLAGS = ("follow", "previous", "timestamps")
NUMBERS = ("tailLines", "sinceSeconds", "limitBytes")
TEXT = "text/plain"


@dataclass(frozen=True, slots=True)
class LogTarget:
    """Identifies a container's log. `params` are the query parameters for the agent."""

    namespace: str
    pod: str
    container: str
    node: Mapping[str, Any]
    params: Mapping[str, str]


class LogBackend(Protocol):
    """Fetches container logs. The context manager raises ApiError before the first byte; leaving it disconnects."""

    def open(self, target: LogTarget) -> AbstractAsyncContextManager[AsyncIterator[bytes]]:
        """Connect and return the chunks."""
        ...


class AgentLogBackend:
    """Fetches logs from the host agent."""

    def __init__(self, agents: AgentConnections) -> None:
        self._agents = agents

    @asynccontextmanager
    async def open(self, target: LogTarget) -> AsyncIterator[AsyncIterator[bytes]]:
        """Connect to the agent. Raises the agent's 400, 404 or 500, or 503 if it is unreachable."""
        path = ("containerLogs", target.namespace, target.pod, target.container)
        async with self._agents.get(target.node, path, target.params) as response:
            yield response.content.iter_any()


class LogHandler:
    """Serves `pods/{name}/log`."""

    def __init__(self, backend: LogBackend, reader: ObjectReader) -> None:
        self._backend = backend
        self._reader = reader

    async def handle(self, request: ApiRequest, registry: Registry) -> Stream:
        """Return the stream of a container's output."""
        params = log_params(request)
        pod = (await registry.get(request.parsed_path.namespace, request.parsed_path.name)).obj
        container = choose_container(pod, request.value("container"))
        node_name = pod["spec"].get("nodeName")
        if not node_name:
            return Stream(_nothing, content_type=TEXT, status=204)
        node = self._reader.get("nodes", "", node_name)
        if node is None:
            raise NotFoundError(f'nodes "{node_name}" not found')
        target = LogTarget(request.parsed_path.namespace, request.parsed_path.name, container, node, params)
        opened = self._backend.open(target)
        chunks = await opened.__aenter__()

        async def run(send: SendChunk) -> None:
            async for chunk in chunks:
                await send(chunk)

        async def close() -> None:
            await opened.__aexit__(None, None, None)

        return Stream(run, content_type=TEXT, close=close)


async def _nothing(send: SendChunk) -> None:
    """Send nothing: a pod without a node has no output."""


def log_params(request: ApiRequest) -> dict[str, str]:
    """Check the query parameters and return those for the agent. Raises 400."""
    params = {name: "true" for name in FLAGS if request.flag(name)}
    for name in NUMBERS:
        number = request.integer(name)
        if number is None:
            continue
        if number < (0 if name == "tailLines" else 1):
            raise BadRequestError(
                f"{name}: Invalid value: {number}: must be greater than or equal to {0 if name == 'tailLines' else 1}"
            )
        params[name] = str(number)
    if since := request.value("sinceTime"):
        if "sinceSeconds" in params:
            raise BadRequestError("at most one of sinceTime or sinceSeconds may be specified")
        params["sinceTime"] = since
    return params


def choose_container(pod: Mapping[str, Any], requested: str) -> str:
    """Return the requested container, by default the pod's only regular one. Raises 400 if unknown or ambiguous."""
    spec = pod["spec"]
    name = pod["metadata"]["name"]
    main = _names(spec.get("containers"))
    every = [*main, *_names(spec.get("initContainers")), *_names(spec.get("ephemeralContainers"))]
    if requested:
        if requested not in every:
            raise BadRequestError(f"container {requested} is not valid for pod {name}")
        return requested
    if len(main) == 1:
        return main[0]
    extra = (
        f" or one of the init containers: [{' '.join(_names(spec.get('initContainers')))}]"
        if spec.get("initContainers")
        else ""
    )
    raise BadRequestError(
        f"a container name must be specified for pod {name}, choose one of: [{' '.join(main)}]{extra}"
    )


def _names(containers: Sequence[Mapping[str, Any]] | None) -> list[str]:
    return [container["name"] for container in containers or ()]

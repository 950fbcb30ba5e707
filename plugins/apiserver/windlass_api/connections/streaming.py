"""`pods/{name}/exec`, `attach` and `portforward`.

Relays the client's WebSocket or SPDY session to the pod's host agent.

The connection to the agent is always a WebSocket, and the agent implements its subprotocol. SPDY streams of exec and
attach are translated to channels here. A SPDY port-forward is tunnelled unchanged, as kubectl 1.31 and later does
itself.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from urllib.parse import urlencode

from windlass.api.config import ApiConfig
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import Upgraded
from windlass.apimachinery.channels import (
    ERROR,
    PORT_FORWARD,
    REMOTE_COMMAND,
    SPDY_TUNNEL,
    V4,
    V5,
    Codec,
    choose_protocol,
    error_message,
    failure_status,
)
from windlass.apimachinery.types import ObjView
from windlass.errors import ApiError, BadRequestError, ForbiddenError, NotFoundError
from windlass.logs import get_logger
from windlass.plugin.interfaces.authn import ObjectReader
from windlass.registry.registry import Registry
from windlass.serving.websocket import GOING_AWAY, WebSocketPeer
from windlass_api.connections.agents import AgentConnections
from windlass_api.connections.connect_options import STREAM_FLAGS, admitted_options
from windlass_api.connections.container_logs import choose_container
from windlass_api.connections.exec_users import check_user, requested_user
from windlass_api.connections.relay import Relay
from windlass_api.connections.spdy_channels import VERSIONS, SpdyChannels

HEAD_START_SECONDS = 0.05
SETTLE_SECONDS = 0.01
SPDY_PORT_FORWARD = "portforward.k8s.io"
NO_UPGRADE = "Upgrade request required: use a WebSocket with one of the subprotocols {}, or SPDY/3.1"
log = get_logger(__name__)


class StreamingHandler:
    """Serves the streaming subresources of pods."""

    def __init__(self, agents: AgentConnections, reader: ObjectReader, config: ApiConfig) -> None:
        self._agents = agents
        self._reader = reader
        self._idle_seconds = config.stream_idle_seconds

    async def exec(self, request: ApiRequest, registry: Registry) -> Upgraded:
        """Run a command in a container."""
        options = await admitted_options(request, registry)
        pod = await _pod(request, registry)
        container = choose_container(pod, options.get("container") or "")
        query = [("command", word) for word in options.get("command") or ()]
        if not query:
            raise BadRequestError("you must specify at least one command for the container")
        route = "exec"
        user = requested_user(options["command"])
        if user:
            await check_user(request, registry, pod, container, user)
            route = "execAs"  # an API server that does not check the user never requests it
        return await self._remote_command(request, pod, (route, container), [*query, *_streams(options)])

    async def attach(self, request: ApiRequest, registry: Registry) -> Upgraded:
        """Attach to a container's own streams."""
        options = await admitted_options(request, registry)
        pod = await _pod(request, registry)
        container = choose_container(pod, options.get("container") or "")
        return await self._remote_command(request, pod, ("attach", container), _streams(options))

    async def port_forward(self, request: ApiRequest, registry: Registry) -> Upgraded:
        """Forward ports of a pod."""
        options = await admitted_options(request, registry)
        pod = await _pod(request, registry)
        node = self._node(request, pod, PORT_FORWARD)
        route = ("portForward",)
        query = [("ports", str(port)) for port in options.get("ports") or ()]
        if request.is_spdy:
            version = _spdy_version(request, (SPDY_PORT_FORWARD,))
            return replace(await self._open(pod, node, route, query, (SPDY_TUNNEL,)), protocol=version)
        offered = _offered(request)
        choose_protocol(offered, PORT_FORWARD)
        # Without a subprotocol, the channels are those of v4.
        opened = await self._open(pod, node, route, query, offered or (V4,))
        return opened if offered else replace(opened, protocol="")

    async def _remote_command(
        self, request: ApiRequest, pod: ObjView, route: tuple[str, str], query: list[tuple[str, str]]
    ) -> Upgraded:
        node = self._node(request, pod, REMOTE_COMMAND)
        offered = _offered(request)
        if request.is_spdy:
            version = _spdy_version(request, VERSIONS)
            return await self._open(pod, node, route, query, (V5,), spdy_version=version)
        codec = Codec(choose_protocol(offered, REMOTE_COMMAND))
        try:
            return await self._open(pod, node, route, query, offered)
        except ApiError as error:
            # kubectl treats a rejected handshake as missing WebSocket support, but displays the error channel.
            log.info("stream_rejected_by_agent", path=request.path, error=error.message)
            return _error_stream(codec, error, announced=bool(offered))

    def _node(self, request: ApiRequest, pod: ObjView, known: Sequence[str]) -> ObjView:
        """Return the pod's node. Raises 400 or 404, also if the request is not an upgrade."""
        node_name = pod["spec"].get("nodeName")
        if not node_name:
            raise BadRequestError(f"pod {pod['metadata']['name']} does not have a host assigned")
        node = self._reader.get("nodes", "", node_name)
        if node is None:
            raise NotFoundError(f'nodes "{node_name}" not found')
        if not request.is_websocket:
            raise BadRequestError(NO_UPGRADE.format(", ".join(known)))
        return node

    async def _open(
        self,
        pod: ObjView,
        node: ObjView,
        route: tuple[str, ...],
        query: list[tuple[str, str]],
        protocols: Sequence[str],
        *,
        spdy_version: str = "",
    ) -> Upgraded:
        metadata = pod["metadata"]
        path = (route[0], metadata["namespace"], metadata["name"], *route[1:])
        opened = self._agents.websocket(node, path, urlencode([*query, ("uid", metadata["uid"])]), protocols)
        backend = await opened.__aenter__()

        async def run(peer: WebSocketPeer) -> None:
            if backend.protocol == V5:
                await _head_start(peer)
            await Relay(peer, backend, self._idle_seconds).run()

        async def run_spdy(peer: WebSocketPeer) -> None:
            channels = SpdyChannels(peer, spdy_version, dict(query))
            relay = Relay(channels, backend, self._idle_seconds)
            try:
                await (relay.run() if await channels.open() else relay.close_backend())
            finally:
                await channels.close(GOING_AWAY, "the API server ended the session")

        async def close() -> None:
            await opened.__aexit__(None, None, None)

        return Upgraded(run_spdy if spdy_version else run, spdy_version or backend.protocol or "", close=close)


async def _head_start(peer: WebSocketPeer) -> None:
    """Wait until kubectl has created its streams. Version 1.32 drops earlier data (kubernetes/kubernetes#131189).

    It does not signal that. But its reader, which responds to a ping, starts only microseconds before the streams are
    created. The delays are real time, even under a virtual clock.
    """
    with suppress(TimeoutError):
        async with asyncio.timeout(HEAD_START_SECONDS):
            await peer.ping()
            await asyncio.sleep(SETTLE_SECONDS)


def _spdy_version(request: ApiRequest, known: Sequence[str]) -> str:
    """Return the first of the client's stream protocols that is known. Raises 400 or 403, as Kubernetes does."""
    offered = _offered(request)
    if not offered:
        raise BadRequestError("unable to upgrade: X-Stream-Protocol-Version is required")
    for version in offered:
        if version in known:
            return version
    raise ForbiddenError(
        "unable to upgrade: unable to negotiate protocol: "
        f"client supports {list(offered)}, server accepts {list(known)}"
    )


def _error_stream(codec: Codec, error: ApiError, *, announced: bool) -> Upgraded:
    """Return a WebSocket that only reports the error."""

    async def run(peer: WebSocketPeer) -> None:
        status = failure_status(error.message) | {"reason": error.reason, "code": error.code}
        await peer.send(codec.encode(ERROR, error_message(codec, status)))
        await peer.close()

    return Upgraded(run, codec.protocol if announced else "")


async def _pod(request: ApiRequest, registry: Registry) -> ObjView:
    return (await registry.get(request.parsed_path.namespace, request.parsed_path.name)).obj


def _offered(request: ApiRequest) -> tuple[str, ...]:
    return WebSocketPeer.offers(request.scope)


def _streams(options: ObjView) -> list[tuple[str, str]]:
    wanted = [(name, "true") for name in STREAM_FLAGS if options.get(name)]
    if not any(name != "tty" for name, _ in wanted):
        raise BadRequestError("you must specify at least 1 of stdin, stdout, stderr")
    return wanted

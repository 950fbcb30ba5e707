"""The agent's WebSocket routes, for the API server only: exec, attach and portForward.

A rejection before the upgrade is an HTTP status. Its message is also in a header, because WebSocket clients do not
expose the body. Errors after the container was found are sent on the error channel, as kubectl expects.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any
from urllib.parse import parse_qs, quote, unquote

import orjson

from windlass import ApiError, NotFoundError, RuntimeDriverError
from windlass.apimachinery.channels import (
    ERROR,
    PORT_FORWARD,
    REMOTE_COMMAND,
    SERIAL_FORWARD,
    SPDY_TUNNEL,
    Codec,
    choose_protocol,
    error_message,
    failure_status,
)
from windlass.apimachinery.status import to_status
from windlass.errors import BadRequestError, InternalServerError, TooManyRequestsError
from windlass.logs import get_logger
from windlass.plugin.interfaces.exec_extras import (
    ARCHIVE_COMMAND,
    AS_USER_COMMAND,
    PROCESSES_COMMAND,
    ArchiveReading,
    UserSwitching,
)
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass.serving.websocket import PeerGoneError, WebSocketPeer
from windlass_hostagent.server import dial
from windlass_hostagent.server.access import check_peer
from windlass_hostagent.server.exec_extras import OutputStream, list_processes
from windlass_hostagent.server.lookup import Lookup, newest
from windlass_hostagent.server.port_forward import ChannelForward, SerialForward, SpdyForward, parse_ports
from windlass_hostagent.server.remote_command import RemoteCommand, StreamOptions

ERROR_HEADER = "windlass-refusal"
MAX_STREAMS = 1000
MAX_HEADER_LENGTH = 2000
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class StreamRequest:
    """A request for a stream. `container` is '' for port-forward."""

    namespace: str
    pod: str
    container: str
    query: Mapping[str, Sequence[str]]

    def flag(self, name: str) -> bool:
        """Whether a query parameter is true."""
        return self.value(name).lower() in ("true", "1")

    def value(self, name: str) -> str:
        """Return the first value of a query parameter, '' when absent."""
        return next(iter(self.query.get(name, ())), "")

    @property
    def options(self) -> StreamOptions:
        """The requested streams. Raises BadRequestError if there are none."""
        options = StreamOptions(self.flag("stdin"), self.flag("stdout"), self.flag("stderr"), self.flag("tty"))
        if not (options.stdin or options.stdout or options.stderr):
            raise BadRequestError("you must specify at least 1 of stdin, stdout, stderr")
        return options


Serve = Callable[[StreamRequest, WebSocketPeer], Awaitable[None]]


class StreamRoutes:
    """An ASGI application for WebSockets."""

    def __init__(self, runtime: RuntimeDriver, lookup: Lookup) -> None:
        self._runtime = runtime
        self._lookup = lookup
        self._open = 0
        self._routes: dict[tuple[str, int], Serve] = {
            ("exec", 3): self._exec,
            ("execAs", 3): self._exec_as,
            ("attach", 3): self._attach,
            ("portForward", 2): self._port_forward,
        }

    async def __call__(self, scope: Mapping[str, Any], receive: Any, send: Any) -> None:
        """Serve one WebSocket until it is closed."""
        peer = WebSocketPeer(scope, receive, send)
        await peer.connect()
        self._open += 1
        try:
            check_peer(scope)
            if peer.is_spdy:
                raise BadRequestError("the host agent serves streams only over WebSockets")
            if self._open > MAX_STREAMS:
                raise TooManyRequestsError(f"this node has reached its limit of {MAX_STREAMS} concurrent streams")
            serve, request = self._route(scope)
            await serve(request, peer)
        except ApiError as error:
            await _reject(peer, error)
        except RuntimeDriverError as error:
            await _reject(peer, InternalServerError(str(error)))
        except PeerGoneError:
            log.debug("streaming_client_went_away")
        finally:
            self._open -= 1

    def _route(self, scope: Mapping[str, Any]) -> tuple[Serve, StreamRequest]:
        raw: bytes = scope.get("raw_path") or quote(scope["path"]).encode()
        route, *names = [unquote(part) for part in raw.decode("latin-1").strip("/").split("/")]
        serve = self._routes.get((route, len(names)))
        if serve is None:
            raise NotFoundError("the host agent has no streaming endpoint at this path")
        query = parse_qs(scope.get("query_string", b"").decode("latin-1"), keep_blank_values=True)
        return serve, StreamRequest(names[0], names[1], names[2] if len(names) > 2 else "", query)

    async def _exec(self, request: StreamRequest, peer: WebSocketPeer) -> None:
        command = request.query.get("command", ())
        options = request.options
        if not command:
            raise BadRequestError("you must specify at least one command for the container")
        container = await self._container(request)
        if command[0] == PROCESSES_COMMAND:
            await self._print(peer, list_processes(self._runtime, container), options)
            return
        begin = partial(self._runtime.exec, container, command, stdin=options.stdin, tty=options.tty)
        await self._run(peer, begin, options, reports_exit_code=True)

    async def _exec_as(self, request: StreamRequest, peer: WebSocketPeer) -> None:
        """Serve the commands that do not act as the container's user, which the API server has permitted."""
        runtime = self._runtime
        options = request.options
        match request.query.get("command", ()):
            case [program, user, *command] if program == AS_USER_COMMAND:
                if not isinstance(runtime, UserSwitching):
                    raise BadRequestError("the node's runtime cannot run a command as another user")
                container = await self._container(request)
                begin = partial(runtime.exec_as, container, user, command, stdin=options.stdin, tty=options.tty)
                await self._run(peer, begin, options, reports_exit_code=True)
            case [program, path] if program == ARCHIVE_COMMAND:
                if not isinstance(runtime, ArchiveReading):
                    raise BadRequestError("the node's runtime cannot read the files of an exited container")
                uid = request.value("uid")
                last = newest(await self._lookup.attempts(request.namespace, request.pod, request.container, uid))
                if last is None:
                    raise NotFoundError(f'container not found ("{request.container}")')
                await self._print(peer, runtime.read_archive(last.id, path), options)
            case _:
                raise BadRequestError(f"wrong number of arguments for {request.value('command')}")

    async def _print(self, peer: WebSocketPeer, chunks: AsyncIterator[bytes], options: StreamOptions) -> None:
        await self._run(peer, partial(asyncio.sleep, 0, result=OutputStream(chunks)), options, reports_exit_code=True)

    async def _attach(self, request: StreamRequest, peer: WebSocketPeer) -> None:
        options = request.options
        begin: Callable[[], Awaitable[Any]]
        if held := self._lookup.held(request.namespace, request.pod, request.container):
            begin = partial(asyncio.sleep, 0, result=await held.attach(self._runtime, stdin=options.stdin))
        else:
            begin = partial(self._runtime.attach, await self._container(request), stdin=options.stdin)
        detaches = options.stdin and self._lookup.keeps_stdin(request.namespace, request.pod, request.container)
        await self._run(peer, begin, options, reports_exit_code=False, detaches=detaches)

    async def _container(self, request: StreamRequest) -> str:
        uid = request.value("uid")
        return await self._lookup.running_container(request.namespace, request.pod, request.container, uid)

    async def _run(
        self,
        peer: WebSocketPeer,
        begin: Callable[[], Awaitable[Any]],
        options: StreamOptions,
        *,
        reports_exit_code: bool,
        detaches: bool = False,
    ) -> None:
        codec = Codec(choose_protocol(peer.offered, REMOTE_COMMAND))
        await peer.accept(codec.protocol if peer.offered else "")
        try:
            stream = await begin()
        except (RuntimeDriverError, OSError) as error:
            log.info("container_stream_not_opened", error=str(error))
            await peer.send(codec.encode(ERROR, error_message(codec, failure_status(str(error)))))
            await peer.close()
            return
        await RemoteCommand(peer, codec, stream, options, reports_exit_code=reports_exit_code, detaches=detaches).run()

    async def _port_forward(self, request: StreamRequest, peer: WebSocketPeer) -> None:
        protocol = choose_protocol(peer.offered, (*PORT_FORWARD, SERIAL_FORWARD))
        ports = [] if protocol == SPDY_TUNNEL else parse_ports(request.query.get("ports", ()))
        sandbox = await self._lookup.ready_sandbox(request.namespace, request.pod, request.value("uid"))
        connect = partial(dial.connect, sandbox)
        await peer.accept(protocol if peer.offered else "")
        if protocol == SPDY_TUNNEL:
            await SpdyForward(peer, connect).run()
        elif protocol == SERIAL_FORWARD:
            await SerialForward(peer, ports, connect, partial(self._lookup.is_staying, sandbox)).run()
        else:
            await ChannelForward(peer, Codec(protocol), ports, connect).run()


async def _reject(peer: WebSocketPeer, error: ApiError) -> None:
    message = quote(error.message[:MAX_HEADER_LENGTH], safe=" ")[:MAX_HEADER_LENGTH]
    headers = [("content-type", "application/json"), (ERROR_HEADER, message)]
    await peer.reject(error.code, headers, orjson.dumps(to_status(error)))

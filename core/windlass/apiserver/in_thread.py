"""The API server as a part of a shared process. That has no arbiter: gunicorn forks, and needs the main thread."""

import asyncio
import logging
import socket
import ssl

import uvicorn

from windlass.aio import liveness, stop_signal
from windlass.aio.loops import new_event_loop
from windlass.apiserver.listeners import held_listeners
from windlass.apiserver.options import BACKLOG, KEEP_ALIVE_SECONDS, ServerOptions
from windlass.apiserver.running import UVICORN_SETTINGS, build_server, run_server
from windlass.errors import ConfigError, WindlassError
from windlass.serving.listener import bind
from windlass.serving.open_files import raise_open_files_limit
from windlass.serving.server import LimitedServer


def serve_in_thread(options: ServerOptions) -> None:
    """Serve until the part is stopped. Raises WindlassError if the server cannot start."""
    options.check()
    if options.workers > 1:
        raise ConfigError("a single process has one worker; remove `workers` from [apiserver] in the configuration")
    raise_open_files_limit()
    sockets = held_listeners(options) or _listen(options)
    logging.getLogger("uvicorn.error").setLevel(logging.WARNING)
    pki = options.data_dir / "pki"
    config = uvicorn.Config(
        build_server(options),
        log_config=None,
        timeout_keep_alive=KEEP_ALIVE_SECONDS,
        ssl_certfile=pki / "apiserver.crt",
        ssl_keyfile=pki / "apiserver.key",
        ssl_ca_certs=str(pki / "ca.crt"),
        ssl_cert_reqs=ssl.CERT_OPTIONAL,
        **UVICORN_SETTINGS,
    )
    config.load()
    with asyncio.Runner(loop_factory=new_event_loop) as runner:
        runner.run(_serve(LimitedServer(config), sockets, options))


def _listen(options: ServerOptions) -> list[socket.socket]:
    sockets = [bind(host.strip("[]"), port) for host, port in dict.fromkeys(options.listeners())]
    for listener in sockets:
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # connections inherit it
        listener.listen(BACKLOG)
    return sockets


async def _serve(server: LimitedServer, sockets: list[socket.socket], options: ServerOptions) -> None:
    stop = stop_signal()

    async def stop_on_request() -> None:
        await stop.wait()
        server.should_exit = True

    async def accept_locally() -> None:
        await server.is_serving.wait()
        server.acceptor.accept_locally()

    tasks = [asyncio.create_task(work) for work in (stop_on_request(), accept_locally())]
    await run_server(server, sockets, options, liveness.beat_for_server)
    for task in tasks:
        task.cancel()
    if not server.started:
        raise WindlassError("the application did not start; its log has the reason")

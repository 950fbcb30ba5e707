"""Builds the application and serves it on given sockets, in gunicorn's worker or in a shared process."""

import asyncio
import os
import socket
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from windlass.aio import liveness
from windlass.aio.loops import LOOP
from windlass.apiserver.certificate_renewal import CertificateRenewal
from windlass.apiserver.composition import compose
from windlass.apiserver.options import GRACE_SECONDS, START_FAILED, ServerOptions, report_failure
from windlass.boundary.threads import SeparatingExecutor
from windlass.clock_record import RecordedClock
from windlass.config import load_config
from windlass.gc_tuning import calm_collector, importing_for_life
from windlass.logs import configure_logging
from windlass.plugin.loading.manager import PluginManager
from windlass.serving import handover
from windlass.serving.http import PeerCertificateProtocol, websocket_protocol
from windlass.serving.server import LimitedServer
from windlass.serving.websocket import SETTINGS

UVICORN_SETTINGS: Mapping[str, Any] = {
    "loop": LOOP,
    "http": PeerCertificateProtocol,
    "ws": websocket_protocol,
    **SETTINGS,
    "lifespan": "on",
    "access_log": False,
    "server_header": False,
    "proxy_headers": False,
    "timeout_graceful_shutdown": GRACE_SECONDS,
}


def build_server(options: ServerOptions) -> Any:
    """Build the application. Raises ConfigError or PluginError."""
    configure_logging(options.log_level)
    plugins = PluginManager(load_config(options.config).plugins)
    with importing_for_life():
        plugins.load()
        plugins.check()
        clock = RecordedClock(options.data_dir)
        app = compose(options, plugins, clock, on_startup=tune_collector, on_unusable=_exit_with)
    plugins.check_required()
    return app


async def run_server(
    server: LimitedServer, sockets: list[socket.socket], options: ServerOptions, beat: Callable[[], None]
) -> None:
    """Serve, renew this machine's certificates, and use the server's own for new connections once it changes."""
    asyncio.get_running_loop().set_default_executor(SeparatingExecutor())
    clock = RecordedClock(options.data_dir)
    renewal = CertificateRenewal(options.data_dir, options.limits.certificate_seconds, clock)
    keeper = _leave_keeper(server, sockets, options.keeper)
    background = (server.end_distrusted(), renewal.run(), clock.run(), keeper, _beat_regularly(beat))
    tasks = [asyncio.create_task(work) for work in background]
    try:
        await server.serve(sockets=sockets)
    finally:
        for task in tasks:
            task.cancel()


async def _beat_regularly(beat: Callable[[], None]) -> None:
    """Send the heartbeats. uvicorn's pause while the store is being opened, and after the clock is set back."""
    while True:
        beat()
        await asyncio.sleep(liveness.BEAT_SECONDS)


async def _leave_keeper(server: LimitedServer, sockets: list[socket.socket], path: Path | None) -> None:
    """Start the socket keeper, but only after a successful start: clients must not wait for a crash loop."""
    if path is not None:
        await server.is_serving.wait()
        await handover.keep(path, sockets)


def tune_collector() -> None:
    """Collect garbage less often than the manager.

    The cache keeps bytes, and every collection examines the requests in flight.
    """
    calm_collector(young_interval_seconds=0.5)


def _exit_with(error: Exception) -> None:
    """Stop the whole server. This runs in a task, where uvicorn would turn an exception into a traceback."""
    report_failure(error)
    os._exit(START_FAILED)

"""One worker process of the API server."""

import asyncio
import logging
import os
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from gunicorn.arbiter import Arbiter
from uvicorn_worker import UvicornWorker

from windlass.aio import liveness
from windlass.aio.loops import LOOP
from windlass.apiserver.arbiter_log import START_FAILED, report_failure
from windlass.apiserver.certificate_renewal import CertificateRenewal
from windlass.apiserver.composition import compose
from windlass.apiserver.options import GRACE_SECONDS, ServerOptions
from windlass.boundary.threads import SeparatingExecutor
from windlass.clock import SystemClock
from windlass.config import load_config
from windlass.gc_tuning import calm_collector, importing_for_life
from windlass.logs import configure_logging
from windlass.plugin.loading.manager import PluginManager
from windlass.serving import handover
from windlass.serving.http import PeerCertificateProtocol, websocket_protocol
from windlass.serving.server import LimitedServer
from windlass.serving.websocket import SETTINGS


class Worker(UvicornWorker):  # type: ignore[misc]  # untyped library
    """uvicorn's worker with our protocols."""

    CONFIG_KWARGS: Mapping[str, Any] = {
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

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        # Send uvicorn's records to the structured log instead of gunicorn's handlers.
        server = logging.getLogger("uvicorn.error")
        server.handlers = []
        server.propagate = True
        self._is_serving = asyncio.Event()

    async def callback_notify(self) -> None:
        """Note that the start-up has succeeded, which is when uvicorn first calls this."""
        self._is_serving.set()

    async def _beat(self) -> None:
        """Send the heartbeats. uvicorn's pause while the store is being opened, and after the clock is set back."""
        while True:
            self.notify()
            liveness.beat()
            await asyncio.sleep(liveness.BEAT_SECONDS)

    async def _leave_keeper(self, path: Path | None) -> None:
        """Start the socket keeper, but only after a successful start: clients must not wait for a crash loop."""
        if path is not None:
            await self._is_serving.wait()
            await handover.keep(path, self.sockets)

    async def _serve(self) -> None:
        """Serve, renew this machine's certificates, and use the server's own for new connections once it changes."""
        asyncio.get_running_loop().set_default_executor(SeparatingExecutor())
        options: ServerOptions = self.app.options
        self.config.app = self.wsgi
        self.config.load()
        server = LimitedServer(self.config)
        renewal = CertificateRenewal(options.data_dir, options.limits.certificate_seconds, SystemClock())
        background = (server.end_distrusted(), renewal.run(), self._leave_keeper(options.keeper), self._beat())
        tasks = [asyncio.create_task(work) for work in background]
        self._install_sigquit_handler()
        try:
            await server.serve(sockets=self.sockets)
        finally:
            for task in tasks:
                task.cancel()
        if not server.started:
            sys.exit(Arbiter.WORKER_BOOT_ERROR)


def build_server(options: ServerOptions) -> Any:
    """Build the application that this worker serves. Raises ConfigError or PluginError."""
    configure_logging(options.log_level)
    plugins = PluginManager(load_config(options.config).plugins)
    with importing_for_life():
        plugins.load()
        plugins.check()
        app = compose(options, plugins, SystemClock(), on_startup=tune_collector, on_unusable=_exit_with)
    plugins.check_required()
    return app


def tune_collector() -> None:
    """Collect garbage less often than the manager.

    The cache keeps bytes, and every collection examines the requests in flight.
    """
    calm_collector(young_interval_seconds=0.5)


def _exit_with(error: Exception) -> None:
    """Stop the whole server. This runs in a task, where uvicorn would turn an exception into a traceback."""
    report_failure(error)
    os._exit(START_FAILED)

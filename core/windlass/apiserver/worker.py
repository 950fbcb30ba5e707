"""One of gunicorn's worker processes."""

import logging
import sys
from typing import Any

from gunicorn.arbiter import Arbiter
from uvicorn_worker import UvicornWorker

from windlass.aio import liveness
from windlass.apiserver.running import UVICORN_SETTINGS, run_server
from windlass.serving.server import LimitedServer


class Worker(UvicornWorker):  # type: ignore[misc]  # untyped library
    """uvicorn's worker with our protocols."""

    CONFIG_KWARGS = UVICORN_SETTINGS

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        # Send uvicorn's records to the structured log instead of gunicorn's handlers.
        server = logging.getLogger("uvicorn.error")
        server.handlers = []
        server.propagate = True

    def _beat(self) -> None:
        self.notify()
        liveness.beat()

    async def _serve(self) -> None:
        self.config.app = self.wsgi
        self.config.load()
        server = LimitedServer(self.config)
        self._install_sigquit_handler()
        await run_server(server, self.sockets, self.app.options, self._beat)
        if not server.started:
            sys.exit(Arbiter.WORKER_BOOT_ERROR)

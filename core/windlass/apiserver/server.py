"""`windlass apiserver`: runs the application under gunicorn.

This module runs in the arbiter, which only supervises workers. The application is imported in each worker after the
fork.
"""

import os
import ssl
import sys
import time
from pathlib import Path
from typing import Any

from gunicorn.app.base import BaseApplication
from gunicorn.workers.base import Worker as GunicornWorker
from gunicorn.workers.workertmp import WorkerTmp

from windlass import libc
from windlass.aio import liveness
from windlass.apiserver.arbiter_log import ArbiterLogger
from windlass.apiserver.listeners import held_listeners
from windlass.apiserver.options import (
    BACKLOG,
    GRACE_SECONDS,
    KEEP_ALIVE_SECONDS,
    START_FAILED,
    ServerOptions,
    report_failure,
)
from windlass.errors import WindlassError
from windlass.gc_tuning import importing_for_life
from windlass.serving.open_files import raise_open_files_limit

SHARED_MEMORY = Path("/dev/shm")  # noqa: S108 - for private, unlinked files


def die_with_parent(arbiter: Any, _worker: Any) -> None:
    """Have the kernel kill a worker whose arbiter has died, so that it releases the port."""
    libc.die_with_parent()
    if os.getppid() != arbiter.pid:
        os._exit(1)


class HeartbeatFile(WorkerTmp):  # type: ignore[misc]  # untyped library
    """Keeps the arbiter from killing a worker that was only starved or suspended."""

    def __init__(self, worker: GunicornWorker) -> None:
        super().__init__(worker.cfg)
        self._worker = worker
        self._silence = liveness.Silence()

    def last_update(self) -> float:
        """Return the monotonic time since which the worker counts as hung."""
        return time.monotonic() - self._silence.measure(self._worker.pid, super().last_update())


class DeferredWorker(GunicornWorker):  # type: ignore[misc]  # untyped library
    """A placeholder in the arbiter. After the fork it imports and runs the real worker."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.tmp.close()  # type: ignore[has-type]  # untyped library
        self.tmp = HeartbeatFile(self)

    def init_process(self) -> None:
        """Serve until shutdown. An expected start-up error is printed as one line, without a traceback."""
        with importing_for_life():
            from windlass.apiserver.worker import Worker  # noqa: PLC0415 - see above

        worker = Worker(self.age, self.ppid, self.sockets, self.app, self.timeout, self.cfg, self.log)
        worker.pid = self.pid
        worker.tmp.close()
        worker.tmp = self.tmp  # the arbiter's heartbeat file
        try:
            worker.init_process()
        except WindlassError as error:
            report_failure(error)
            sys.exit(START_FAILED)
        finally:
            self.booted = worker.booted


class Server(BaseApplication):  # type: ignore[misc]  # untyped library
    """gunicorn's application: configured here, loaded in each worker."""

    def __init__(self, options: ServerOptions) -> None:
        self.options = options
        super().__init__()

    def load_config(self) -> None:
        """Give gunicorn its settings."""
        pki = self.options.data_dir / "pki"
        held = [f"fd://{held_socket.detach()}" for held_socket in held_listeners(self.options)]
        settings = {
            "backlog": BACKLOG,
            "bind": held or list(dict.fromkeys(self.options.bind)),
            "workers": self.options.workers,
            "worker_class": "windlass.apiserver.server.DeferredWorker",
            "keepalive": KEEP_ALIVE_SECONDS,
            "graceful_timeout": GRACE_SECONDS + 3,
            "timeout": int(liveness.HUNG_SECONDS),
            "worker_tmp_dir": str(SHARED_MEMORY) if os.access(SHARED_MEMORY, os.W_OK) else None,  # /tmp may be full
            "umask": 0o077,
            "loglevel": "warning",
            "logger_class": ArbiterLogger,
            "certfile": str(pki / "apiserver.crt"),
            "keyfile": str(pki / "apiserver.key"),
            "ca_certs": str(pki / "ca.crt"),
            "cert_reqs": ssl.CERT_OPTIONAL,
            "proc_name": "windlass-apiserver",
            "post_fork": die_with_parent,
        }
        for name, value in settings.items():
            self.cfg.set(name, value)
        if "control_socket_disable" in self.cfg.settings:
            self.cfg.set("control_socket_disable", True)

    def load(self) -> Any:
        """Build the application, in a worker."""
        from windlass.apiserver.running import build_server  # noqa: PLC0415 - see above

        return build_server(self.options)


def serve(options: ServerOptions) -> None:
    """Serve until a signal arrives. Raises ConfigError for invalid options."""
    options.check()
    raise_open_files_limit()
    liveness.beat()  # before the fork, so that the workers' heartbeats count for this process
    arbiter = os.getpid()
    try:
        Server(options).run()
    except SystemExit as end:
        # Workers exit through here too, and the arbiter must see their own exit code.
        sys.exit(1 if end.code == START_FAILED and os.getpid() == arbiter else end.code)

"""Filters gunicorn's arbiter log, so that a failed start prints only the line that explains it."""

import ast
from typing import Any

from gunicorn.glogging import Logger

from windlass.apiserver.options import START_FAILED, report_failure

WORKER_EXITED = "Worker (pid:%s) exited with code %s."
IN_USE = "Connection in use: %s"
RETRIES = "connection to "
GAVE_UP = "Can't connect to %s"


class ArbiterLogger(Logger):  # type: ignore[misc]  # untyped library
    """gunicorn's logger without the repeated messages of a failed start."""

    _failed = False

    def error(self, msg: Any, *args: Any, **kwargs: Any) -> None:
        """Log an error, unless it has already been reported more clearly."""
        if msg == WORKER_EXITED and args[1] == START_FAILED:
            self._failed = True
        if self._failed or msg == IN_USE or str(msg).startswith(RETRIES):
            return
        if msg == GAVE_UP:
            host, port = ast.literal_eval(args[0])[:2]
            report_failure(f"cannot listen on {host}:{port}: the address is in use or is not local")
            return
        super().error(msg, *args, **kwargs)

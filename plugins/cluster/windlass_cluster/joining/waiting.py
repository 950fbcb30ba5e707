"""Repeats a step while it fails for a reason that can end by itself, such as a control plane that is still booting."""

import time
from collections.abc import Callable

from windlass.cli.local.output import progress
from windlass_cluster.joining.bootstrap import RETRY_SECONDS, NotYetError
from windlass_cluster.processes.foreground import feed_watchdog

REMINDER_SECONDS = 60.0


def keep_trying[T](step: Callable[[], T], seconds: float) -> T:
    """Return the result of `step`. Its NotYetError is printed, and raised only after `seconds`, which may be inf."""
    deadline = time.monotonic() + seconds
    reported = ""
    reported_at = 0.0
    while True:
        try:
            return step()
        except NotYetError as error:
            now = time.monotonic()
            if now >= deadline:
                raise
            if str(error) != reported or now > reported_at + REMINDER_SECONDS:
                reported = str(error)
                reported_at = now
                progress(f"waiting: {reported}")
        feed_watchdog()
        time.sleep(RETRY_SECONDS)

"""Kill processes that are not the test's children, and know when they are gone."""

import os
import select
import signal
from contextlib import suppress

from tests.support.waiting import TIMEOUT_SECONDS
from windlass.plugin.hostfs.descriptors import pidfd_open


def has_exited(pid, timeout=0):
    """Return whether every thread has exited. /proc shows a zombie earlier, while its ports and locks are still held."""
    try:
        process = pidfd_open(pid)
    except ProcessLookupError:
        return True
    try:
        poller = select.poll()
        poller.register(process, select.POLLIN)
        return bool(poller.poll(timeout * 1000))
    finally:
        os.close(process)


def kill(*pids):
    """Send SIGKILL to all of them, then wait until they have exited."""
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    for pid in pids:
        assert has_exited(pid, TIMEOUT_SECONDS), f"process {pid} survived SIGKILL"

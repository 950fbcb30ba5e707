"""Fails the requests to a hung NFS server for as long as a cleanup runs.

One forced unmount fails only the requests that wait at that moment, and a container that exits sends new ones. The last
unmount also waits for the server. A process that nothing waits for therefore keeps a copy of the mount.
"""

import os
import time
from contextlib import suppress

from windlass_storage.remote.worker import kernel
from windlass_storage.remote.worker.reconnecting import mounts_of

PAUSE_SECONDS = 0.2
LONGEST_SECONDS = 600.0


def keep_aborting(staging: str, cleanup_pid: int) -> None:
    """Start that process. `staging` must be a real path."""
    with kernel.mount_namespace():
        os.open(staging, os.O_PATH)  # keeps the copy busy, so that forcing it does not remove it
        if os.fork():
            return
        try:
            os.closerange(0, 3)
            _abort(staging, cleanup_pid)
        finally:
            os._exit(0)


def _abort(staging: str, cleanup_pid: int) -> None:
    for other in reversed(mounts_of("self")):
        if os.path.commonpath([other.path, staging]) != other.path:
            with suppress(OSError):  # the copies would keep other volumes' devices in use
                kernel.detach(other.path)
    deadline = time.monotonic() + LONGEST_SECONDS
    while time.monotonic() < deadline:
        try:
            os.kill(cleanup_pid, 0)
        except ProcessLookupError:
            return
        kernel.abort_requests(staging)
        time.sleep(PAUSE_SECONDS)

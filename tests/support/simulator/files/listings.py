"""Lists of objects for threads that poll. With a request for each seed, polling would take more CPU time than the cluster."""

import threading
import time

from tests.support.simulator.clients import by_name

INTERVAL_SECONDS = 0.5


class SharedListing:
    """Callers that wait at the same time share one request. None gets a list from before its call."""

    def __init__(self, path):
        self._path = path
        self._lock = threading.Lock()
        self._requested_at = 0.0
        self._objects = {}

    def by_name(self, machine):
        called_at = time.monotonic()
        with self._lock:
            if self._requested_at < called_at:
                time.sleep(max(0, self._requested_at + INTERVAL_SECONDS - time.monotonic()))
                requested_at = time.monotonic()
                self._objects = by_name(machine, self._path)
                self._requested_at = requested_at
            return self._objects

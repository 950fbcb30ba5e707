"""Steady requests to the shop's Service. Nothing is retried, and every failure is kept."""

import threading
import time
from contextlib import closing
from http.client import HTTPConnection, HTTPException

PAUSE_SECONDS = 0.1
TIMEOUT_SECONDS = 30


def fetch(address, path):
    """Return a page. Raises OSError or HTTPException."""
    with closing(HTTPConnection(address, timeout=TIMEOUT_SECONDS)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        if response.status != 200:
            raise HTTPException(f"status {response.status}")
        return response.read().decode()


class Visitor:
    """Runs in a thread until the block ends."""

    def __init__(self, address):
        self.requests = 0
        self.failures = []
        self._address = address
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._stopping.set()
        self._thread.join()

    def _run(self):
        while not self._stopping.wait(PAUSE_SECONDS):
            self.requests += 1
            try:
                fetch(self._address, "/table")
            except (OSError, HTTPException) as error:
                self.failures.append(f"{time.strftime('%T')} {error!r}")

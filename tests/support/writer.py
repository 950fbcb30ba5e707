"""A client that creates Secrets without a pause, and remembers the writes that the API server has acknowledged."""

import json
import threading
from contextlib import closing, suppress
from http.client import HTTPException
from itertools import count

from tests.support.admin_client import AdminClient
from tests.support.waiting import wait_until
from windlass.cli.local.datadir import DataDir

PATH = "/api/v1/namespaces/default/secrets"
VALUE = "a value that ZooKeeper must encrypt"
PAUSE_SECONDS = 0.1
RESPONSE_SECONDS = 15
"""A machine that loses power sends no reset."""


class Writer:
    """Writes to the API server of a data directory, in a thread, until the block ends."""

    def __init__(self, data_dir):
        self.revisions = {}
        """The resourceVersion of each acknowledged Secret, in the order of the writes."""
        self._data_dir, self._stopping = DataDir(data_dir), threading.Event()
        self._thread = threading.Thread(target=self._run)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._stopping.set()
        self._thread.join()

    def wait_for_write(self):
        """Wait until a write that starts after this call is acknowledged."""
        target = len(self.revisions) + 2
        wait_until(lambda: len(self.revisions) >= target, 300)

    def check(self, api):
        """Assert that a server has every acknowledged write, and that the revisions have only grown."""
        acknowledged = dict(self.revisions)
        stored = {one["metadata"]["name"] for one in api.request("GET", PATH)["items"]}
        assert acknowledged
        assert acknowledged.keys() <= stored
        assert list(acknowledged.values()) == sorted(set(acknowledged.values()))

    def _run(self):
        with closing(AdminClient(self._data_dir, RESPONSE_SECONDS)) as api:
            for number in count():
                if self._stopping.wait(PAUSE_SECONDS):
                    return
                name = f"write-{number}"
                with suppress(OSError, HTTPException):  # such a write was not acknowledged
                    status, text = api.send("POST", PATH, {"metadata": {"name": name}, "stringData": {"key": VALUE}})
                    if status == 201:
                        self.revisions[name] = int(json.loads(text)["metadata"]["resourceVersion"])

"""Steady requests from pods and from outside the cluster. `probe.sh` sends them, and names the path of each."""

import io
import os
import signal
import subprocess
import tarfile
import time
from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from tests.support.saved_images import Saved, docker_archive
from tests.support.waiting import wait_until
from windlass.testing.dockerd import busybox_layer

SCRIPT = Path(__file__).with_name("probe.sh")
SETTLE_SECONDS = 300


@dataclass(frozen=True, order=True)
class Request:
    """`start` and `end` are Unix times."""

    start: float
    end: float
    path: str
    is_ok: bool
    output: str

    @classmethod
    def parse(cls, line):
        start, end, path, result, *output = line.split()
        return cls(float(start), float(end), path, result == "ok", " ".join(output))

    def __repr__(self):
        clock = time.strftime("%T", time.localtime(self.start))
        return f"{clock} {self.path} ({self.end - self.start:.1f} s): {self.output}"


def probe_image():
    """Return an archive of the image `probe:local`."""
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w") as archive:
        archive.add(SCRIPT, "bin/probe")
    return docker_archive(Saved([busybox_layer(), layer.getvalue()], ["probe:local"], {"Cmd": ["probe"]}))


@contextmanager
def running(*command, **options):
    """Run a command throughout the block, and then kill it with its children."""
    with subprocess.Popen(command, start_new_session=True, **options) as process:
        try:
            yield
        finally:
            os.killpg(process.pid, signal.SIGKILL)


@contextmanager
def outside_client(log, targets):
    """Send requests from the test's own network. `targets` has the URLs by path."""
    arguments = [f"{path}={url}" for path, url in targets.items()]
    environment = {"TMPDIR": str(log.parent)}
    with log.open("w") as file, running("busybox", "sh", SCRIPT, *arguments, stdout=file, env=environment):
        yield


class Probes:
    """Reads the requests from the logs of all running pods, and from that of the outside client.

    It remembers them, because a pod's log is deleted with the pod.
    """

    def __init__(self, view, outside_log):
        self._view = view
        self._outside_log = outside_log
        self._requests = set()

    def since(self, start):
        """Return the finished requests that were sent after a Unix time, in that order."""
        lines = self._outside_log.read_text().splitlines()
        for pod in self._view.get("pods", "--all-namespaces")["items"]:
            metadata = pod["metadata"]
            path = f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}/log"
            _, log = self._view.api.send("GET", path)  # an error has no line that starts with a digit
            lines += log.splitlines()
        self._requests.update(Request.parse(line) for line in lines if line[:1].isdigit())
        return sorted(request for request in self._requests if request.start > start)

    def wait_for(self, working, failing, start=None):
        """Wait until the latest request of each path has the expected result. Return when the last of them was sent.

        Only the requests after `start` count, which is now by default.
        """
        start = start or time.time()
        expected = dict.fromkeys(working, True) | dict.fromkeys(failing, False)
        latest = {}

        def mismatches():
            return [latest.get(path, path) for path in expected if not is_expected(path)]

        def is_expected(path):
            return path in latest and latest[path].is_ok == expected[path]

        def is_settled():
            latest.update({request.path: request for request in self.since(start)})
            return not mismatches()

        wait_until(is_settled, SETTLE_SECONDS, interval=2, details=mismatches)
        return max(request.start for request in latest.values())


def print_counts(requests):
    sent = Counter(request.path for request in requests)
    for path, count in sorted(sent.items()):
        own = [request for request in requests if request.path == path]
        failed = [request for request in own if not request.is_ok]
        slowest = max(request.end - request.start for request in own)
        print(f"{path}: {count} requests, the slowest in {slowest:.1f} s, {len(failed)} failed", *failed[:1])

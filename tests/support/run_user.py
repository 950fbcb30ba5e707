"""A person who types `windlass run`, with a base image that has Python and all of BusyBox."""

import re
import subprocess
import sys
from contextlib import contextmanager
from unittest import mock

from tests.support import runnable_python
from tests.support.waiting import TIMEOUT_SECONDS, wait_until

PACKAGES = (*runnable_python.PACKAGES, "multiprocessing", "sqlite3")
EXTENSIONS = re.compile(
    rf"{runnable_python.EXTENSIONS.pattern}|_?(array|datetime|mmap|multiprocessing|pickle|posixshmem|socket|sqlite3)\."
)


def busybox_tools():
    return subprocess.check_output(["busybox", "--list"], text=True).split()


class RunUser:
    """`home` gets the base image and the caches, which all of the user's runs share."""

    def __init__(self, cluster, namespace, home):
        with mock.patch.multiple(runnable_python, PACKAGES=PACKAGES, EXTENSIONS=EXTENSIONS):
            (home / "base.tar").write_bytes(runnable_python.runnable_base(tools=busybox_tools()))
        self.cluster = cluster
        self.namespace = namespace
        self.windlass = [sys.executable, "-m", "windlass.cli", "-n", namespace]
        self.run = [*self.windlass, "run", f"--base={home}/base.tar"]
        self.environment = cluster.environment | {"XDG_CACHE_HOME": f"{home}/cache", "XDG_STATE_HOME": f"{home}/state"}

    def running_pod(self):
        """Wait until exactly one pod of a run is running, and return it."""

        def find():
            pods = self.cluster.get("pods", "-n", self.namespace, "-l", "windlass.dev/run,job-name")["items"]
            alive = [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]
            running = [pod for pod in alive if pod["status"]["phase"] == "Running"]
            return len(running) == 1 and running[0]

        return self.cluster.wait(find)


class Attached:
    """A command in the background, whose standard output and error go to the file `log`."""

    def __init__(self, process, log):
        self.process = process
        self.log = log

    @classmethod
    @contextmanager
    def started(cls, command, directory, environment, log):
        with log.open("wb") as file:
            streams = {"stdin": subprocess.DEVNULL, "stdout": file, "stderr": file}
            process = subprocess.Popen(command, cwd=directory, env=environment, **streams)
        try:
            yield cls(process, log)
        finally:
            process.kill()
            process.wait()

    def wait_for(self, text):
        log = self.log.read_text
        wait_until(lambda: text in log() or self.process.poll() is not None, 2 * TIMEOUT_SECONDS, details=log)
        assert text in log()

    def exit_code(self):
        wait_until(lambda: self.process.poll() is not None, 2 * TIMEOUT_SECONDS, details=self.log.read_text)
        return self.process.returncode

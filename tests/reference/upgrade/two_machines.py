"""A control plane with Docker and a worker, each with an earlier release and today's code in two environments."""

import os
import shutil
import subprocess
import threading
import time
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection, HTTPException
from pathlib import Path

from tests.support.environments import make_environment
from tests.support.sites import simulated_internet
from tests.support.waiting import wait_until
from windlass.libc import checked, libc
from windlass.testing.dockerd import PrivateDockerd
from windlass.testing.netns import CLONE_NEWNET

COMMAND_SECONDS = 800
PAUSE_SECONDS = 0.2


class Machine:
    """Call it with a shell command, which runs in its home directory and must succeed. It returns standard output."""

    def __init__(self, host, root, previous):
        self.host = host
        self.home = root / f"home-{host.name}"
        shutil.copytree(Path(__file__).with_name("home"), self.home)
        self.previous = previous
        self.current = make_environment(root / "environments" / host.name).with_name("windlass")
        self.command = self.home / "bin/windlass"
        self.command.parent.mkdir()
        self.command.symlink_to(previous)
        self.environment = {
            "PATH": f"{self.command.parent}:{os.environ['PATH']}",
            "HOME": str(self.home),
            "DOCKER_HOST": f"unix://{self.home}/no-docker",
            "WINDLASS_DATA_DIR": str(host.data_dir),
            "WINDLASS_LOG_ROOT": os.environ["WINDLASS_LOG_ROOT"],
            "WINDLASS_DISK_WARNING": "0",  # or `status` would depend on the free space of this machine
        }

    def __call__(self, script, exit_code=0):
        print(f"{time.strftime('%T')} {self.host.name}$ {script}")
        done = subprocess.run(
            [*self.host.enter, "sh", "-ec", script],
            cwd=self.home,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
            timeout=COMMAND_SECONDS,
        )
        print(done.stdout, done.stderr, sep="", end="")
        assert done.returncode == exit_code, f"{script}\n{done.stdout}{done.stderr}"
        return done.stdout

    def page(self, name):
        """Return a file of the shop through this machine's published port, or else the error."""
        try:
            with closing(HTTPConnection(self.host.address, 8080, timeout=30)) as connection:
                connection.request("GET", f"/cgi-bin/page?{name}")
                return connection.getresponse().read().decode()
        except (OSError, HTTPException) as error:
            return repr(error)


@contextmanager
def steady_traffic(*machines):
    """Request the shop's title from each machine throughout the block. Nothing is retried, and nothing may fail."""
    responses = []
    has_ended = threading.Event()

    def send_requests():
        while not has_ended.wait(PAUSE_SECONDS):
            for machine in machines:
                responses.append((time.strftime("%T"), machine.host.name, machine.page("title.txt")))  # noqa: PERF401

    client = threading.Thread(target=send_requests)
    client.start()
    try:
        yield
        sent = len(responses)
        wait_until(lambda: len(responses) > sent + len(machines))
    finally:
        has_ended.set()
        client.join()
    print(f"{len(responses)} requests")
    assert [response for response in responses if response[-1] != "Shop\n"] == []


@contextmanager
def _network_of(host):
    with Path("/proc/thread-self/ns/net").open() as own, Path("/run/netns", host.namespace).open() as other:
        checked(libc.setns(other.fileno(), CLONE_NEWNET), "network namespace")
        try:
            yield
        finally:
            checked(libc.setns(own.fileno(), CLONE_NEWNET), "network namespace")


@contextmanager
def two_machines(root, previous):
    """Yield the internet between them, the server and the worker. `windlass` is the command `previous`, and not started."""
    with ExitStack() as daemons, simulated_internet(root) as internet:
        server = Machine(internet.server("server"), root, previous)
        worker = Machine(internet.server("worker"), root, previous)
        with _network_of(server.host):
            # These are Docker's defaults, and the rules stay in the server's namespace.
            dockerd = daemons.enter_context(PrivateDockerd.temporary(options=["--iptables", "--ip-forward"]))
        dockerd.import_busybox()
        server.environment["DOCKER_HOST"] = dockerd.endpoint
        for machine in (server, worker):
            machine.host.enter += ("env", f"DOCKER_HOST={machine.environment['DOCKER_HOST']}")  # also for the cleanup
        yield internet, server, worker

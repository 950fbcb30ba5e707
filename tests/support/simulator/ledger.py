"""What the cluster has acknowledged, and the client that adds to it."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

from tests.support.simulator.clients import NotYetError, request

SECRETS = "/api/v1/namespaces/default/secrets"
PAUSE_SECONDS = 2


@dataclass
class Objects:
    """The part that a restore returns to the time of its backup."""

    secrets: set = field(default_factory=set)
    plugins: set = field(default_factory=set)
    revisions: dict = field(default_factory=dict)
    """By deployed application, the revision that it must run."""

    def copy(self):
        return Objects(set(self.secrets), set(self.plugins), dict(self.revisions))


class Ledger:
    """`rows` are by application, and `revoked` has credentials by their description."""

    def __init__(self):
        self.objects = Objects()
        self.rows = {}
        self.revoked = {}
        self.user = None
        self.version = ""
        self.numbers = itertools.count(1)

    def deploy(self, application, revision=""):
        self.rows.setdefault(application, set())
        self.objects.revisions[application] = revision

    def write_secret(self, machine):
        name = f"write-{next(self.numbers)}"
        request(machine, "POST", SECRETS, {"metadata": {"name": name}, "stringData": {"name": name}})
        self.objects.secrets.add(name)

    def write_row(self, machine, application):
        row = next(self.numbers)
        application.call(machine, row)
        self.rows[application].add(row)

    def try_writes(self, machine):
        """Write to the API and to each volume. A write that fails may or may not exist afterwards."""
        with suppress(NotYetError):
            self.write_secret(machine)
        with suppress(NotYetError):
            for application in list(self.objects.revisions):
                self.write_row(machine, application)

    @contextmanager
    def writing(self, machines):
        """Keep writing during a block, through each of the machines in turn."""
        has_ended = threading.Event()

        def write():
            for machine in itertools.cycle(machines):
                if has_ended.wait(PAUSE_SECONDS):
                    return
                self.try_writes(machine)

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                yield
            finally:
                has_ended.set()
            writer.result()

"""Clients of real databases of `windlass-postgres`, on a rig. They set no timeout, as most applications do not."""

import base64
import itertools
import json
import os
import select
import subprocess
import tarfile
import threading
import time
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.support.simulator.clients import NotYetError, expect, get, retry

VARIABLE = "POSTGRES_IMAGE"
DATABASES = "/apis/postgres.windlass.dev/v1/namespaces/default/postgreses"
PSQL = ("psql", "--no-psqlrc", "--quiet", "--no-align", "--tuples-only", "--set=ON_ERROR_STOP=1")
MAX_WRITE_SECONDS = 30
TABLE = "CREATE TABLE IF NOT EXISTS writes (number bigint PRIMARY KEY)"


def image_archive():
    """Return the file in which `docker save` has stored the image of the extension's Dockerfile, or None."""
    path = os.environ.get(VARIABLE)
    return Path(path) if path else None


def image_layers():
    with tarfile.open(image_archive()) as archive:
        [manifest] = json.load(archive.extractfile("manifest.json"))
        return [archive.extractfile(name).read() for name in manifest["Layers"]]


def push_image(rig):
    assert image_archive(), f"set {VARIABLE}"
    rig.operator.windlass("images", "push", image_archive(), "windlass-postgres:17")


def psql(machine, name, sql, *options):
    return machine.windlass("postgres", "psql", name, *options, "--", "-Atqc", sql).split()


class Database:
    """A database in the namespace `default`, as an application reaches it."""

    def __init__(self, rig, name):
        self._rig = rig
        self._sessions = {}
        """The processes of psql, by boot."""
        self.path = f"{DATABASES}/{name}"
        secret = get(rig.operator, f"/api/v1/namespaces/default/secrets/{name}-postgres")
        service = get(rig.operator, f"/api/v1/namespaces/default/services/{name}-postgres")
        variables = {key: base64.b64decode(value).decode() for key, value in secret["data"].items()}
        # The machines themselves do not use cluster DNS.
        self.environment = os.environ | variables | {"PGHOSTADDR": service["spec"]["clusterIP"]}

    def status(self):
        return get(self._rig.operator, self.path)["status"]

    def wait_for_backup(self):
        retry(lambda: expect(set(self.status().get("archive", ())) == {"lastBackupTime"}, self.status()))

    def query(self, sql, **variables):
        command = [*PSQL, "--command", sql]
        with self._rig.network_of(self._rig.operator):
            done = subprocess.run(
                command, env=self.environment | variables, capture_output=True, text=True, check=False
            )
        expect(done.returncode == 0, done.stderr)
        return done.stdout.split()

    def check_complete(self):
        """The status may be from before a fault, so also ask the primary."""
        database = get(self._rig.operator, self.path)
        status = database["status"]
        wanted = database["spec"]["instances"]
        expect(status["observedGeneration"] == database["metadata"]["generation"], "the status is outdated")
        expect(status.get("readyInstances") == wanted, f"the instances are {status.get('instances')}")
        expect(not status.get("updating"), "it is being updated")
        machines = {machine.name for machine in self._rig.machines}
        expect({entry["node"] for entry in status["instances"]} <= machines, "an instance is on a lost machine")
        expect(self.query("SELECT count(*) FROM pg_stat_replication") == [str(wanted - 1)], "a standby is missing")

    def write(self, machine, number):
        """Commit a row on a machine's own connection, which stays open."""
        boot_id = machine.boot_id
        if boot_id not in self._sessions:
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
            with self._rig.network_of(machine):
                self._sessions[boot_id] = subprocess.Popen(PSQL, env=self.environment, bufsize=0, **pipes)
        session = self._sessions[boot_id]
        with suppress(BrokenPipeError):
            session.stdin.write(f"INSERT INTO writes VALUES ({number});\n\\echo committed\n".encode())
        for _ in range(MAX_WRITE_SECONDS * 2):
            is_readable = select.select([session.stdout], [], [], 0.5)[0]
            if is_readable or not machine.is_on:
                break
        line = session.stdout.readline().decode().strip() if is_readable else "no response"
        if line != "committed":
            self._sessions.pop(boot_id).kill()
            session.communicate()
            raise NotYetError(line)

    def stored(self):
        return set(map(int, self.query("SELECT number FROM writes")))

    def close(self):
        while self._sessions:
            _, session = self._sessions.popitem()
            session.kill()
            session.communicate()

    @contextmanager
    def writing(self):
        """Commit steadily during the block, and then check that no row is lost. Yield the times of the commits."""
        retry(self.query, TABLE)
        machine = self._rig.operator
        acknowledged = {}
        stopped = threading.Event()

        def write():
            numbers = itertools.count(time.time_ns())
            while not stopped.wait(0.1):
                number = next(numbers)
                with suppress(NotYetError):
                    self.write(machine, number)
                    acknowledged[number] = time.monotonic()

        def check_writing(since):
            expect(max(acknowledged.copy().values(), default=0) > since, "no commit succeeds")

        thread = threading.Thread(target=write)
        thread.start()
        try:
            retry(check_writing, time.monotonic())
            yield acknowledged.values()
            retry(check_writing, time.monotonic())
        finally:
            stopped.set()
            thread.join()
            self.close()
        pause = max(later - earlier for earlier, later in itertools.pairwise(acknowledged.values()))
        print(f"{len(acknowledged)} commits, and the longest pause was {pause:.1f} s; load {os.getloadavg()[0]:.1f}")
        assert not acknowledged.keys() - retry(self.stored)

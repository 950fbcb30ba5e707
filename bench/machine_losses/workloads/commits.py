"""Rows in a database of `windlass-postgres`. Each machine keeps a connection, and a commit is the acknowledgement.

It needs `psql`, and the image as `tests/support/postgres.py` describes it. The clients set no timeout of their own,
so a pause includes the time until they notice a dead primary.
"""

import base64
import os
import select
import subprocess

from tests.support.postgres import VARIABLE, image_archive
from tests.support.simulator.clients import NotYetError, expect, get, retry

DATABASE = "/apis/postgres.windlass.dev/v1/namespaces/default/postgreses/shop"
PSQL = ("psql", "--no-psqlrc", "--quiet", "--no-align", "--tuples-only", "--set=ON_ERROR_STOP=1")
MAX_WRITE_SECONDS = 30


def environment_of(rig, name):
    """Return libpq's variables for a database. The machines themselves do not use cluster DNS."""
    secret = get(rig.operator, f"/api/v1/namespaces/default/secrets/{name}-postgres")
    service = get(rig.operator, f"/api/v1/namespaces/default/services/{name}-postgres")
    variables = {key: base64.b64decode(value).decode() for key, value in secret["data"].items()}
    return os.environ | variables | {"PGHOSTADDR": service["spec"]["clusterIP"]}


def query(rig, environment, sql):
    with rig.network_of(rig.operator):
        done = subprocess.run([*PSQL, "--command", sql], env=environment, capture_output=True, text=True, check=False)
    expect(done.returncode == 0, done.stderr)
    return done.stdout.split()


def push_image(rig):
    assert image_archive(), f"set {VARIABLE}"
    rig.operator.windlass("images", "push", image_archive(), "windlass-postgres:17")


class Workload:
    name = "commits"
    extensions = ("postgres",)
    bounds_seconds = dict.fromkeys(("power", "cut", "replace"), 25) | {"drain": 5}

    def __init__(self):
        self._environment = {}
        self._sessions = {}
        """The processes of psql, by boot."""

    def install(self, rig):
        push_image(rig)
        rig.operator.windlass("postgres", "create", "shop", "--instances=3", "--size=10Gi")
        self._environment = environment_of(rig, "shop")
        retry(query, rig, self._environment, "CREATE TABLE IF NOT EXISTS writes (number bigint PRIMARY KEY)")

    def check_healthy(self, rig):
        """The status may be from before the fault, so also ask the primary."""
        status = get(rig.operator, DATABASE)["status"]
        expect(status.get("readyInstances") == len(rig.machines), f"the instances are {status.get('instances')}")
        expect({entry["node"] for entry in status["instances"]} == {one.name for one in rig.machines}, "one is lost")
        expect(query(rig, self._environment, "SELECT count(*) FROM pg_stat_replication") == ["2"], "no two standbys")

    def write(self, rig, machine, number):
        session = self._sessions.get(machine.boot_id)
        if session is None:
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
            with rig.network_of(machine):
                session = subprocess.Popen(PSQL, env=self._environment, bufsize=0, **pipes)
            self._sessions[machine.boot_id] = session
        boot_id = machine.boot_id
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

    def stored(self, rig):
        return set(map(int, query(rig, self._environment, "SELECT number FROM writes")))

"""Rows in a database of `windlass-postgres`. Each machine keeps a connection, and a commit is the acknowledgement.

It needs `psql`, and in POSTGRES_IMAGE a file of `docker save` with the image of the extension's Dockerfile.
The clients set no timeout of their own, so a pause includes the time until they notice a dead primary.
"""

from tests.support.simulator.clients import retry
from tests.support.simulator.databases import TABLE, Database, push_image


class Workload:
    name = "commits"
    extensions = ("postgres",)
    interval_seconds = 0.25
    bounds_seconds = dict.fromkeys(("power", "cut", "replace"), 25) | {"drain": 5}

    def install(self, rig):
        push_image(rig)
        rig.operator.windlass("postgres", "create", "shop", "--instances=3", "--size=10Gi")
        self._database = Database(rig, "shop")
        retry(self._database.query, TABLE)

    def check_healthy(self, _rig):
        self._database.check_complete()

    def write(self, _rig, machine, number):
        self._database.write(machine, number)

    def stored(self, _rig, _wanted):
        return self._database.stored()

"""`windlass usage` and `windlass backup`. It needs the sqlite3 command."""

import asyncio
import base64
import json
import os
import random
import sys
import time
import uuid
from contextlib import closing, contextmanager
from functools import partial
from types import SimpleNamespace

from feature_costs import workloads
from feature_costs.clusters import WINDLASS, command_cpu_ms, running_cluster, servers_of
from feature_costs.row import Row
from windlass_history.server import records
from windlass_history.server.database import Database
from windlass_history.server.recorder import FILE
from windlass_history.server.tables import Entry, Kind, Tables

USAGE = """
SELECT pod.data ->> 'user', count(*), sum((pod.data ->> 'finished') - (pod.data ->> 'started')),
    sum(measured.data ->> 'cpuSeconds'), max(measured.data ->> 'peakMemoryBytes')
FROM (SELECT uid, CAST(data AS TEXT) AS data FROM entries WHERE kind = 'pod') AS pod
LEFT JOIN (SELECT uid, CAST(data AS TEXT) AS data FROM entries WHERE kind = 'measurement') AS measured USING (uid)
GROUP BY 1
"""
NO_OBJECTS = SimpleNamespace(get=lambda *_: None, list=lambda *_: [])


def entries_of_deleted_pod(number):
    uid = str(uuid.UUID(int=random.Random(number).getrandbits(128)))
    namespace = f"team-{number % 20}"
    end = time.time() - number
    metadata = {"name": f"job-{number}", "namespace": namespace, "uid": uid, "labels": {"app": "train"}}
    metadata["creationTimestamp"] = records.format_time(end - 100)
    pod = {"metadata": metadata, "spec": {"containers": [{"name": "main"}], "nodeName": "node1"}}
    record = records.describe(pod, NO_OBJECTS, ended=end) | {"user": f"user-{number % 7}", "started": end - 90}
    measurement = {"started": end - 90, "finished": end, "cpuSeconds": 42.5, "peakMemoryBytes": number << 10}
    yield Entry(Kind.POD, uid, "", 1, namespace, end, record)
    yield Entry(Kind.MEASUREMENT, uid, "node1", 1, namespace, end, measurement)


@contextmanager
def usage(cluster, count):
    """Add to the records of a smaller input. An entry that exists is not stored again."""
    path = cluster.data_dir / FILE
    entries = [entry for number in range(count) for entry in entries_of_deleted_pod(number)]
    ours = partial(command_cpu_ms, WINDLASS, "usage", "-A", servers=servers_of(cluster), env=cluster.environment)
    with closing(Database(path, sys.maxsize)) as database:
        asyncio.run(database.run(Tables.put, entries))
        yield [ours, partial(command_cpu_ms, "sqlite3", path, USAGE)]


@contextmanager
def backup(cluster, count):
    """Add to the objects of a smaller input."""
    for number in range(workloads.count(cluster, "configmaps", "default"), count):
        data = {"token": base64.b64encode(os.urandom(300)).decode(), "settings": json.dumps(list(range(300)))}
        cluster.create("default", workloads.config_map(f"map-{number}", data))
    file = cluster.data_dir.parent / "cluster.backup"
    compressed_copy = 'sqlite3 "$0" ".backup $1" && gzip -3 --force "$1"'
    yield [
        partial(command_cpu_ms, WINDLASS, "backup", file, env=cluster.environment),
        partial(command_cpu_ms, "sh", "-c", compressed_copy, cluster.data_dir / "state.db", f"{file}.db"),
    ]


def rows():
    with running_cluster("hollow") as cluster:
        yield Row("`backup`", 1000, "objects", "ms CPU", "sqlite3 and gzip", partial(backup, cluster))
        yield Row("`usage -A`", 5000, "pods", "ms CPU", "sqlite3", partial(usage, cluster))

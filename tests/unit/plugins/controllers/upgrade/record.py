"""Write what a release stores for `manifests.yaml` and for `invalid.yaml`. Run it with the Python of that release."""

import json
import tempfile
from pathlib import Path

import yaml

from windlass.store.memory import MemoryStore
from windlass.testing.cluster import ClusterOptions, InProcessCluster

HERE = Path(__file__).parent
KEPT = ("apps/", "batch/", "core/nodes/", "core/pods/", "core/services/default/web", "core/configmaps/default/frozen")


def record(directory):
    stores, start = [], MemoryStore.start
    MemoryStore.start = lambda self: stores.append(self) or start(self)
    manifests = json.loads(json.dumps(yaml.safe_load((HERE / "manifests.yaml").read_text())))
    earlier = json.loads(json.dumps(manifests[:2]).replace('"periodSeconds": 0', '"periodSeconds": 10'))
    with InProcessCluster(directory, ClusterOptions(virtual_clock=True)) as cluster:
        for batch in (earlier, manifests):  # two revisions with one normal form
            cluster.apply(*batch)
            cluster.advance(60)
        items = cluster.run(lambda _: stores[0].list("")).items
    lines = [f'["{item.key}",{item.value.decode()}]\n' for item in items if item.key.startswith(KEPT)]
    (HERE / "stored.jsonl").write_text("".join(lines))


def record_invalid(directory):
    stores, start = [], MemoryStore.start
    MemoryStore.start = lambda self: stores.append(self) or start(self)
    manifests = json.loads(json.dumps(yaml.safe_load((HERE / "invalid.yaml").read_text())))
    with InProcessCluster(directory, ClusterOptions(nodes=0, controllers=(), scheduler=False)) as cluster:
        uids = [obj["metadata"]["uid"].encode() for obj in cluster.apply(*manifests)]
        items = cluster.run(lambda _: stores[0].list("")).items
    lines = [f'["{item.key}",{item.value.decode()}]\n' for item in items if any(uid in item.value for uid in uids)]
    (HERE / "invalid.jsonl").write_text("".join(lines))


if __name__ == "__main__":
    for write in (record, record_invalid):
        with tempfile.TemporaryDirectory() as temporary:
            write(Path(temporary))

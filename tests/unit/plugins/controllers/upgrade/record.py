"""Write what a release stores for `manifests.yaml`, `invalid.yaml` or `warned.yaml`.

Run it with the Python of that release, and the name of the file.
"""

import json
import sys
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


def record_invalid(directory, source):
    stores, start = [], MemoryStore.start
    MemoryStore.start = lambda self: stores.append(self) or start(self)
    manifests = json.loads(json.dumps(yaml.safe_load(source.read_text())))
    with InProcessCluster(directory, ClusterOptions(nodes=0, controllers=(), scheduler=False)) as cluster:
        uids = [obj["metadata"]["uid"].encode() for manifest in manifests for obj in cluster.apply(manifest)]
        items = cluster.run(lambda _: stores[0].list("")).items
    lines = [f'["{item.key}",{item.value.decode()}]\n' for item in items if any(uid in item.value for uid in uids)]
    source.with_suffix(".jsonl").write_text("".join(lines))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        if sys.argv[1] == "manifests.yaml":
            record(Path(temporary))
        else:
            record_invalid(Path(temporary), HERE / sys.argv[1])

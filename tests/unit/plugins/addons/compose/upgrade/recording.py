"""Record what a release stores for `projects.yaml` and for plain manifests. Run it with the Python of that release."""

import json
import lzma
import tempfile
from pathlib import Path
from unittest.mock import patch

import yaml

from windlass import __version__
from windlass.client.manifests import ApplySet, apply_manifests
from windlass.store.memory import MemoryStore
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass_compose.facts.deployed import read_deployed
from windlass_compose.loading import load_project, local_source
from windlass_compose.local_files import LocalFiles
from windlass_compose.translation import translate
from windlass_compose.translation.inputs import Facts, ImageFacts

HERE = Path(__file__).parent
MANIFESTS = HERE.parents[2] / "controllers/upgrade/manifests.yaml"
DIRECTORY = Path("/srv/recorded-project")
KEPT = ("Namespace", "Node", "Pod", "Service", "Secret", "ConfigMap", "PersistentVolume", "PersistentVolumeClaim")
OPTIONS = ClusterOptions(nodes=1, virtual_clock=True)


class MovedFiles(LocalFiles):
    """Shows files at `DIRECTORY`, since templates contain their paths."""

    def __init__(self, root, files):
        super().__init__(DIRECTORY, {})
        self._root = root
        for name, text in files.items():
            path = Path(f"{root}{DIRECTORY}", name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)

    def contents(self, path):
        return super().contents(f"{self._root}{path}")

    def read(self, path, max_bytes):
        return super().read(f"{self._root}{path}", max_bytes)


def manifests_of(name, project, root, node, deployed, **options):
    text = json.dumps(project["compose"]).encode()
    model = load_project({str(DIRECTORY / "compose.yaml"): text}, local_source(), name=name).model
    images = {service: ImageFacts(**image) for service, image in project.get("images", {}).items()}
    facts = Facts(deployed, images, node=node if project.get("node") else "", **options)
    local = MovedFiles(root / name, project.get("files", {}))
    return translate(model, images={"built": f"built@sha256:{'0' * 64}"}, local=local, facts=facts).manifests


def apply_all(cluster, recording, root):
    async def apply(client):
        sets = {"plain": recording["manifests"]}
        for name, project in recording["projects"].items():
            sets[name] = manifests_of(name, project, root, recording["node"], await read_deployed(client, name, name))
        for name, manifests in sets.items():
            results = await apply_manifests(client, json.dumps(manifests), apply_set=ApplySet(name))
            assert [str(result.error) for result in results if result.error] == []

    cluster.run(apply)


def record(root):
    recording = {
        "projects": yaml.safe_load((HERE / "projects.yaml").read_text()),
        "manifests": [one for one in yaml.safe_load(MANIFESTS.read_text()) if one["kind"] != "Pod"],
    }
    with (
        patch.object(MemoryStore, "start", autospec=True, side_effect=MemoryStore.start) as start,
        InProcessCluster(root, OPTIONS) as cluster,
    ):
        recording["node"] = cluster.list("nodes")[0]["metadata"]["name"]
        apply_all(cluster, recording, root)
        cluster.advance(120)
        items = cluster.run(lambda _: start.call_args.args[0].list("")).items
    stored = {item.key: json.loads(item.value) for item in items if item.key.startswith(("core/", "apps/", "batch/"))}
    recording["stored"] = {key: obj for key, obj in stored.items() if obj["apiVersion"] != "v1" or obj["kind"] in KEPT}
    (HERE / f"{__version__}.json.xz").write_bytes(lzma.compress(json.dumps(recording).encode()))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        record(Path(directory))

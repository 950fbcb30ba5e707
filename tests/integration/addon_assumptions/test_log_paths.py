"""Log collectors compute the path of a pod's log from the pod that the API shows."""

from pathlib import Path

import orjson
import pytest

from tests.support.pods import pod_manifest
from windlass_hostagent.pods.log_files import PodLogFiles
from windlass_hostagent.static.manifest import read_manifest
from windlass_hostagent.static.mirror import mirror_of


@pytest.mark.parametrize("annotation", ["kubernetes.io/config.hash", "kubernetes.io/config.mirror"])
def test_a_static_pod_s_log_is_found_by_an_annotation_of_its_mirror(tmp_path, annotation):
    """A mirror has a uid of its own. Promtail and Alloy use the first annotation instead, and Vector the second."""
    pod = read_manifest("web.json", orjson.dumps(pod_manifest("web")), "node1")
    path = PodLogFiles(tmp_path / "log", tmp_path).prepare(pod, "main", 0)
    mirror = mirror_of(pod, {"metadata": {"name": "node1", "uid": "1"}})
    uid = mirror["metadata"]["annotations"][annotation]
    assert Path(path) == tmp_path / f"log/pods/default_web-node1_{uid}/main/0.log"

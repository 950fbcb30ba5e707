"""`windlass storage`, with the real driver on two simulated nodes."""

import sys
from dataclasses import replace

import pytest

from tests.support.command_line import run_windlass
from tests.support.remote_storage import cleaned_up, mounted_share
from windlass import DriverRegistration, hookimpl
from windlass_kinds.objects.volumes import is_default_class
from windlass_storage.remote.driver import RemoteDriver

pytestmark = pytest.mark.root
CLAIM = """{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
  spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Mi}}}}"""


class Driver(RemoteDriver):
    """Sees a directory of its own, NODE/ADDRESS, behind an address that ends in `apart`."""

    def _service(self, share, secret=None):
        if share.url.endswith("/apart"):
            share = replace(share, url=share.url.removesuffix("apart") + self._node_name + share.url)
        return super()._service(share, secret)


@hookimpl
def register_volume_drivers():
    return [DriverRegistration("real", lambda context: Driver(context.state_dir, context.node_name))]


def test_add_list_and_remove(windlass_cluster_factory, tmp_path):
    cluster = windlass_cluster_factory(nodes=2, plugins=[sys.modules[__name__]])

    def storage(*arguments, code=0):
        result = run_windlass(["storage", *map(str, arguments), "--kubeconfig", str(cluster.kubeconfig)])
        assert result.exit_code == code, result.output
        return result.output

    def defaults():
        return [one["metadata"]["name"] for one in cluster.list("storageclasses") if is_default_class(one)]

    with cleaned_up(tmp_path):
        share = mounted_share(tmp_path / "share")
        for node in ("node1", "node2"):
            (share / f"{node}{share}/apart").mkdir(parents=True)
        assert storage("add", "nas", tmp_path, code=1).count("it is not mounted") == 2
        assert "is a different one" in storage("add", "nas", share / "apart", code=1)
        assert not list(share.rglob(".windlass*"))
        assert "nas" not in storage("list")
        assert "is not remote storage" in storage("remove", "standard", code=1)
        assert "no node typo" in storage("add", "nas", share, "--skip-node", "typo", code=1)

        assert "writable from node1, node2" in storage("add", "nas", share, "--default")
        assert defaults() == ["nas"]
        assert "writable from node2\n" in storage("add", "nas", share, "--skip-node", "node1")
        assert "volumes move" in storage("add", "nas", "nfs://nas.invalid/export", code=1)
        assert storage("list").splitlines()[1].split() == ["nas", str(share), "yes", "Delete", "0"]

        cluster.apply(CLAIM)
        assert "claim default/data" in storage("remove", "nas", code=1)
        cluster.delete("persistentvolumeclaims", "data")
        cluster.wait_for("persistentvolumeclaims", "data", lambda claim: not claim)
        storage("remove", "nas")
        assert defaults() == ["standard"]

"""`windlass storage add` for a class that has claims, with the real driver on a simulated node."""

import re
import subprocess
import sys
from unittest.mock import Mock

import pytest

from tests.support.command_line import run_windlass
from tests.support.remote_storage import PASSWORD, Node, RcloneServer, cleaned_up, mounted_share, parameters_of
from tests.support.waiting import wait_until
from windlass import DriverRegistration, VolumeDriverError, WindlassError, hookimpl
from windlass.apis.resources import STORAGECLASSES
from windlass.client import Client
from windlass.plugin.interfaces.volume_secrets import using_secret
from windlass_kinds.objects.volumes import is_default_class
from windlass_kinds.rules.remote_volumes import SECRET_CLASS
from windlass_storage.remote import cli
from windlass_storage.remote.driver import RemoteDriver
from windlass_storage.remote.kernel_mounts import KernelService
from windlass_storage.remote.share import Share
from windlass_storage.remote.worker.layout import ShareError

pytestmark = pytest.mark.root


@hookimpl
def register_volume_drivers():
    return [DriverRegistration("real", lambda context: RemoteDriver(context.state_dir, context.node_name))]


class Site:
    def __init__(self, cluster):
        self.cluster = cluster

    def storage(self, *arguments, code=0):
        result = run_windlass(["storage", *map(str, arguments), "--kubeconfig", str(self.cluster.kubeconfig)])
        assert result.exit_code == code, result.output
        return result.output

    def claim(self, name, **spec):
        """Provision a claim without a pod, and return the name of its volume."""
        metadata = {"name": name, "annotations": {"volume.kubernetes.io/selected-node": "node1"}}
        spec |= {"storageClassName": "nas", "accessModes": ["ReadWriteMany"]}
        spec["resources"] = {"requests": {"storage": "1Mi"}}
        self.cluster.apply({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})
        claim = self.cluster.wait_for("persistentvolumeclaims", name, lambda one: one["status"]["phase"] == "Bound")
        return claim["spec"]["volumeName"]

    def policy_of(self, volume):
        return self.cluster.get("persistentvolumes", volume)["spec"]["persistentVolumeReclaimPolicy"]


@pytest.fixture
def site(windlass_cluster_factory, tmp_path):
    with cleaned_up(tmp_path):
        yield Site(windlass_cluster_factory(nodes=1, plugins=[sys.modules[__name__]]))


def copy_of(share, name):
    copy = mounted_share(share.with_name(name))
    subprocess.run(["cp", "-a", f"{share}/.", copy], check=True)
    return copy


def test_claims_follow_a_directory_to_its_new_address(site, tmp_path):
    old = mounted_share(tmp_path / "old")
    site.storage("add", "nas", old, "--default")
    volume = site.claim("data")
    before = site.cluster.get("storageclasses", "nas")
    assert "is a different one" in site.storage("add", "nas", mounted_share(tmp_path / "empty"), code=1)
    new = copy_of(old, "new")
    assert site.cluster.get("storageclasses", "nas") == before

    assert f"changed from {old}" in site.storage("add", "nas", new)
    assert "changed" not in site.storage("add", "nas", new)
    assert site.storage("list").splitlines()[1].split() == ["nas", str(new), "yes", "Delete", "1"]
    assert site.cluster.get("persistentvolumes", volume)["metadata"]["annotations"][SECRET_CLASS] == "nas"
    clone = site.claim("clone", dataSource={"kind": "PersistentVolumeClaim", "name": "data"})
    assert list(new.glob(f"*/{clone}"))
    site.cluster.delete("persistentvolumeclaims", "data")
    wait_until(lambda: not list(new.glob(f"*/{volume}")))
    assert [path.name for path in old.glob("*/pvc-*")] == [volume]


@pytest.mark.rclone
def test_address_and_password_change_together(site, tmp_path):
    password = tmp_path / "password"
    password.write_text(PASSWORD)
    with RcloneServer(tmp_path / "served") as old:
        assert cli.FILES_ONLY in site.storage("add", "nas", old.url, "--password-file", password)
        volume = site.claim("data")
    new = RcloneServer(old.root, host="127.0.0.2")
    new.start("second")
    try:
        assert "rejects the credentials" in site.storage("add", "nas", new.url, code=1)
        assert old.url in site.storage("list")
        password.write_text("second")
        assert "credentials were updated" in site.storage("add", "nas", new.url, "--password-file", password)
        site.cluster.delete("persistentvolumeclaims", "data")
        wait_until(lambda: not list(new.root.glob(f"*/{volume}")))
    finally:
        new.stop()


def test_failed_trial_rejects_a_server_unless_the_class_already_uses_it(site, tmp_path, monkeypatch):
    share = mounted_share(tmp_path / "share")
    site.storage("add", "nas", share)
    monkeypatch.setattr(KernelService, "try_operations", Mock(side_effect=ShareError("it is no good")))
    assert "it is no good" in site.storage("add", "other", share, code=1)
    assert "it is no good" in site.storage("add", "nas", copy_of(share, "copy"), code=1)
    output = site.storage("add", "nas", share, "--reclaim-policy", "Retain")
    assert re.search(r"warning: .*it is no good.*changed to Retain", output, re.DOTALL)
    assert len(list(share.iterdir())) == 1  # the marker


def test_interrupted_change_of_the_reclaim_policy_is_completed(site, tmp_path, monkeypatch):
    share = mounted_share(tmp_path / "share")
    site.storage("add", "nas", share, "--default")
    volume = site.claim("data")
    parameters = site.cluster.get("storageclasses", "nas")["parameters"]
    create = Client.create

    async def create_no_class(client, resource, *arguments, **options):
        if resource == STORAGECLASSES:
            raise WindlassError("interrupted")
        return await create(client, resource, *arguments, **options)

    with monkeypatch.context() as patch:
        patch.setattr(Client, "create", create_no_class)
        site.storage("add", "nas", share, "--reclaim-policy", "Retain", code=1)
    site.storage("add", "nas", share, "--reclaim-policy", "Retain")
    replaced = site.cluster.get("storageclasses", "nas")
    assert (replaced["parameters"], replaced["reclaimPolicy"]) == (parameters, "Retain")
    assert is_default_class(replaced)
    assert site.policy_of(volume) == "Retain"

    assert "for new claims" in site.storage("add", "nas", share, "--reclaim-policy", "Delete")
    assert site.policy_of(volume) == "Retain"
    assert site.policy_of(site.claim("later")) == "Delete"


async def test_mount_of_the_earlier_address_is_replaced_and_its_pod_named(node, tmp_path):
    old = mounted_share(tmp_path / "old")
    volume = await node.add(old)
    await node.mount(volume)
    new = copy_of(old, "new")
    with using_secret(Share.of(parameters_of(new)).location()):
        assert await node.condition(volume) == (
            f"{new}: a stale mount was replaced, which running containers keep; recreate the pod web"
        )
        with pytest.raises(VolumeDriverError, match="is in use"):
            await node.driver.delete_volume(volume)

    without_api_server = Node(node.directory)
    (await without_api_server.mount(volume) / "file").touch()
    assert list(new.rglob("file"))
    assert not list(old.rglob("file"))
    await without_api_server.unmount(volume)
    assert not list(node.directory.glob("addresses/*"))

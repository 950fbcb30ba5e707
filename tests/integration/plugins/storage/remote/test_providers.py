"""`windlass storage` with a plugin that provides the bucket. The nodes' checks have their own tests."""

from base64 import b64decode

import pytest

from tests.support.command_line import run_windlass
from windlass_storage.remote import cli
from windlass_storage.remote.rclone.files import remote_environment
from windlass_storage.remote.share import parse_address

PLUGIN = """
import click
from windlass import DriverRegistration, hookimpl
from windlass.plugin.interfaces.storage_provider import ProvidedBucket

class Provider:
    def __init__(self, client):
        pass

    async def provide(self, request):
        request.report(f"provided {request.name}")
        return ProvidedBucket("files", "http://192.0.2.9:3900", "id", "secret", request.options)

    async def release(self, name):
        click.echo(f"released {name}")

@hookimpl(optionalhook=True)
def register_storage_providers():
    return [DriverRegistration("rented", Provider)]
"""


@pytest.fixture
def cluster(windlass_cluster_factory, tmp_path, monkeypatch):
    async def skip_checks(*_arguments, **_options):
        pass

    (tmp_path / "plugins").mkdir()
    (tmp_path / "plugins/rented.py").write_text(PLUGIN)
    monkeypatch.setenv("WINDLASS_PLUGINS_DIR", str(tmp_path / "plugins"))
    monkeypatch.setattr(cli, "_check_from_nodes", skip_checks)
    return windlass_cluster_factory(nodes=0, controllers=[], scheduler=False)


def test_a_provided_class_is_added_listed_and_removed(cluster):
    def storage(arguments, code=0):
        result = run_windlass(["storage", *arguments.split(), "--kubeconfig", str(cluster.kubeconfig)])
        assert result.exit_code == code, result.output
        return result.output

    assert "needs the extension windlass-garage" in storage("add uploads cluster://", code=1)
    assert "no plugin provides typo://" in storage("add uploads typo://", code=1)
    assert "--endpoint does not apply" in storage("add uploads rented:// --endpoint http://192.0.2.8", code=2)

    assert "provided uploads" in storage("add uploads rented:// -o timeout=5s")
    assert cluster.get("storageclasses", "uploads")["parameters"]["url"] == "s3://files"
    data = cluster.get("secrets", "windlass-storage-uploads", "kube-system")["data"]
    stored = {key: b64decode(value).decode() for key, value in data.items()}
    expected = {"endpoint": "http://192.0.2.9:3900", "access_key_id": "id", "secret_access_key": "secret"}
    assert stored == expected | {"provider": "Other", "timeout": "5s"}
    assert "StorageClass uploads exists\n" in storage("add uploads rented://")
    assert "exists for other storage" in storage("add uploads s3://other", code=1)
    assert storage("list").splitlines()[1].split()[:2] == ["uploads", "rented://"]
    assert "released uploads" in storage("remove uploads")

    storage("add nas /mnt/shared")
    output = storage("add nas rented://", code=1)
    assert "exists for other storage" in output
    assert "provided" not in output


@pytest.mark.rclone
def test_the_option_timeout_reaches_rclone_itself(tmp_path):
    secret = {"endpoint": "http://192.0.2.9", "access_key_id": "id", "secret_access_key": "secret"}
    address = parse_address("s3://files")
    assert "RCLONE_TIMEOUT" not in remote_environment(tmp_path, address, secret)
    assert remote_environment(tmp_path, address, secret | {"timeout": "5s"})["RCLONE_TIMEOUT"] == "5s"

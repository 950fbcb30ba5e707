"""On a Docker node, a build has its tag before anything is deployed, whatever happens to the command afterwards."""

import pytest
import yaml

from tests.integration.plugins.cli.test_apply_command import cluster, run  # noqa: F401
from tests.support.python_images import python_base, write_files
from tests.support.saved_images import docker_archive
from windlass.apis.resources import DEPLOYMENTS
from windlass_compose import builds

# ruff: noqa: F811

SERVICE = {"build": {"context": ".", "x-windlass": {"base": "./base.tar"}}, "restart": "always", "scale": 0}


@pytest.mark.parametrize(("name", "command", "options"), [("applied", "apply", ()), ("up", "compose", ("up", "-d"))])
def test_a_build_is_tagged_before_the_apply(cluster, tmp_path, monkeypatch, name, command, options):
    deployed = {}

    async def docker_node(_client):
        return "node1"

    async def add_tag(client, node, image, name, report):
        deployed[name] = (await client.list(DEPLOYMENTS, image.namespace))["items"]

    monkeypatch.setattr(builds, "docker_node", docker_node)
    monkeypatch.setattr(builds, "add_tag", add_tag)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv("SUDO_UID", raising=False)
    files = {"compose.yaml": yaml.safe_dump({"services": {"web": SERVICE}}), "requirements.txt": ""}
    project = write_files(tmp_path / name, files)
    (project / "base.tar").write_bytes(docker_archive(python_base()))
    run(command, "-f", f"{project}/compose.yaml", *options)
    assert list(deployed.values()) == [[]]

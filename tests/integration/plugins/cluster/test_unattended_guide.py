"""The user data of docs/operate/unattended.md. tests/e2e/test_unattended.py boots machines from it."""

import json
import os
import subprocess

import jsonschema_rs
import pytest
import yaml

from tests.support.machine_state import REAL_ENVIRONMENT
from tests.support.manual import Shell
from tests.support.repository import ROOT

SCHEMA = "usr/lib/python3/dist-packages/cloudinit/config/schemas/schema-cloud-config-v1.json"


@pytest.fixture
def written(tmp_path):
    shell = Shell(dict(os.environ), tmp_path, {"examples/": f"{ROOT}/examples/"}, varying=(r"sha256:\S+",))
    shell.follow_example("operate/unattended.md")
    return {role: (tmp_path / f"{role}.yaml").read_text() for role in ("control-plane", "worker")}


def test_only_the_control_plane_gets_the_key(written, tmp_path):
    key = (tmp_path / "prepared/ca.key").read_text()
    assert key in [entry["content"] for entry in yaml.safe_load(written["control-plane"])["write_files"]]
    assert key.splitlines()[1] not in written["worker"]


@pytest.mark.apt
def test_the_user_data_fits_the_schema_of_cloud_init(written, tmp_path, outside):
    subprocess.run([*outside, "apt-get", "download", "cloud-init"], cwd=tmp_path, env=REAL_ENVIRONMENT, check=True)
    subprocess.run(["dpkg-deb", "--extract", *tmp_path.glob("*.deb"), tmp_path / "package"], check=True)
    validator = jsonschema_rs.Draft4Validator(json.loads((tmp_path / "package" / SCHEMA).read_text()))
    assert not validator.is_valid({"write_files": [{"permissions": 600}]})
    for text in written.values():
        assert text.startswith("#cloud-config\n")
        validator.validate(yaml.safe_load(text))

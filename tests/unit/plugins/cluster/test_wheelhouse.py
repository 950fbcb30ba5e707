"""Wheels for machines that cannot be queried, and the wheel of an installed Windlass."""

import json
import sysconfig
import zipfile

import pytest

import windlass
from tests.support.environments import write_wheel
from windlass.errors import PluginError
from windlass_cluster.resolving.environments import supports
from windlass_cluster.resolving.installed import own_source
from windlass_cluster.resolving.platforms import Platform, environment_of


@pytest.mark.parametrize(
    ("architecture", "tag", "is_supported"),
    [
        ("linux/amd64", "cp314-cp314-manylinux_2_34_x86_64", True),
        ("linux/amd64", "cp39-abi3-manylinux1_x86_64", True),
        ("linux/amd64", "cp314-cp314-manylinux_2_35_x86_64", False),
        ("linux/amd64", "cp311-cp311-manylinux2014_x86_64", False),
        ("linux/amd64", "cp314-cp314-musllinux_1_2_x86_64", False),
        ("arm64", "cp314-cp314-manylinux2014_aarch64", True),
        ("arm64", "cp314-cp314-manylinux2014_x86_64", False),
        ("arm64", "cp314-cp314-macosx_11_0_arm64", False),
    ],
)
def test_a_platform_takes_the_wheels_that_its_machines_can_run(architecture, tag, is_supported):
    environment = environment_of(Platform.parse(architecture, "3.14.4"), {})
    assert supports(environment, f"library-1-{tag}.whl") == is_supported


@pytest.fixture
def site(tmp_path, monkeypatch):
    """The `site-packages` of an installed Windlass, with what pip adds."""
    site = tmp_path / "site"
    with zipfile.ZipFile(
        write_wheel(tmp_path / "built", "windlass_orchestrator", "9", {"windlass/__init__.py": "code"})
    ) as wheel:
        wheel.extractall(site)
    added = [
        "../bin/windlass",
        "windlass/__pycache__/__init__.cpython-311.pyc",
        "windlass_orchestrator-9.dist-info/INSTALLER",
    ]
    with (site / "windlass_orchestrator-9.dist-info/RECORD").open("a") as record:
        record.writelines(f"{name},,\n" for name in added)
    monkeypatch.setattr(windlass, "__file__", str(site / "windlass/__init__.py"))
    monkeypatch.setattr(sysconfig, "get_path", lambda _: str(site))
    return site


def test_an_installation_becomes_the_wheel_that_it_came_from(site, tmp_path):
    with zipfile.ZipFile(own_source(tmp_path)) as wheel, zipfile.ZipFile(next(tmp_path.glob("built/*"))) as original:
        assert sorted(wheel.namelist()) == sorted(original.namelist())
        assert wheel.read("windlass/__init__.py") == b"code"


def test_a_missing_file_is_not_left_out(site, tmp_path):
    (site / "windlass/__init__.py").unlink()
    with pytest.raises(PluginError, match=r"cannot read .*__init__\.py"):
        own_source(tmp_path)


def test_an_editable_installation_is_built_from_its_clone(site, tmp_path):
    origin = {"url": (tmp_path / "my clone").as_uri(), "dir_info": {"editable": True}}
    (site / "windlass_orchestrator-9.dist-info/direct_url.json").write_text(json.dumps(origin))
    assert own_source(tmp_path) == tmp_path / "my clone"

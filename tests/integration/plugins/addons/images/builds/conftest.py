"""Builds of Python projects with the real uv, from packages in a directory."""

import os
import zipfile

import pytest

from tests.support.python_images import NATIVE_TAGS, BuiltImage, python_base, write_files
from tests.support.saved_images import docker_archive
from tests.support.small_wheels import write_wheel
from windlass_images.public import Builder, PythonBuild


@pytest.fixture(autouse=True)
def wheels(tmp_path, monkeypatch):
    directory = tmp_path / "wheels"
    directory.mkdir()
    for version in ("1", "2"):
        with zipfile.ZipFile(write_wheel(directory, "tool", version, 'plain; extra == "more"'), "a") as wheel:
            wheel.writestr(f"tool-{version}.dist-info/entry_points.txt", "[console_scripts]\ntool = tool:main\n")
    write_wheel(directory, "plain", "1")
    for tag in NATIVE_TAGS:
        write_wheel(directory, "native", "1", tag=f"cp312-cp312-{tag}")
    (tmp_path / "uv.toml").write_text(f'no-index = true\nfind-links = ["{directory}"]\n')
    for name in [name for name in os.environ if name.startswith(("PIP_", "UV_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("PIP_CONFIG_FILE", os.devnull)
    monkeypatch.setenv("UV_CONFIG_FILE", str(tmp_path / "uv.toml"))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv("SUDO_UID", raising=False)
    monkeypatch.setenv("PATH", "")  # no Docker
    return directory


@pytest.fixture
def reported():
    return []


@pytest.fixture
def project(tmp_path):
    return tmp_path / "project"


@pytest.fixture
def build(tmp_path, project, reported):
    default_base = tmp_path / "base.tar"
    default_base.write_bytes(docker_archive(python_base(architecture="amd64")))

    async def build(files=(), *, directory=project, base=default_base, platform="linux/amd64", **options):
        write_files(directory, dict(files))
        with Builder.opened(None, reported.append) as builder:
            return BuiltImage(await builder.from_python(PythonBuild(directory, base, **options), platform))

    return build

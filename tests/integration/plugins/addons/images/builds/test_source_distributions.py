"""Dependencies without a wheel. The container that compiles is a fake here, and real in the end-to-end tests."""

import hashlib
import os
import subprocess

import pytest

from tests.support.python_images import PROJECT, SITE_PACKAGES, python_base, uv, write_files
from tests.support.saved_images import docker_archive
from tests.support.small_wheels import source_files, write_sdist, write_wheel
from windlass_images.building.bases import Bases
from windlass_images.building.errors import BuildError
from windlass_images.building.layers import write_layer
from windlass_images.building.running import Outcome
from windlass_images.building.running.containers import Containers

COMPILE = 'subprocess.run([os.environ.get("CC", "true")], check=True)'
TAG = "cp312-cp312-linux_x86_64"
ON_THIS_MACHINE = "pure==1 has no wheel, so its own build code ran on this machine, as it does under pip"


@pytest.fixture(autouse=True)
def programs(monkeypatch, wheels):
    monkeypatch.setenv("PATH", os.defpath)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{wheels}/no-daemon")


@pytest.fixture
def steps(monkeypatch, tmp_path):
    """The steps that were run. Each one's layer has a compiled psycopg2."""
    steps = []

    async def run(_containers, step, _stack_for, _scratch, directory):
        steps.append(step)
        wheel = write_wheel(tmp_path, "psycopg2", "1", tag=TAG)
        files = {f"/wheels/{wheel.name}": wheel} if step.collected == "/wheels" else {}
        return Outcome(0, 0, [], [], "", write_layer(files, directory))

    monkeypatch.setattr(Containers, "run", run)
    return steps


def declare(project, declaration, archive):
    """Write a project that needs the package in a source archive."""
    name = archive.name.partition("-")[0]
    digest = hashlib.sha256(archive.read_bytes()).hexdigest()
    pinned = f"{name.upper()}==1 \\\n  --hash=sha256:{digest}"
    texts = {"requirements.txt": name, "hashed.txt": pinned}
    write_files(
        project,
        {declaration: texts[declaration]} if declaration in texts else {"pyproject.toml": PROJECT.format(f'"{name}"')},
    )
    if declaration == "uv.lock":
        uv(project, "lock")
    elif declaration == "pylock.toml":
        source = f'sdist = {{path = "{archive}", hashes = {{sha256 = "{digest}"}}}}'
        text = f'lock-version = "1.0"\ncreated-by = "test"\n[[packages]]\nname = "{name}"\nversion = "1"\n{source}'
        write_files(project, {declaration: text})
    return {"settings": {"dependencies": declaration}}


DECLARATIONS = pytest.mark.parametrize("declaration", ["requirements.txt", "hashed.txt", "uv.lock", "pyproject.toml"])


@DECLARATIONS
async def test_a_pure_package_is_built_here_with_the_same_digest_each_time(
    build, project, wheels, reported, monkeypatch, declaration
):
    options = declare(project, declaration, write_sdist(wheels, "pure", "1"))
    first = await build(**options)
    assert first.installed == {"pure-1"}
    assert ON_THIS_MACHINE in reported
    monkeypatch.setenv("XDG_CACHE_HOME", str(wheels.parent / "other-cache"))
    assert (await build(**options)).digest == first.digest


@pytest.mark.parametrize(("requirement", "count"), [("plain", 1), ("plain>1", 0), ("plain<2", 0)])
async def test_an_older_wheel_is_named_if_the_requirements_allow_it(build, wheels, reported, requirement, count):
    write_sdist(wheels, "plain", "2")
    await build({"requirements.txt": requirement})
    lines = [line for line in reported if "UV_NO_BUILD" in line]
    assert lines == ["plain 2 was built from source; UV_NO_BUILD=1 takes the wheel of 1 instead"] * count


async def test_no_build_code_runs_if_the_user_forbids_it(build, wheels, monkeypatch):
    mark = wheels / "has-run"
    write_sdist(wheels, "plain", "2", build=f"open({str(mark)!r}, 'w')")
    for name, value in (("UV_NO_BUILD", "1"), ("PIP_ONLY_BINARY", ":all:")):
        with monkeypatch.context() as changed, pytest.raises(BuildError, match=r"has no wheel for Python 3\.12\.4"):  # noqa: PT012
            changed.setenv(name, value)
            await build({"requirements.txt": "plain==2"})
    assert not mark.exists()


@pytest.mark.parametrize(("code", "expected"), [("", "plain-2"), (COMPILE, "plain-1")])
async def test_the_newest_version_is_taken_unless_it_needs_a_compiler(build, wheels, code, expected):
    write_sdist(wheels, "plain", "2", build=code)
    assert (await build({"requirements.txt": "plain"})).installed == {expected}


@pytest.mark.git
async def test_a_git_dependency_stays_at_its_locked_commit(build, project, tmp_path):
    def commit(version):
        write_files(tmp_path / "git", source_files("pure", version))
        for command in ("init", "add .", "-c user.name=test -c user.email=test@example.com commit -m change"):
            subprocess.run(["git", *command.split()], cwd=tmp_path / "git", check=True, capture_output=True)

    commit("1")
    uv(write_files(project, {"pyproject.toml": PROJECT.format(f'"pure @ git+{(tmp_path / "git").as_uri()}"')}), "lock")
    commit("2")
    image = await build()
    assert image.installed == {"pure-1"}
    assert not any(str(tmp_path) in text for text in image.dependencies.values())


@DECLARATIONS
async def test_a_package_that_needs_a_compiler_is_built_in_a_container(
    build, project, wheels, tmp_path, steps, declaration
):
    (tmp_path / "debian.tar").write_bytes(
        docker_archive(python_base(architecture="amd64", programs=["usr/bin/apt-get"]))
    )
    options = declare(project, declaration, write_sdist(wheels, "psycopg2", "1", build=COMPILE))
    image = await build(base=tmp_path / "debian.tar", **options)
    assert TAG in image.dependencies[f"{SITE_PACKAGES}/psycopg2-1.dist-info/WHEEL"]
    compiling, installing = steps
    assert compiling.commands[0][-1] == "libpq-dev"
    assert compiling.commands[1][-1].endswith("/psycopg2-1.tar.gz")
    assert installing.commands[0][-1] == "libpq5"
    await build({"uv.toml": "# so the dependencies are installed again"}, base=tmp_path / "debian.tar", **options)
    assert len(steps) == 2


async def test_a_package_with_an_older_wheel_does_not_keep_another_from_being_compiled(build, wheels, steps):
    for name, version in (("plain", "2"), ("psycopg2", "1")):
        write_sdist(wheels, name, version, build=COMPILE)
    assert (await build({"requirements.txt": "plain\npsycopg2"})).installed == {"plain-1", "psycopg2-1"}
    assert len(steps) == 1


async def test_a_wheel_for_this_machine_does_not_reach_the_image(build, wheels, steps):
    write_sdist(wheels, "psycopg2", "1", build='tag = "py3-none-linux_x86_64"')
    write_wheel(wheels, "given", "1", tag=TAG)
    image = await build({"requirements.txt": "psycopg2\ngiven"})
    assert [step.title for step in steps] == ["compiling psycopg2"]
    assert TAG in image.dependencies[f"{SITE_PACKAGES}/psycopg2-1.dist-info/WHEEL"]


@pytest.mark.parametrize("declaration", ["hashed.txt", "pylock.toml"])
async def test_an_archive_that_changes_during_the_build_is_not_compiled(build, project, wheels, steps, declaration):
    archive = wheels / "psycopg2-1.tar.gz"
    write_sdist(wheels, "psycopg2", "1", build=f"open({str(archive)!r}, 'ab').write(bytes(1)); {COMPILE}")
    with pytest.raises(BuildError, match=r"does not have the hash|cannot be compiled in a container"):
        await build(**declare(project, declaration, archive))
    assert not steps


async def test_without_a_container_the_error_names_the_ways_out(build, wheels):
    write_sdist(wheels, "psycopg2", "1", build=COMPILE)
    write_wheel(wheels, "psycopg2", "1", tag="cp311-cp311-manylinux_2_28_x86_64")
    with pytest.raises(
        BuildError, match=r"(?s)psycopg2==1 has no wheel for Python 3\.12.*use Python 3\.11.*psycopg2-binary"
    ):
        await build({"requirements.txt": "psycopg2"})


async def test_the_default_base_image_gets_a_version_that_has_the_wheels(
    build, wheels, reported, tmp_path, monkeypatch
):
    fetched, fetch = [], Bases.fetch

    def from_archive(bases, name, machine, *, pull):
        fetched.append(name)
        (tmp_path / name).write_bytes(docker_archive(python_base(name[7:11], architecture="amd64")))
        return fetch(bases, tmp_path / name, machine, pull=pull)

    monkeypatch.setattr(Bases, "fetch", from_archive)
    write_sdist(wheels, "old", "1", build=COMPILE)
    write_wheel(wheels, "old", "1", tag="cp311-cp311-manylinux_2_28_x86_64")
    for _ in range(2):
        assert (await build({"requirements.txt": "old==1", "runtime.txt": ""}, base="")).installed == {"old-1"}
    assert "runtime.txt is not read" in reported[0]
    assert fetched == ["python:3.13-slim", "python:3.11-slim", "python:3.11-slim"]
    with pytest.raises(BuildError, match=r"use Python 3\.11"):
        await build({".python-version": "3.12"}, base="")

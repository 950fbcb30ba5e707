"""Compose's `build`, without a cluster."""

import json
import os
import sys

import pytest
import yaml

from tests.support import fake_sops
from tests.support.python_images import python_base, write_files
from tests.support.saved_images import docker_archive
from windlass.testing.dockerd import PrivateDockerd
from windlass_compose.builds import build_images
from windlass_compose.loading import ComposeError, load_project, local_source

PYTHON_BUILD = {"context": ".", "x-windlass": {"base": "./base.tar"}}
FAILING_DOCKER = """\
import json, os, sys
with open(sys.argv[0] + ".json", "w") as record:
    json.dump([sys.argv[3:], sys.stdin.read(), dict(os.environ)], record)
sys.exit(3)
"""
REMOTE_BUILDER = """\
#!/bin/sh
cd "$(dirname "$0")"
case "$*" in
    build*--load*) touch loaded ;;
    "image inspect"*) test -e loaded && echo '[{"Id": "sha256:1"}]' ;;
    "image save"*) cp shop/base.tar "$4" ;;
    "image rm"*windlass-build:*) touch untagged ;;
esac
"""


@pytest.fixture
def reported():
    return []


@pytest.fixture
def project(tmp_path):
    return write_files(tmp_path / "shop", {"requirements.txt": "", "app.py": ""})


@pytest.fixture
def build(tmp_path, project, reported, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv("SUDO_UID", raising=False)
    (project / "base.tar").write_bytes(docker_archive(python_base()))

    async def build(services, **more):
        text = yaml.safe_dump({"services": services, **more})
        write_files(project, {"compose.yaml": text})
        loaded = load_project({str(project / "compose.yaml"): text.encode()}, local_source())
        return await build_images(loaded, None, "shop", push=False, report=reported.append)

    return build


def digest_in(reference):
    return reference.partition("@")[2]


async def test_services_share_an_image_that_changes_only_with_the_code(build, project):
    secrets = {"key": {"file": "key.txt"}}
    web = {"build": PYTHON_BUILD, "image": "shop", "secrets": ["key"], "env_file": "settings"}
    write_files(project, {"settings": "A=1"})
    services = {
        "web": web,
        "DB_migrate": {"build": PYTHON_BUILD},
        "worker": {"image": "shop:latest"},
        "db": {"image": "pg"},
    }
    first = await build(services, secrets=secrets)
    digest = digest_in(first["web"])
    assert first == {
        "web": f"windlass.internal/shop/web@{digest}",
        "worker": f"windlass.internal/shop/web@{digest}",
        "DB_migrate": f"windlass.internal/shop/db-migrate@{digest}",
    }
    write_files(project, {"key.txt": "secret", ".env": "A=1", "settings": "A=2"})
    assert await build({"web": web}, secrets=secrets) == {"web": first["web"]}
    write_files(project, {"app.py": "changed"})
    assert await build({"web": web}, secrets=secrets) != {"web": first["web"]}


async def test_a_preview_skips_a_command_that_no_container_runs(build, reported, monkeypatch):
    monkeypatch.setenv("PATH", "")
    plain = await build({"web": {"build": PYTHON_BUILD}})
    settings = PYTHON_BUILD["x-windlass"] | {"commands": ["make"]}
    assert await build({"web": {"build": PYTHON_BUILD | {"x-windlass": settings}}}) == plain
    assert "this preview lacks a step of the build: running the commands needs a container" in reported[-1]


async def test_keys_that_need_a_dockerfile_are_reported(build, reported):
    await build({"web": {"build": PYTHON_BUILD | {"args": {"A": "1"}}}})
    assert "warning: services.web.build.args has no effect without a Dockerfile" in reported


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"context": "empty"}, "has neither pyproject.toml nor requirements.txt.* or write a Dockerfile"),
        ({"x-windlass": {"image": "a"}}, "image is not a setting of builds"),
        ({"x-windlass": "a"}, "must be a mapping"),
        ({"x-windlass": {"base": "missing.tar"}}, "missing.tar: No such file"),
        ({"dockerfile_inline": "FROM a"}, "applies only without a Dockerfile"),
        ({"platforms": ["linux/amd64", "linux/arm64"]}, "only one of its `platforms`"),
        ({"platforms": ["windows/amd64"]}, "is not a Linux platform"),
    ],
)
async def test_an_error_names_the_service(build, settings, message):
    with pytest.raises(ComposeError, match=rf"services\.web\.build: .*{message}"):
        await build({"web": {"build": PYTHON_BUILD | settings}})


async def test_the_result_of_a_builder_outside_the_daemon_is_loaded(build, tmp_path, monkeypatch):
    (write_files(tmp_path, {"docker": REMOTE_BUILDER}) / "docker").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    built = await build({"web": {"build": {"dockerfile_inline": "FROM a"}}})
    assert built["web"].startswith("windlass.internal/shop/web@sha256:")
    assert (tmp_path / "untagged").exists()


async def test_a_build_is_tagged_for_the_later_services_that_share_it(build, tmp_path, monkeypatch):
    docker = write_files(tmp_path, {"docker": f"#!{sys.executable}\n{FAILING_DOCKER}"}) / "docker"
    docker.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    shared = {"build": {"dockerfile_inline": "FROM a"}}
    services = {
        "app": shared,
        "db": {"image": "db"},
        "tool": {"build": {"dockerfile_inline": "FROM b"}},
        "worker": shared,
    }
    with pytest.raises(ComposeError, match="`docker build` failed with status 3"):
        await build(services)
    arguments, _, _ = json.loads((tmp_path / "docker.json").read_text())
    assert [one for one in arguments if one.startswith("--tag=shop")] == ["--tag=shop-app", "--tag=shop-worker"]


async def test_the_keys_become_options_of_docker_build(build, project, tmp_path, monkeypatch):
    docker = write_files(tmp_path, {"docker": f"#!{sys.executable}\n{FAILING_DOCKER}"}) / "docker"
    docker.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    write_files(project, {".env": "TOKEN=secret"})
    settings = {
        "dockerfile_inline": "FROM a",
        "args": ["A=b c", "UNSET"],
        "target": "prod",
        "no_cache": True,
        "extra_hosts": {"db": "10.0.0.1"},
        "ulimits": {"nofile": {"soft": 1, "hard": 2}},
        "additional_contexts": {"docs": "docs"},
        "secrets": [{"source": "token", "target": "pip"}],
    }
    with pytest.raises(ComposeError, match="`docker build` failed with status 3"):
        await build(
            {"web": {"build": settings, "platform": "linux/arm64"}}, secrets={"token": {"environment": "TOKEN"}}
        )
    arguments, text, variables = json.loads((tmp_path / "docker.json").read_text())
    assert arguments == [
        "--platform=linux/arm64",
        "--file=-",
        "--target=prod",
        "--no-cache",
        "--add-host=db=10.0.0.1",
        "--build-arg=A=b c",
        "--ulimit=nofile=1:2",
        "--tag=shop-web",
        f"--build-context=docs={project}/docs",
        '--secret="id=pip","env=WINDLASS_BUILD_SECRET_0"',
        "--",
        str(project),
    ]
    assert (text, variables["WINDLASS_BUILD_SECRET_0"]) == ("FROM a", "secret")


async def test_an_encrypted_build_secret_reaches_docker_in_a_variable(build, project, tmp_path, monkeypatch):
    docker = fake_sops.install(tmp_path / "bin", monkeypatch).with_name("docker")
    docker.write_text(f"#!{sys.executable}\n{FAILING_DOCKER}")
    docker.chmod(0o755)
    write_files(project, {"text": fake_sops.binary_file("secret"), "binary": fake_sops.binary_file("\0")})
    services = {"web": {"build": {"dockerfile_inline": "FROM a", "secrets": ["token"]}}}
    with pytest.raises(ComposeError, match="a build takes only text"):
        await build(services, secrets={"token": {"file": "binary"}})
    with pytest.raises(ComposeError, match="`docker build` failed with status 3"):
        await build(services, secrets={"token": {"file": "text"}})
    arguments, _, variables = json.loads(docker.with_suffix(".json").read_text())
    assert '--secret="id=token","env=WINDLASS_BUILD_SECRET_0"' in arguments
    assert variables["WINDLASS_BUILD_SECRET_0"] == "secret"


@pytest.mark.docker
@pytest.mark.long
async def test_docker_builds_a_shared_context_once_and_provides_base_images(build, project, reported, monkeypatch):
    with PrivateDockerd.temporary() as daemon:
        monkeypatch.setenv("DOCKER_HOST", daemon.endpoint)
        (project / "slim.tar").write_bytes(docker_archive(python_base()))
        daemon.docker("load", "--input", os.fspath(project / "slim.tar"))
        write_files(project, {"image/Dockerfile": "FROM python:slim\nCOPY file /\n", "image/file": "1"})
        derived = {"context": "image", "dockerfile_inline": "FROM shop-second\nENV A=1"}
        services = {
            "derived": {"build": derived, "depends_on": ["first"]},
            "first": {"build": "image"},
            "second": {"build": "image"},
            "python": {"build": {"context": ".", "x-windlass": {"base": "python:slim"}}},
        }
        built = await build(services)
        assert digest_in(built["first"]) == digest_in(built["second"])
        assert len({digest_in(reference) for reference in built.values()}) == 3
        assert sum("with Docker" in line for line in reported) == 2
        assert await build(services) == built
        write_files(project, {"image/file": "2"})
        assert (await build(services))["derived"] != built["derived"]

"""Pulls from a fake daemon that fails in the ways a real one does."""

import asyncio
import base64
import json
import os

import pytest
from aiohttp import web

from windlass import ConfigError, RuntimeDriverError
from windlass_oci.registries import credentials
from windlass_runtime.docker.driver import build

PROGRESS = b'{"id": "layer", "status": "Downloading", "progressDetail": {"current": 1}}\r\n'


class Daemon:
    """The name of an image chooses the fault."""

    def __init__(self):
        self.credentials = None

    async def handle(self, request):
        if request.path.endswith("/images/create"):
            return await self.pull(request)
        if request.path.endswith("/images/json"):
            return web.json_response([])
        return web.json_response({"ApiVersion": "1.52", "Id": "sha256:1", "RepoTags": ["good:latest"]})

    async def pull(self, request):
        fault, header = request.query["fromImage"], request.headers.get("X-Registry-Auth")
        self.requested = fault, request.query["tag"]
        self.credentials = header and json.loads(base64.urlsafe_b64decode(header))
        response = web.StreamResponse()
        await response.prepare(request)
        await response.write(PROGRESS)
        if fault == "restart":
            request.transport.abort()
        if fault == "silent":
            await asyncio.Event().wait()
        while fault == "repeats":
            await response.write(PROGRESS)
            await asyncio.sleep(0.01)
        ends = {"detail": b'{"errorDetail": {"message": "denied"}}\r\n', "cut": b'{"status": "Down'}
        if fault in ends:
            await response.write(ends[fault])
        return response


@pytest.fixture
async def daemon(tmp_path, monkeypatch):
    """On TCP, where a client that heeds proxy variables would miss it."""
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    for name in ("HTTP_PROXY", "http_proxy", "ALL_PROXY", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH"):
        monkeypatch.setenv(name, "socks9://")
    daemon, app = Daemon(), web.Application()
    app.router.add_route("*", "/{path:.*}", daemon.handle)
    runner = web.AppRunner(app, handler_cancellation=True)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    daemon.endpoint = f"tcp://127.0.0.1:{runner.addresses[0][1]}"
    yield daemon
    await runner.cleanup()


async def pull(daemon, image, **config):
    driver = build({"endpoint": daemon.endpoint, **config})
    try:
        return await driver.pull_image(image)
    finally:
        await driver.close()


@pytest.mark.parametrize(
    ("image", "seconds", "message"),
    [
        ("restart", 60, "Docker cannot be reached"),
        ("detail", 60, "^denied$"),
        ("cut", 60, "invalid JSON"),
        ("silent", 0.1, "no progress for 0.1 s"),
        ("repeats", 0.1, "no progress for 0.1 s"),
    ],
)
async def test_every_fault_is_a_pull_error(daemon, image, seconds, message):
    with pytest.raises(RuntimeDriverError, match=message) as caught:
        await pull(daemon, image, pull_progress_seconds=seconds)
    assert caught.value.reason == "ErrImagePull"


async def test_docker_login_is_used_without_a_pull_secret(daemon, tmp_path):
    login = {"auth": base64.b64encode(b"ann:secret").decode()}
    (tmp_path / "config.json").write_text(json.dumps({"auths": {"r.example": login}}))
    await pull(daemon, "r.example/good")
    assert (daemon.credentials["username"], daemon.credentials["password"]) == ("ann", "secret")


@pytest.mark.parametrize("config", ['{"credsStore": "not-installed"}', '{"auths": {"a": {"auth": "?"}}}', "[1]", "{"])
async def test_a_broken_client_configuration_does_not_stop_a_pull(daemon, tmp_path, config):
    (tmp_path / "config.json").write_text(config)
    assert await pull(daemon, "good") == "sha256:1"
    assert daemon.credentials is None


async def test_a_credential_helper_that_hangs_is_ended_with_its_children(daemon, tmp_path, monkeypatch):
    os.mkfifo(tmp_path / "alive")
    helper = tmp_path / "docker-credential-locked"
    helper.write_text(f"#!/bin/sh\nsleep 600 >{tmp_path}/alive &\nwait\n")
    helper.chmod(0o755)
    (tmp_path / "config.json").write_text('{"credsStore": "locked"}')
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.setattr(credentials, "HELPER_SECONDS", 0.5)
    with open(os.open(tmp_path / "alive", os.O_RDONLY | os.O_NONBLOCK), "rb") as alive:
        assert await pull(daemon, "good") == "sha256:1"
        os.set_blocking(alive.fileno(), True)
        assert alive.read() == b""  # it returns when the helper's child has exited
    assert daemon.credentials is None


@pytest.mark.parametrize(
    ("image", "requested"),
    [
        ("good", ("good", "latest")),
        ("r.example:5000/good:1", ("r.example:5000/good", "1")),
        (f"r.example:5000/good:1@sha256:{'0' * 64}", ("r.example:5000/good", f"sha256:{'0' * 64}")),
    ],
)
async def test_one_version_of_an_image_is_requested(daemon, image, requested):
    await pull(daemon, image)
    assert daemon.requested == requested


def test_a_remote_docker_host_is_rejected(monkeypatch):
    monkeypatch.setenv("DOCKER_HOST", "ssh://build")
    with pytest.raises(ConfigError, match="Unset DOCKER_HOST"):
        build({})

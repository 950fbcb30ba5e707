"""Asynchronous calls and the SDK's calls against a server on a socket."""

import asyncio

import pytest
from aiohttp import web

from windlass.clock import SystemClock
from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.runtime import SandboxConfig
from windlass_runtime.docker.driver import DockerDriver
from windlass_runtime.docker.engine import NotFound
from windlass_runtime.docker.sdk import SdkEngine
from windlass_runtime.docker.translate import Place


@pytest.fixture
async def engine(tmp_path):
    """An engine whose server responds according to the end of the path."""
    calls = []
    released = asyncio.Event()

    async def handle(request):
        if request.path == "/version":
            return web.json_response({"ApiVersion": "1.41"})
        calls.append((request.method, request.path, dict(request.query), await request.text()))
        if request.path.endswith("/missing"):
            return web.json_response({"message": "No such thing"}, status=404)
        if request.path.endswith("/empty"):
            return web.Response(status=204)
        if request.path.endswith("/garbled"):
            return web.Response(text="{")
        if "/hangs" in request.path:
            engine.hanging.release()
            await released.wait()
        if request.path.endswith("/drops") and len(calls) == 1:
            request.transport.abort()
        return web.json_response({"Id": "x"})

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", handle)
    runner = web.AppRunner(app, shutdown_timeout=0)
    await runner.setup()
    path = tmp_path / "docker.sock"
    await web.UnixSite(runner, str(path)).start()
    engine = SdkEngine(f"unix://{path}", call_seconds=30)
    engine.calls = calls
    engine.hanging = asyncio.Semaphore(0)

    yield engine
    released.set()
    await engine.close()
    await runner.cleanup()


async def test_responses(engine):
    assert await engine.request("POST", "/a", params={"p": "1"}, body={"b": 2}) == {"Id": "x"}
    assert await engine.request("DELETE", "/empty") is None
    assert engine.calls[0] == ("POST", "/v1.41/a", {"p": "1"}, '{"b": 2}')


async def test_errors_and_timeouts(engine):
    with pytest.raises(NotFound, match="No such thing"):
        await engine.request("GET", "/missing")
    with pytest.raises(RuntimeDriverError, match=r"did not respond within 0\.05 s"):
        await engine.request("GET", "/hangs", seconds=0.05)


async def test_a_connection_that_broke_is_tried_once_more(engine):
    assert await engine.request("POST", "/drops") == {"Id": "x"}
    assert len(engine.calls) == 2


async def test_a_daemon_that_is_away(engine, tmp_path):
    engine.endpoint = f"unix://{tmp_path}/nothing"
    with pytest.raises(RuntimeDriverError, match="cannot be reached") as caught:
        await engine.request("GET", "/a")
    assert caught.value.reason == "RuntimeUnavailable"


async def test_nothing_is_created_or_started_by_a_daemon_that_is_shutting_down(engine, tmp_path):
    """dockerd closes its socket first, and serves open connections while it stops the containers."""
    driver = DockerDriver(engine, None, place=Place(node_name="n"), clock=SystemClock(), state_dir=None)
    await driver.start_container("x")
    await engine.request("GET", "/a")
    (tmp_path / "docker.sock").unlink()
    assert await engine.request("GET", "/a") == {"Id": "x"}
    engine.calls.clear()
    with pytest.raises(RuntimeDriverError, match="cannot be reached"):
        await driver.start_container("x")
    with pytest.raises(RuntimeDriverError, match="cannot be reached"):
        await driver.run_pod_sandbox(SandboxConfig(name="web", namespace="default", uid="uid", attempt=0))
    assert engine.calls == []


async def test_the_sdks_errors_are_the_drivers(engine):
    with pytest.raises(NotFound, match=r"^No such thing$"):
        await engine.inspect_volume("missing")
    with pytest.raises(RuntimeDriverError, match="invalid JSON"):
        await engine.inspect_volume("garbled")
    with pytest.raises(RuntimeDriverError, match=r"did not respond within 0\.05 s"):
        await engine.inspect_container("hangs", seconds=0.05)


async def test_hung_sdk_calls_delay_no_other_and_can_be_cancelled(engine):
    async with asyncio.TaskGroup() as tasks:
        hung = [tasks.create_task(engine.start_container("hangs")) for _ in range(33)]  # more than asyncio's threads
        for _ in hung:
            await engine.hanging.acquire()
        assert await engine.create_container({"Image": "i"}, "web") == "x"
        for task in hung:
            task.cancel()
    assert all(task.cancelled() for task in hung)
    assert engine.calls[-1] == ("POST", "/v1.41/containers/create", {"name": "web"}, '{"Image": "i"}')


async def test_a_volumes_name_addresses_no_other_object(engine):
    with pytest.raises(NotFound):
        await engine.remove_volume("../containers/x")
    assert engine.calls == []

import asyncio
import itertools

import aiohttp
import pytest
from prometheus_client import REGISTRY
from structlog.testing import capture_logs

from windlass.manager.probes import serve_probes
from windlass.manager.supervision import supervise
from windlass.serving.listener import bind
from windlass.testing.clock import FakeClock


@pytest.fixture
def clock():
    return FakeClock()


async def test_a_failed_loop_is_restarted_with_back_off_and_the_others_continue(clock):
    starts, steady = [], []

    async def broken():
        starts.append(clock.monotonic())
        raise RuntimeError("broken")

    async def fine():
        steady.append(1)
        await asyncio.Event().wait()

    task = asyncio.ensure_future(supervise({"always-broken": broken, "fine": fine}, clock))
    with capture_logs() as logs:
        await clock.advance(10)
    waits = [later - earlier for earlier, later in itertools.pairwise(starts)]
    assert waits == [1, 2, 4]
    assert steady == [1]
    assert REGISTRY.get_sample_value("windlass_restarts_total", {"loop": "always-broken"}) == len(starts)
    assert [(entry["event"], entry["loop"]) for entry in logs] == [("loop_failed", "always-broken")] * len(starts)
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


async def test_a_loop_that_returns_is_reported(clock):
    async def ends():
        return None

    task = asyncio.ensure_future(supervise({"ends": ends}, clock))
    with capture_logs() as logs:
        await clock.settle()
    assert [(entry["event"], entry["loop"]) for entry in logs] == [("loop_ended", "ends")]
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


async def test_probes_report_the_failing_check():
    async def fine():
        return ""

    checks = {"ping": lambda: "", "store": lambda: "no route"}
    async with (
        serve_probes(bind("127.0.0.1", 0), live={"ping": fine}, ready=checks) as port,
        aiohttp.ClientSession() as session,
    ):
        async with session.get(f"http://127.0.0.1:{port}/livez") as answer:
            assert (answer.status, await answer.text()) == (200, "[+]ping ok\n")
        async with session.get(f"http://127.0.0.1:{port}/readyz") as answer:
            assert (answer.status, await answer.text()) == (503, "[+]ping ok\n[-]store failed: no route\n")
        async with session.get(f"http://127.0.0.1:{port}/metrics") as answer:
            assert answer.status == 200
            assert "windlass_restarts" in await answer.text()

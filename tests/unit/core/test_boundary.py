"""The guard around a call into a plugin. The table in `tests.support.containment` applies it to every hook."""

import asyncio
import gc
import sys
import threading
from contextlib import suppress

import pytest

from tests.support.waiting import eventually
from windlass.aio.escapes import BlockedError, EscapeError, contained, in_own_task
from windlass.aio.loops import new_event_loop
from windlass.boundary import failures
from windlass.boundary.calls import PLUGIN_FAILURES, SLOW_CALLS, Boundary, Errors, PluginCallError
from windlass.boundary.interrupting import Interrupter
from windlass.boundary.threads import THREADS_PER_PLUGIN, SeparatingExecutor
from windlass.errors import ForbiddenError


def messages(boundary):
    return [failure.message for failure in boundary.failures.current()]


async def test_a_real_cancellation_passes_and_is_no_failure():
    boundary = Boundary("p")

    async def call():
        with boundary.guard("wait"):
            await asyncio.Event().wait()

    task = asyncio.create_task(call())
    await asyncio.sleep(0)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert messages(boundary) == []


async def test_the_callers_timeout_stays_a_timeout():
    async def call():
        async with asyncio.timeout(0):
            with contained():
                await asyncio.Event().wait()

    with pytest.raises(TimeoutError):
        await call()


@pytest.mark.parametrize("cleanup", [lambda: None, lambda: 1 / 0, sys.exit])
async def test_a_loop_stops_although_its_cleanup_hides_the_cancellation(cleanup):
    started = asyncio.Event()

    async def run():
        started.set()
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            cleanup()

    task = asyncio.create_task(in_own_task(run))
    await started.wait()
    task.cancel()
    await asyncio.wait({task})
    assert task.cancelled()


async def test_a_loop_that_ignores_its_cancellation_is_left_behind():
    started = asyncio.Event()
    released = asyncio.Event()

    async def run():
        started.set()
        with suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
        await released.wait()

    task = asyncio.create_task(in_own_task(run, grace_seconds=0.01))
    await started.wait()
    task.cancel()
    await asyncio.wait({task})
    assert task.cancelled()
    released.set()


async def test_the_exception_of_a_task_that_nobody_awaits_is_recorded():
    boundary = Boundary("p")

    async def fail():
        raise KeyError("planted")

    with boundary.guard("handle", subject="shop"):
        task = asyncio.create_task(fail())
    await asyncio.wait({task})
    del task
    await asyncio.sleep(0)
    gc.collect()
    assert messages(boundary) == ["a task of handle raised KeyError: 'planted'"]


async def test_a_plugins_blocked_threads_starve_nobody_else():
    asyncio.get_running_loop().set_default_executor(SeparatingExecutor(1))
    released = threading.Event()
    with Boundary("stuck").guard("handle"):
        stuck = asyncio.gather(*(asyncio.to_thread(released.wait) for _ in range(THREADS_PER_PLUGIN + 1)))
    with Boundary("other").guard("handle"):
        assert await asyncio.to_thread(int, "1") == 1
    assert await asyncio.to_thread(int, "2") == 2
    released.set()
    await stuck


async def test_a_failed_task_group_is_not_taken_for_a_cancellation():
    async def fail():
        await asyncio.sleep(0)
        raise KeyError("planted")

    async def run():
        async with asyncio.TaskGroup() as group:
            group.create_task(fail())

    with pytest.raises(PluginCallError, match="plugin p: run raised KeyError: 'planted'"), Boundary("p").guard("run"):
        await in_own_task(run)


class Panic(BaseException):
    """As from an extension in Rust."""


@pytest.mark.parametrize("error", [SystemExit(1), asyncio.CancelledError(), Panic()])
def test_an_escape_becomes_an_exception(error):
    with pytest.raises(EscapeError) as raised, contained():
        raise error
    assert raised.value.__cause__ is error


def test_ctrl_c_passes():
    with pytest.raises(KeyboardInterrupt), Boundary("p").guard("call"):
        raise KeyboardInterrupt


def test_an_expected_error_is_no_failure():
    boundary = Boundary("p")
    with pytest.raises(ForbiddenError), boundary.guard("admit"):
        raise ForbiddenError("denied")
    assert messages(boundary) == []


def test_a_failure_is_counted_and_can_hide_its_text():
    boundary = Boundary("counted")
    with pytest.raises(PluginCallError) as raised, boundary.guard("authenticate", Errors(shows_text=False)):
        raise KeyError("secret")
    assert str(raised.value) == "plugin counted: authenticate raised KeyError"
    assert messages(boundary) == ["authenticate raised KeyError"]
    assert PLUGIN_FAILURES.labels("counted", "authenticate")._value.get() == 1


@pytest.mark.parametrize("new_loop", [asyncio.new_event_loop, new_event_loop])
def test_an_exit_in_a_task_that_nobody_awaits_does_not_stop_the_loop(new_loop):
    boundary = Boundary("p")

    async def leave():
        sys.exit(3)

    async def main():
        with boundary.guard("start"):
            task = asyncio.create_task(leave())
        await asyncio.wait({task})
        return task.exception()

    with asyncio.Runner(loop_factory=new_loop) as runner:
        assert str(runner.run(main())) == "plugin p: a task of start raised SystemExit: 3"


async def test_a_built_in_plugin_leaves_the_loop_as_it_is():
    with Boundary("p", is_built_in=True).guard("call"):
        assert asyncio.get_running_loop().get_task_factory() is None


async def test_a_slow_call_is_reported_until_it_returns():
    boundary = Boundary("slow", slow_seconds=0.01)
    with boundary.guard("mount") as call:
        call.report_if_slow()
        await eventually(lambda: messages(boundary))
        assert messages(boundary) == ["mount has been running for more than 0.01 s"]
    assert messages(boundary) == []
    assert SLOW_CALLS.labels("slow", "mount")._value.get() == 1


async def test_a_denial_within_the_timeout_passes():
    async def deny():
        raise ForbiddenError("denied")

    with pytest.raises(ForbiddenError), Boundary("p").guard("admit") as call:
        await call.within(60, deny())


async def test_a_call_that_ignores_its_timeout_still_fails():
    async def stubborn():
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            return "allowed"

    with pytest.raises(PluginCallError, match="admit timed out after 0 s"), Boundary("p").guard("admit") as call:
        await call.within(0, stubborn())


def test_blocking_code_is_interrupted_and_then_not_called_for_that_subject():
    boundary = Boundary("p")
    interrupter = Interrupter(lambda module: "p" if module == __name__ else "", 0.05)
    with (
        pytest.raises(PluginCallError, match=r"handle blocked the process for 0\.05 s"),
        boundary.guard("handle", subject="bad"),
        interrupter.watching(),
    ):
        threading.Event().wait()
    with pytest.raises(PluginCallError, match="is not called for 300 s"), boundary.guard("handle", subject="bad"):
        pytest.fail("called")
    with boundary.guard("handle", subject="good") as call:
        assert call.subject == "good"


async def test_an_interrupted_call_is_paused_although_its_caller_is_cancelled_first():
    boundary = Boundary("p")
    interrupter = Interrupter(lambda module: "p" if module == __name__ else "", 0.05)

    async def block():
        caller.cancel()
        with suppress(BlockedError), interrupter.watching():
            threading.Event().wait()

    async def call():
        with boundary.guard("handle", subject="bad") as running:
            running.report_slow()
            await in_own_task(block)

    caller = asyncio.create_task(call())
    await asyncio.wait({caller})
    assert caller.cancelled()
    assert boundary.failures.is_paused("handle", "bad")
    assert messages(boundary)[0].startswith("handle blocked the process for 0.05 s")


def test_windlass_itself_is_not_interrupted():
    own = {"__name__": "windlass.store", "sys": sys}
    exec("def frame(): return sys._getframe()", own)
    interrupter = Interrupter(lambda module: "p" if module == __name__ else "", 1)
    assert interrupter.interrupt(own["frame"]()) is None
    with pytest.raises(BlockedError):
        interrupter.interrupt(sys._getframe())


def test_failures_are_limited_and_expire(monkeypatch):
    kept = failures.Failures()
    for number in range(failures.KEPT + 1):
        kept.add("handle", str(number), "failed")
    assert [failure.subject for failure in kept.current()] == [str(number) for number in range(1, failures.KEPT + 1)]
    monkeypatch.setattr(failures, "KEPT_SECONDS", -1)
    expiring = failures.Failures()
    expiring.add("handle", "", "failed")
    assert expiring.current() == []

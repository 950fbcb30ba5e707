"""Graceful node shutdown over a real message bus, with a login manager that speaks logind's interface."""

import asyncio
import configparser
import os
import subprocess
from contextlib import contextmanager

import pytest
from dbus_fast import PropertyAccess
from dbus_fast.aio import MessageBus
from dbus_fast.service import ServiceInterface, dbus_property, method, signal

from tests.support.pods import build_pod
from tests.support.waiting import eventually
from windlass.clock import SystemClock
from windlass.errors import UnavailableError
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.shutdown import halt_guard
from windlass_hostagent.shutdown.guard import ShutdownGuard
from windlass_hostagent.shutdown.logind import Logind, LogindUnavailableError
from windlass_hostagent.shutdown.plan import ShutdownPolicy

pytestmark = pytest.mark.dbus
HANG_SECONDS = 30


class LoginManager(ServiceInterface):
    """Hands out delay locks and knows when they are let go, as systemd-logind does."""

    def __init__(self):
        super().__init__("org.freedesktop.login1.Manager")
        self.asked = []
        self.locks = []
        self.given = []
        self.delay_seconds = 5
        self.locked = asyncio.Event()

    @method()
    def Inhibit(self, what: "s", who: "s", why: "s", mode: "s") -> "h":  # noqa: F821, UP037
        self.asked.append((what, who, mode))
        ours, theirs = os.pipe()
        self.locks.append(ours)
        self.given.append(theirs)
        self.locked.set()
        return theirs

    @dbus_property(access=PropertyAccess.READ)
    def InhibitDelayMaxUSec(self) -> "t":  # noqa: F821, UP037
        return self.delay_seconds * 1_000_000

    @signal()
    def PrepareForShutdown(self, beginning) -> "b":  # noqa: F821, UP037
        return beginning

    async def released(self, node):
        """Return when the node, which has heard the signal and so has its lock, has closed the last one."""
        async with asyncio.timeout(HANG_SECONDS):
            await node.reported.wait()
        while self.given:
            os.close(self.given.pop())
        done = asyncio.Event()
        loop = asyncio.get_running_loop()
        loop.add_reader(self.locks[-1], done.set)
        async with asyncio.timeout(HANG_SECONDS):
            await done.wait()
        loop.remove_reader(self.locks[-1])


class ServiceManager(ServiceInterface):
    """Makes the login manager read its drop-in file on SIGHUP, as systemd does."""

    def __init__(self, login, drop_in):
        super().__init__("org.freedesktop.systemd1.Manager")
        self.login, self.drop_in = login, drop_in

    @method()
    def KillUnit(self, unit: "s", whom: "s", number: "i"):  # noqa: F821, UP037
        assert (unit, whom, number) == ("systemd-logind.service", "main", 1)
        settings = configparser.ConfigParser()
        settings.read(self.drop_in)
        self.login.delay_seconds = settings.getint("Login", "InhibitDelayMaxSec", fallback=5)


@pytest.fixture
def drop_in(tmp_path):
    return tmp_path / "logind.conf.d" / "windlass.conf"


@pytest.fixture
def address():
    """A bus of our own."""
    daemon = subprocess.Popen(
        ["dbus-daemon", "--session", "--nofork", "--nopidfile", "--print-address=1"], stdout=subprocess.PIPE, text=True
    )
    try:
        yield daemon.stdout.readline().strip()
    finally:
        daemon.terminate()
        daemon.wait(HANG_SECONDS)
        daemon.stdout.close()


@pytest.fixture
async def manager(address, drop_in):
    bus = await MessageBus(address, negotiate_unix_fd=True).connect()
    service = LoginManager()
    bus.export("/org/freedesktop/login1", service)
    await bus.request_name("org.freedesktop.login1")
    bus.export("/org/freedesktop/systemd1", ServiceManager(service, drop_in))
    await bus.request_name("org.freedesktop.systemd1")
    yield service
    bus.disconnect()
    for lock in service.locks:
        os.close(lock)


class Node:
    """Pods that end when the test lets them, and a record of what happened in which order."""

    def __init__(self, address, drop_in, *pods, grace=30.0):
        self.degraded = Degradations()
        self.report_error = None
        self.log = []
        self.let_go = asyncio.Event()
        self.reported = asyncio.Event()
        self.guard = ShutdownGuard(
            ShutdownPolicy(grace, grace / 3), SystemClock(),
            pods=lambda: [pod(*p) for p in pods], terminate=self.terminate, report=self.report, bus_address=address,
            degraded=self.degraded, drop_in=drop_in,
        )  # fmt: skip

    async def terminate(self, uid, cause):
        self.log.append((uid, cause.reason))
        await self.let_go.wait()

    async def report(self):
        self.log.append(("report", self.guard.shutting_down))
        self.reported.set()
        if self.report_error:
            raise self.report_error


def pod(name, priority):
    return build_pod(uid=name, priority=priority, status={"phase": "Running"})


@pytest.fixture
async def running():
    tasks = []
    yield lambda node: tasks.append(asyncio.ensure_future(node.guard.run()))
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


async def locked(manager):
    async with asyncio.timeout(HANG_SECONDS):
        await manager.locked.wait()
    manager.locked.clear()


@pytest.mark.parametrize("error", [None, UnavailableError("the API server is down")])
async def test_the_shutdown_waits_for_the_pods_and_then_continues(address, drop_in, manager, running, error):
    node = Node(address, drop_in, ("critical", 2_000_000_000), ("web", 0))
    node.report_error = error
    running(node)
    await locked(manager)
    assert manager.asked == [("shutdown", "windlass", "delay")]
    node.let_go.set()
    manager.PrepareForShutdown(True)
    await manager.released(node)
    assert node.log == [("report", True), ("web", "Terminated"), ("critical", "Terminated")]


async def test_pods_that_do_not_end_do_not_hold_it_up_for_ever(address, drop_in, manager, running):
    node = Node(address, drop_in, ("critical", 2_000_000_000), ("stuck", 0), grace=0.3)
    running(node)
    await locked(manager)
    manager.PrepareForShutdown(True)
    await manager.released(node)
    assert [name for name, _ in node.log] == ["report", "stuck", "critical"]


async def test_a_shutdown_that_is_called_off_opens_the_node_again(address, drop_in, manager, running):
    node = Node(address, drop_in)
    running(node)
    await locked(manager)
    manager.PrepareForShutdown(True)
    await manager.released(node)
    assert node.guard.shutting_down
    manager.PrepareForShutdown(False)
    await locked(manager)
    assert not node.guard.shutting_down
    assert len(manager.asked) == 2


async def test_the_delay_limit_is_raised_while_the_agent_runs(address, drop_in, manager):
    node = Node(address, drop_in)
    task = asyncio.ensure_future(node.guard.run())
    await locked(manager)
    assert (manager.delay_seconds, await node.degraded.collect(())) == (30, [])
    task.cancel()
    await asyncio.wait({task})
    assert (manager.delay_seconds, drop_in.exists()) == (5, False)


async def test_a_delay_limit_that_cannot_be_raised_is_reported(address, drop_in, manager, running):
    drop_in.parent.write_text("not a directory")
    node = Node(address, drop_in)
    running(node)
    await locked(manager)
    (degradation,) = await node.degraded.collect(())
    assert "5 s instead of 30 s" in degradation.message


class HaltingNode:
    """A node with the default settings, whose pods need `seconds`."""

    def __init__(self, address, drop_in):
        self.seconds = 0
        self.log = []
        self.reported = asyncio.Event()
        self.degraded = Degradations()
        self.guard = halt_guard.HaltGuard(self, SystemClock(), self.degraded, bus_address=address, drop_in=drop_in)

    @contextmanager
    def holding(self):
        self.log.append("held")
        yield
        self.log.append("resumed")

    async def stop_pods(self, longest_seconds, _report):
        self.log.append(longest_seconds)
        self.reported.set()

    async def needed_seconds(self):
        return self.seconds


async def test_by_default_the_pods_are_halted_until_the_shutdown_is_called_off(address, drop_in, manager, running):
    node = HaltingNode(address, drop_in)
    running(node)
    await locked(manager)
    manager.PrepareForShutdown(True)
    await manager.released(node)
    assert (node.log, drop_in.exists()) == (["held", float("inf")], False)
    manager.PrepareForShutdown(False)
    await locked(manager)
    assert node.log[2:] == ["resumed"]


async def test_by_default_the_delay_limit_follows_the_pods(address, drop_in, manager, monkeypatch):
    monkeypatch.setattr(halt_guard, "POLL_SECONDS", 0.01)
    node = HaltingNode(address, drop_in)
    task = asyncio.ensure_future(node.guard.run())
    node.seconds = 30
    await eventually(lambda: manager.delay_seconds == 60)
    node.seconds = 600
    await eventually(lambda: manager.delay_seconds == 630)
    assert await node.degraded.collect(()) == []
    task.cancel()
    await asyncio.wait({task})
    assert (manager.delay_seconds, drop_in.exists()) == (5, False)


async def test_a_bus_without_logind_and_no_bus_at_all(address, tmp_path):
    async with Logind.connect(address) as logind:
        with pytest.raises(LogindUnavailableError, match="Inhibit"):
            await logind.inhibit()
    with pytest.raises(LogindUnavailableError, match="cannot connect to the D-Bus system bus"):
        async with Logind.connect(f"unix:path={tmp_path}/none"):
            pass

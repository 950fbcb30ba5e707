"""Containers, their logs and their exit codes outlive the monitor and the driver. Needs root."""

import asyncio
import os
import resource
import select
import signal
from pathlib import Path

import pytest

from tests.support.waiting import eventually
from windlass.errors import RuntimeDriverError
from windlass.plugin.hostfs.descriptors import pidfd_open, pidfd_send_signal
from windlass.plugin.interfaces.runtime import ContainerState
from windlass_runtime.process.driver import build

pytestmark = [pytest.mark.root, pytest.mark.busybox]
WAIT_SECONDS = 30
SCRIPT = "trap 'echo second; exit 7' USR1; printf 'ready\\nfirst '; sleep 1000 & wait"


def monitor_pid(box):
    """Return the process that has locked the monitor's FIFO."""
    found = (box.root / "monitor").stat()
    file = f"{os.major(found.st_dev):02x}:{os.minor(found.st_dev):02x}:{found.st_ino}"
    return next(int(line.split()[4]) for line in Path("/proc/locks").read_text().splitlines() if file in line.split())


async def exited(pidfd):
    ready, _, _ = await asyncio.to_thread(select.select, [pidfd], [], [], WAIT_SECONDS)
    os.close(pidfd)
    return bool(ready)


async def start(box, script=SCRIPT, **options):
    container = await box.start(script, **options)
    async for _ in box.driver.container_logs(container, follow=True):
        break
    return container, (await box.driver.container_status(container)).pid


async def restart_driver(box):
    box.driver = build({"state_dir": str(box.root), "isolated": True})
    await box.driver.start()


@pytest.fixture(autouse=True)
async def _close_the_last_driver(box):
    yield
    await box.driver.remove_pod_sandbox(box.sandbox)
    await box.driver.close()


async def test_a_monitor_that_dies_is_replaced(box):
    container, pid = await start(box, SCRIPT.replace("first ", ""))
    monitor = pidfd_open(monitor_pid(box))
    pidfd_send_signal(monitor, signal.SIGKILL)
    assert await exited(monitor)
    os.kill(pid, signal.SIGUSR1)
    assert await box.output(container) == "ready\nsecond\n"
    assert (await box.end(container)).exit_code == 7


async def test_a_container_exits_while_there_is_no_driver_and_no_monitor(box):
    container, pid = await start(box, SCRIPT.replace("first ", ""))
    monitor, process = pidfd_open(monitor_pid(box)), pidfd_open(pid)
    await box.driver.close()
    pidfd_send_signal(monitor, signal.SIGKILL)
    assert await exited(monitor)
    os.kill(pid, signal.SIGUSR1)
    assert await exited(process)
    await restart_driver(box)
    assert await box.output(container) == "ready\nsecond\n"
    assert (await box.end(container)).exit_code == 7


async def test_the_monitor_outlives_the_driver_until_its_last_container_exits(box):
    container, pid = await start(box)
    monitor = pidfd_open(monitor_pid(box))
    await box.driver.close()
    os.kill(pid, signal.SIGUSR1)
    assert await exited(monitor)
    assert (await box.driver.container_status(container)).exit_code == 7
    assert await box.output(container) == "ready\nfirst second\n"


async def test_a_new_drivers_monitor_takes_over_in_the_middle_of_a_line(box):
    container, pid = await start(box)
    monitor = pidfd_open(monitor_pid(box))
    await box.driver.close()
    await restart_driver(box)
    assert await exited(monitor)
    os.kill(pid, signal.SIGUSR1)
    assert await box.output(container) == "ready\nfirst second\n"


async def test_a_container_does_not_start_without_a_log(box):
    with pytest.raises(RuntimeDriverError, match=r"cannot write the log .*/missing/0\.log"):
        await box.start(log_path=str(box.root / "missing/0.log"))


async def test_a_new_monitor_that_cannot_write_the_log_leaves_the_container_running(box):
    (box.root / "logs").mkdir()
    container, pid = await start(box, log_path=str(box.root / "logs/0.log"))
    await box.driver.close()
    (box.root / "logs").rename(box.root / "moved")
    await restart_driver(box)
    assert (await box.driver.container_status(container)).state is ContainerState.RUNNING
    (box.root / "logs").mkdir()
    os.kill(pid, signal.SIGUSR1)
    assert await box.output(container) == "second\n"
    assert (await box.end(container)).exit_code == 7


async def test_a_monitor_without_descriptors_serves_the_container_later(box):
    await box.run("true")
    monitor = monitor_pid(box)
    limit = resource.prlimit(monitor, resource.RLIMIT_NOFILE)
    used = {int(entry.name) for entry in Path(f"/proc/{monitor}/fd").iterdir()}
    room_for_a_request = min(set(range(100)) - used) + 1
    resource.prlimit(monitor, resource.RLIMIT_NOFILE, (room_for_a_request, limit[1]))
    container = await box.start("echo late; exit 3")
    resource.prlimit(monitor, resource.RLIMIT_NOFILE, limit)
    assert await box.output(container) == "late\n"
    assert (await box.end(container)).exit_code == 3


async def test_the_monitor_keeps_no_descriptor_of_an_exited_container(box):
    await box.run("true")
    descriptors = Path(f"/proc/{monitor_pid(box)}/fd")
    before = len(list(descriptors.iterdir()))
    for _ in range(3):
        await box.run("true")
    await eventually(lambda: len(list(descriptors.iterdir())) <= before)

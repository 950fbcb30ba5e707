"""The agent's own delays do not fail a probe."""

import asyncio
import socket
from unittest.mock import Mock

import pytest

from windlass.plugin.interfaces.runtime import ExecTimeoutError
from windlass_hostagent.pods.probes.dial import probe_tcp
from windlass_hostagent.pods.probes.probe import probe_exec
from windlass_hostagent.pods.probes.results import Result


async def after_a_stall(monkeypatch, probe):
    """Return the result of a probe during which the event loop loses a minute."""
    task = asyncio.create_task(probe)
    await asyncio.sleep(0)
    loop = asyncio.get_running_loop()
    time = loop.time
    monkeypatch.setattr(loop, "time", lambda: time() + 60)
    return (await task).result


async def test_a_network_probe_passes(monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as server:
        assert await after_a_stall(monkeypatch, probe_tcp(*server.getsockname(), 30)) is Result.SUCCESS


@pytest.mark.parametrize(("hangs", "result"), [(False, Result.SUCCESS), (True, Result.FAILURE)])
async def test_a_command_that_timed_out_runs_again_with_more_time(monkeypatch, hangs, result):
    timeouts = []

    async def exec_sync(*_arguments, timeout_seconds, **_options):
        timeouts.append(timeout_seconds)
        if len(timeouts) == 1:
            await asyncio.sleep(timeout_seconds)
        elif not hangs:
            return Mock(exit_code=0, output=b"")
        raise ExecTimeoutError("timed out")

    probe = probe_exec(Mock(exec_sync=exec_sync), "id", ["true"], 59)
    assert await after_a_stall(monkeypatch, probe) is result
    assert timeouts == [59, 89]

"""Runs one attempt of a probe of any type."""

import asyncio
import shlex
from collections.abc import Sequence

from windlass import ObjView, RuntimeDriverError
from windlass.plugin.interfaces.runtime import ConnectionSimulating, ExecTimeoutError, RuntimeDriver
from windlass_hostagent.pods.config.env import EnvError, expand_all
from windlass_hostagent.pods.probes.dial import probe_tcp, target_host
from windlass_hostagent.pods.probes.http import http_target, probe_http
from windlass_hostagent.pods.probes.results import Outcome, Result
from windlass_hostagent.pods.probes.spec import ProbeError, ProbeSpec, resolve_port
from windlass_hostagent.pods.probes.timeout import Countdown

NO_ADDRESS = Outcome(Result.UNKNOWN, "the pod has no IP address")
TOO_BUSY = Outcome(Result.UNKNOWN, "the host agent was too busy to wait for the command")
BUSY_EXTRA_SECONDS = 30.0
"""Added to the timeout of a second run, so that the delays of a busy agent are small beside it."""
MAX_OUTPUT_BYTES = 10 * 1024
RUNTIME_SLACK_SECONDS = 10.0
"""How long to wait for the runtime after the command's timeout has expired."""


async def probe_exec(
    runtime: RuntimeDriver, container_id: str, command: Sequence[str], timeout_seconds: float
) -> Outcome:
    """Run a command in the container. A runtime that fails leaves the outcome unknown."""
    outcome = await _run_command(runtime, container_id, command, timeout_seconds)
    if outcome is TOO_BUSY:
        # Otherwise a hung container would stay ready, and never restart, for as long as its node is overloaded.
        return await _run_command(runtime, container_id, command, timeout_seconds + BUSY_EXTRA_SECONDS)
    return outcome


async def _run_command(
    runtime: RuntimeDriver, container_id: str, command: Sequence[str], timeout_seconds: float
) -> Outcome:
    countdown = Countdown(timeout_seconds)
    try:
        async with asyncio.timeout(timeout_seconds + RUNTIME_SLACK_SECONDS):
            done = await runtime.exec_sync(
                container_id, command, timeout_seconds=timeout_seconds, max_output_bytes=MAX_OUTPUT_BYTES
            )
    except ExecTimeoutError:
        if countdown.lag_seconds > timeout_seconds / 2:
            return TOO_BUSY
        line = shlex.join(command)[:200]
        return Outcome(Result.FAILURE, f'command timed out: "{line}" timed out after {timeout_seconds:g}s')
    except TimeoutError:
        return Outcome(Result.UNKNOWN, "the container runtime did not respond")
    except RuntimeDriverError as error:
        return Outcome(Result.UNKNOWN, str(error))
    finally:
        countdown.close()
    text = done.output[:MAX_OUTPUT_BYTES].decode(errors="replace")
    return Outcome(Result.SUCCESS if done.exit_code == 0 else Result.FAILURE, text)


async def probe_once(
    runtime: RuntimeDriver, spec: ProbeSpec, container: ObjView, container_id: str, ip: str
) -> Outcome:
    """Run a probe once. Failures of the pod are returned, not raised."""
    handler = spec.handler
    try:
        if handler.get("exec"):
            # As in the kubelet, only literal values count, and they are not expanded themselves.
            env = {entry["name"]: entry.get("value") or "" for entry in container.get("env") or ()}
            command = expand_all(handler["exec"].get("command") or (), env)
            return await probe_exec(runtime, container_id, command, spec.timeout_seconds)
        if isinstance(runtime, ConnectionSimulating):
            action = handler.get("httpGet") or handler.get("tcpSocket") or handler.get("grpc") or {}
            resolve_port(container, action.get("port"))  # a misspelled port name fails as on a real node
            failure = await runtime.simulate_connection(container_id, f"{spec.kind}-probe")
            return Outcome(Result.FAILURE if failure else Result.SUCCESS, failure)
        if not ip:
            return NO_ADDRESS
        if handler.get("httpGet"):
            return await probe_http(http_target(handler["httpGet"], container, ip), spec.timeout_seconds)
        if handler.get("tcpSocket"):
            action = handler["tcpSocket"]
            port = resolve_port(container, action.get("port"))
            return await probe_tcp(target_host(action, ip), port, spec.timeout_seconds)
        if handler.get("grpc"):
            # Imported late: HTTP/2 costs memory, and few pods use it.
            from windlass_hostagent.pods.probes.grpc import probe_grpc  # noqa: PLC0415

            action = handler["grpc"]
            port = resolve_port(container, action.get("port"))
            return await probe_grpc(ip, port, action.get("service") or "", spec.timeout_seconds)
    except (ProbeError, EnvError) as error:
        return Outcome(Result.UNKNOWN, str(error))
    return Outcome(Result.UNKNOWN, "missing probe handler")

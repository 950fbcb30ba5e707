"""Step: lifecycle hooks, postStart and preStop: exec, httpGet, sleep.

tcpSocket exists in the API, and always fails.
"""

import asyncio
import shlex
from typing import Protocol

from windlass import Clock, Obj, RuntimeDriverError
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ConnectionSimulating, ExecTimeoutError, RuntimeDriver
from windlass_hostagent.failpoints import fail_point
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.probes.http import get, http_target
from windlass_hostagent.pods.probes.spec import ProbeError

EXEC_SECONDS = 24 * 3600.0
HTTP_SECONDS = 60.0
log = get_logger(__name__)


class HookContext(Protocol):
    """What a hook needs of the `AgentContext`. A cleanup has no more than this."""

    runtime: RuntimeDriver
    clock: Clock

    def event(self, pod: Obj, kind: str, reason: str, message: str, container: str = "") -> None:
        """Record an event about a pod, or about one container of it."""
        ...


class HookError(Exception):
    """A hook failed. The message may contain the pod's output, so it is logged and not put into an Event."""


async def run_hook(context: HookContext, hook: Obj, container: Obj, container_id: str, ip: str) -> None:
    """Run one hook to completion. The caller cancels it at its deadline. Raises HookError."""
    if hook.get("exec"):
        command = hook["exec"].get("command") or ()
        try:
            done = await context.runtime.exec_sync(container_id, command, timeout_seconds=EXEC_SECONDS)
        except (RuntimeDriverError, ExecTimeoutError) as error:
            raise HookError(str(error)) from error
        if done.exit_code != 0:
            raise HookError(f"{shlex.join(command)[:200]} exited with {done.exit_code}: {done.output[:256]!r}")
    elif hook.get("httpGet") and isinstance(context.runtime, ConnectionSimulating):
        if failure := await context.runtime.simulate_connection(container_id, "http-hook"):
            raise HookError(failure)
    elif hook.get("httpGet"):
        try:
            async with asyncio.timeout(HTTP_SECONDS):
                await get(http_target(hook["httpGet"], container, ip))
        except (ProbeError, OSError, TimeoutError) as error:
            raise HookError(str(error) or type(error).__name__) from error
    elif hook.get("sleep") is not None:
        await context.clock.sleep(float(hook["sleep"].get("seconds") or 0))
    else:
        raise HookError("only exec, httpGet and sleep hooks can run")


def _hook_of(container: Obj, name: str) -> Obj | None:
    found: Obj | None = (container.get("lifecycle") or {}).get(name)
    return found


async def post_start(context: AgentContext, pod: Obj, container: Obj, container_id: str, ip: str) -> bool:
    """Run the postStart hook, if there is one. Return False if it failed, and the container must be stopped."""
    hook = _hook_of(container, "postStart")
    if hook is None:
        return True
    try:
        with context.starts.aside(pod):
            await run_hook(context, hook, container, container_id, ip)
    except HookError as error:
        log.info("post_start_hook_failed", container=container_id, error=str(error))
        context.event(pod, "Warning", "FailedPostStartHook", "PostStartHook failed", container["name"])
        return False
    fail_point("agent.after_post_start")
    return True


async def pre_stop(context: HookContext, pod: Obj, container: Obj, container_id: str, ip: str) -> bool:
    """Run the preStop hook, if there is one. Return False if it failed, which does not keep the container running."""
    hook = _hook_of(container, "preStop")
    if hook is None:
        return True
    try:
        await run_hook(context, hook, container, container_id, ip)
    except HookError as error:
        log.info("pre_stop_hook_failed", container=container_id, error=str(error))
        context.event(pod, "Warning", "FailedPreStopHook", "PreStopHook failed", container["name"])
        return False
    return True

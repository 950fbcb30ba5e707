"""Starts what may halt a node's pods."""

from collections.abc import Mapping
from pathlib import Path

from windlass.aio import first
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.plugin.interfaces.volume import NodeVolumeDriver
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.manager import PodManager
from windlass_hostagent.shutdown.halt import NodeHalt
from windlass_hostagent.shutdown.requests import serve_requests

SYSTEMD_BOOTED = Path("/run/systemd/system")


async def halt_when_needed(
    context: AgentContext, pods: PodManager, volumes: Mapping[str, NodeVolumeDriver], *, at_shutdown: bool
) -> None:
    """Halt the pods for `windlass down`, and with `at_shutdown` for the machine's shutdown. Runs until cancelled."""
    halt = NodeHalt(context, pods, volumes)
    triggers = [serve_requests(halt, context.data_dir)]
    if at_shutdown and _can_delay_shutdown():
        from windlass_hostagent.shutdown.halt_guard import HaltGuard  # noqa: PLC0415 - D-Bus only where it is used

        triggers.append(HaltGuard(halt, context.clock, context.degraded).run())
    await first(*triggers)


def _can_delay_shutdown() -> bool:
    return SYSTEMD_BOOTED.is_dir() and can(Ability.CONTAINERS)

"""The built-in plugin `windlass-devices-packing`."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from windlass import hookimpl
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration

windlass_hookspec_versions = (1,)

TIE_BREAKER_WEIGHT = 0.01
"""The whole range of such a score is one point, so that every preference of a user outweighs it."""


@hookimpl
def register_scheduler_plugins() -> Sequence[SchedulerPluginRegistration]:
    """Register the default policy for pods that request devices, and the policies that a user can enable."""
    # These modules import NumPy, so only the process that schedules loads them.
    from windlass_devices.packing import baselines, fragmentation, usable  # noqa: PLC0415

    return [
        _policy("DevicePacking", usable.DevicePacking, TIE_BREAKER_WEIGHT, is_enabled=True),
        _policy("packing", usable.Packing, TIE_BREAKER_WEIGHT),
        _policy("fragmentation", fragmentation.Fragmentation),
        _policy("best-fit", baselines.BestFit),
        _policy("random", baselines.Random),
    ]


def _policy(
    name: str, policy: Callable[[], object], weight: float = 1.0, *, is_enabled: bool = False
) -> SchedulerPluginRegistration:
    def check_options(options: Mapping[str, Any]) -> list[str]:
        return [f"accepts only the options enabled and weight, but got {option}" for option in options]

    def build(options: Mapping[str, Any]) -> object:
        errors = check_options(options)
        if errors:
            raise ValueError(errors[0])
        return policy()

    return SchedulerPluginRegistration(name, build, weight, is_enabled, check_options)

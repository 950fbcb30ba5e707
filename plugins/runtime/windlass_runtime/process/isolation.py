"""Decides whether the process runtime isolates containers, and reports what is lost if it does not."""

from pathlib import Path

from windlass.plugin.hostfs.privileges import Ability, can, lacking, remedy
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass_runtime.linux import waiter

PLAIN_PROCESSES = "To run plain processes instead, set `isolated = false` for the plugin windlass-runtime-process"


def is_default(state_dir: Path) -> bool:
    """Return whether to isolate if the configuration does not choose.

    A node that has lost privileges keeps isolating, and its pods fail. Otherwise they would change the machine's own
    files.
    """
    has_isolated = (state_dir / waiter.NAME).exists()  # only an isolating driver installs it
    return has_isolated or can(Ability.CONTAINERS)


def missing_for_isolation() -> str:
    """Return what a driver that does not isolate would need."""
    return lacking(Ability.CONTAINERS) or "the setting `isolated`"


def degradations(*, isolated: bool) -> list[Degradation]:
    """Return the driver's degraded states."""
    missing = lacking(Ability.CONTAINERS)
    if not isolated:
        fix = f"run `windlass down`, then {remedy()}" if missing else "set it to true"
        message = (
            f"Without {missing_for_isolation()}, pods are plain processes that share this machine's files and ports. "
            "Only the image `host` runs, volumes are rejected, and resource limits and most of `securityContext` are "
            f"not enforced. For containers, {fix}."
        )
        return [Degradation(DegradedCondition.RUNTIME, "NotIsolated", message)]
    if missing:
        message = f"Containers cannot start without {missing}: {remedy()}. {PLAIN_PROCESSES}."
        return [Degradation(DegradedCondition.RUNTIME, "MissingPrivileges", message)]
    return []

"""Collects the node's degraded states, from the agent's own parts and from its drivers."""

import asyncio
from collections.abc import Iterable

from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation, DegradationReporting, DegradedCondition

DRIVER_TIMEOUT_SECONDS = 5.0
log = get_logger(__name__)


class Degradations:
    """The current degraded states, by reason. Any part of the agent reaches it as `context.degraded`."""

    def __init__(self, initial: Iterable[Degradation] = ()) -> None:
        self._reported = {state.reason: state for state in initial}

    def report(self, degradation: Degradation) -> None:
        """Add a state, or replace the one with the same reason. It appears in the next Node status update."""
        self._reported[degradation.reason] = degradation

    def clear(self, reason: str) -> None:
        """Remove a state, if it was reported."""
        self._reported.pop(reason, None)

    async def collect(self, drivers: Iterable[object]) -> list[Degradation]:
        """Return the reported states and those of the drivers, sorted and without duplicates."""
        found = set(self._reported.values())
        reporting = [driver for driver in drivers if isinstance(driver, DegradationReporting)]
        for states in await asyncio.gather(*map(_states_of, reporting)):  # so that the timeouts do not add up
            found.update(states)
        return sorted(found)


async def _states_of(driver: DegradationReporting) -> list[Degradation]:
    try:
        async with asyncio.timeout(DRIVER_TIMEOUT_SECONDS):
            states = await driver.degradations()
        return [
            Degradation(DegradedCondition(state.condition), str(state.reason), str(state.message))
            for state in states or ()
        ]
    except Exception as error:  # noqa: BLE001 - isolation: a driver must not stop the Node's status updates
        log.warning("degradations_not_read", driver=type(driver).__name__, error=repr(error))
        return []

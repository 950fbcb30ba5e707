"""Run a third party's controller or scheduler inside its plugin's boundary."""

from collections.abc import Callable
from typing import Any

from windlass.aio.escapes import in_own_task
from windlass.boundary.calls import Boundary, Errors, PluginCallError

ANY_ERROR = Errors(expected=(PluginCallError,))
"""A loop has nobody to respond to, so even an ApiError is its failure."""
STOP_SECONDS = 10.0
"""How long a cancelled loop delays the manager's next term. Its own term's fence rejects any later write."""


class GuardedController:
    """A `Controller` whose `run` ends only with a cancellation or a recorded failure."""

    def __init__(self, controller: Any, boundary: Boundary, name: str) -> None:
        self._controller = controller
        self._boundary = boundary
        self._name = name

    async def run(self) -> None:
        """See `Controller.run`."""
        with self._boundary.guard(f"{self._name} run", ANY_ERROR) as call:
            await in_own_task(self._controller.run, grace_seconds=STOP_SECONDS)
            raise call.fail("returned, but must run until it is cancelled")


def guarded_factory(factory: Any, boundary: Boundary, name: str) -> Callable[[Any], GuardedController]:
    """Guard the function that builds a scheduler for each term, and the scheduler."""

    def build(context: Any) -> GuardedController:
        with boundary.guard(f"{name} build", ANY_ERROR):
            return GuardedController(factory(context), boundary, name)

    return build

"""How a command calls the cluster's rollouts, and follows one."""

from collections.abc import Awaitable, Callable
from functools import partial

from windlass.cli.connection import Connection
from windlass.cli.local import output
from windlass.errors import ForbiddenError
from windlass_cluster.rollouts.client import Rollouts, check_idle
from windlass_cluster.rollouts.model import Rollout, RolloutError
from windlass_cluster.rollouts.progress import show_progress


def call[T](connection: Connection, work: Callable[[Rollouts], Awaitable[T]]) -> T:
    """Run a coroutine function with the cluster's rollouts. Raises RolloutError if the user lacks permission."""
    try:
        return connection.run(lambda client: work(Rollouts(client)))
    except ForbiddenError as error:
        raise RolloutError(
            "only the group system:masters may change the cluster's machines; "
            f"use the administrator's kubeconfig ({error})"
        ) from None


def is_resumed(rollout: Rollout, description: str) -> bool:
    """Return whether that change is in progress. Raises RolloutError if another one is."""
    if rollout.is_active and rollout.change.description == description:
        output.progress(f"Following the rollout in progress: {description}")
        return True
    check_idle(rollout)
    return False


def follow(connection: Connection, rollout: Rollout) -> Rollout:
    """Print a rollout's progress, and return it once it has succeeded. Raises RolloutError otherwise."""
    try:
        return call(connection, partial(show_progress, rollout=rollout))
    except KeyboardInterrupt:
        output.progress("\nThe rollout continues. Run this command again to follow it")
        raise

"""The plugins' solvers of DNS-01 challenges: which one validates a host, and their part in an order.

It is imported only if a plugin has one.
"""

from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager

from windlass import Clock, WindlassError
from windlass.aio import within
from windlass.plugin.interfaces.challenges import ChallengeSolver
from windlass_network.acme.authority import OrderError, SolverError, UndecidedError

CALL_SECONDS = 60.0
PRESENT_SECONDS = 3600.0


class Solvers:
    """Calls the solvers, each with a timeout."""

    def __init__(self, solvers: Mapping[str, ChallengeSolver], clock: Clock) -> None:
        self._solvers = solvers
        self._clock = clock

    async def assign(self, namespace: str, hosts: Sequence[str]) -> dict[str, str]:
        """Return the name of the first solver that accepts each host, if one does. Raises UndecidedError."""
        assigned: dict[str, str] = {}
        for name, solver in self._solvers.items():
            remaining = [host for host in hosts if host not in assigned]
            if not remaining:
                break
            try:
                accepted = await within(self._clock, CALL_SECONDS, solver.accepted_hosts(namespace, remaining))
            except (WindlassError, OSError) as error:
                raise SolverError(f"the solver {name} failed: {error}") from error
            if accepted is None:
                raise UndecidedError(f"the solver {name} has not checked its hosts yet; other events may show why")
            assigned.update(dict.fromkeys(set(accepted).intersection(remaining), name))
        return assigned

    @asynccontextmanager
    async def presenting(
        self, values: Mapping[str, str], assigned: Mapping[str, str], warn: Callable[[str], None]
    ) -> AsyncIterator[None]:
        """Publish each host's value for the duration of the block. Raises OrderError.

        A record that cannot be removed does not cost the certificate, and is reported to `warn`.
        """
        shares: dict[str, dict[str, str]] = {}
        for host, value in values.items():
            shares.setdefault(assigned[host], {})[host] = value
        begun: dict[str, dict[str, str]] = {}
        try:
            for name, share in shares.items():
                begun[name] = share
                await self._present(name, share)
            yield
        except Exception:  # not a cancellation, after which another manager may lead
            await self._remove(begun, warn)
            raise
        await self._remove(begun, warn)

    async def _present(self, name: str, share: Mapping[str, str]) -> None:
        try:
            await within(self._clock, PRESENT_SECONDS, self._solvers[name].present_challenges(share))
        except (WindlassError, OSError) as error:
            raise OrderError(f"the solver {name} did not publish the challenge: {error}") from error

    async def _remove(self, shares: Mapping[str, Mapping[str, str]], warn: Callable[[str], None]) -> None:
        for name, share in shares.items():
            try:
                await within(self._clock, CALL_SECONDS, self._solvers[name].remove_challenges(share))
            except (WindlassError, OSError) as error:
                warn(f"the solver {name} did not remove the challenges of {', '.join(share)}: {error}")

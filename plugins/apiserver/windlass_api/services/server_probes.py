"""Notices a dead API server by connecting to its port.

A shorter Lease would do too, but would write more to the store.
"""

import asyncio
from collections.abc import Iterable
from contextlib import closing

from windlass.clock import Clock
from windlass.logs import get_logger
from windlass.tcp_probes import ROUND_SECONDS, SILENT_ROUNDS, Probes, Target

log = get_logger(__name__)


class ServerProbes:
    """The other API servers, each as `address:port`. Their kernels accept the connections, however busy they are.

    A server counts as failed only if it has accepted one before. So one that a firewall hides is left to its Lease.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._servers: list[str] = []
        self._missed_rounds: dict[str, int] = {}

    def watch(self, servers: Iterable[str]) -> None:
        """Probe exactly these servers from now on."""
        self._servers = list(servers)
        self._missed_rounds = {
            server: count for server, count in self._missed_rounds.items() if server in self._servers
        }

    async def wait_for_failure(self) -> None:
        """Probe until a server has failed. Without other servers, wait forever."""
        if not self._servers:
            await asyncio.Event().wait()
        with closing(Probes()) as probes:
            await self._run_round(probes)
            while not self._failed():
                await self._run_round(probes)

    async def confirm_failures(self) -> set[str]:
        """Return the failed servers that miss one more probe."""
        if self._failed():
            with closing(Probes()) as probes:
                await self._run_round(probes)
        return self._failed()

    def _failed(self) -> set[str]:
        return {server for server, count in self._missed_rounds.items() if count >= SILENT_ROUNDS}

    async def _run_round(self, probes: Probes) -> None:
        try:
            probes.send(map(_target, self._servers))
            await self._clock.sleep(ROUND_SECONDS)
            accepted = probes.collect()
        except OSError as error:
            log.warning("apiservers_not_probed", error=str(error))
            self._missed_rounds.clear()
            await self._clock.sleep(ROUND_SECONDS)
            return
        for server in self._servers:
            if accepted.get(_target(server)):
                self._missed_rounds[server] = 0
            elif server in self._missed_rounds:
                self._missed_rounds[server] += 1


def _target(server: str) -> Target:
    host, _, port = server.rpartition(":")
    return Target(host.strip("[]"), int(port))

"""The manager: one leader that runs every controller and scheduler, and standbys that wait.

Informers, controllers and schedulers are created for each leadership term and end with it, so that nothing from an
earlier term can write in a later one. All writes carry the term's fence.
"""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from windlass.aio import first
from windlass.client.client import Client
from windlass.client.election import ElectionTiming, LeaderElector
from windlass.client.informer import InformerFactory
from windlass.client.recorder import EventRecorder
from windlass.clock import Clock
from windlass.errors import WindlassError
from windlass.manager.supervision import supervise
from windlass.plugin.interfaces.controller import ControllerContext, ControllerRegistration
from windlass.plugin.interfaces.metrics import MetricsSource

if TYPE_CHECKING:
    from windlass.plugin.interfaces.challenges import ChallengeSolver

LEASE_NAMESPACE = "kube-system"
LEASE_NAME = "windlass-manager"
LOOP_NAMES = {"default-scheduler": "scheduler"}
"""The names of loops in metrics and logs, where they differ from the name of the registration."""


@dataclass(frozen=True, slots=True)
class ManagerConfig:
    """The manager's settings. `controllers` None runs all, sections are by controller name, and `root_ca` is PEM."""

    identity: str
    controllers: Sequence[str] | None = None
    controller_config: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    timing: ElectionTiming = field(default_factory=ElectionTiming)
    root_ca: str = ""
    metrics_sources: Mapping[str, MetricsSource] = field(default_factory=dict)
    challenge_solvers: Mapping[str, ChallengeSolver] = field(default_factory=dict)


class Manager:
    """Competes for the Lease and leads while it holds it."""

    def __init__(
        self,
        client: Client,
        clock: Clock,
        config: ManagerConfig,
        *,
        controllers: Sequence[ControllerRegistration],
        schedulers: Sequence[ControllerRegistration] = (),
    ) -> None:
        self._client = client
        self._clock = clock
        self._config = config
        self._controllers = [
            found for found in controllers if config.controllers is None or found.name in config.controllers
        ]
        self._schedulers = schedulers
        self._informers: InformerFactory | None = None
        self._reconfigured = asyncio.Event()
        self.elector = LeaderElector(client, LEASE_NAMESPACE, LEASE_NAME, config.identity, clock, timing=config.timing)

    async def run(self) -> None:
        """Lead whenever the Lease is acquired, until cancelled."""
        while True:
            await self.elector.run(self.lead)

    async def lead(self, client: Client) -> None:
        """Run one term. The elector passes a client whose writes are fenced."""
        while True:
            self._reconfigured.clear()
            await first(self._run_loops(client), self._reconfigured.wait())

    def set_root_ca(self, root_ca: str) -> None:
        """Build the controllers again if the CA has changed, because their context is immutable. The Lease is kept."""
        if root_ca != self._config.root_ca:
            self._config = replace(self._config, root_ca=root_ca)
            self._reconfigured.set()

    async def _run_loops(self, client: Client) -> None:
        informers = self._informers = InformerFactory(client, self._clock)
        sources = [(controller, f"{controller.name}-controller") for controller in self._controllers]
        sources += [(scheduler, scheduler.name) for scheduler in self._schedulers]
        loops = {
            LOOP_NAMES.get(loop.name, loop.name): partial(
                self._run_loop, loop, EventRecorder(client, source, self._clock), client, informers
            )
            for loop, source in sources
        }
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(informers.run(), name="informers")
                group.create_task(supervise(loops, self._clock), name="loops")
        finally:
            self._informers = None

    async def _run_loop(
        self, registration: ControllerRegistration, recorder: EventRecorder, client: Client, informers: InformerFactory
    ) -> None:
        """Build and run a controller or scheduler. Each restart builds a new one, so that no broken state survives."""
        config = self._config
        section = config.controller_config.get(registration.name, {})
        context = ControllerContext(
            client,
            informers,
            recorder,
            self._clock,
            section,
            config.root_ca,
            config.metrics_sources,
            config.challenge_solvers,
        )
        controller = registration.build(context)
        events = asyncio.get_running_loop().create_task(recorder.run())
        try:
            await controller.run()
        finally:
            events.cancel()
            await asyncio.wait({events})

    # -- probes

    async def why_not_ready(self) -> str:
        """Return why this process is not ready, or '' if it leads or could take over."""
        try:
            await self._client.raw("GET", "/readyz")
        except (WindlassError, OSError, TimeoutError) as error:
            return str(error)
        return ""

    def why_not_synced(self) -> str:
        """Return which informers of the leader have not listed yet."""
        if self._informers is None:
            return ""
        waiting = [name for name, numbers in self._informers.statistics().items() if not numbers["lists"]]
        return f"informers not synced yet: {', '.join(waiting)}" if waiting else ""

"""Inject seeded faults into a whole control plane under a virtual clock, and check that it converges.

Each seed generates a scenario in which workloads are created, scaled, rolled out and deleted. Meanwhile one commit in
ten fails, control planes crash during writes or overlap, and nodes vanish while a pod is bound to them. After the
faults stop, the cluster must match the specs, have no extra objects, and become idle.
"""

import asyncio
import os
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass
from random import Random
from types import ModuleType

import orjson

from windlass.apimachinery.types import Obj
from windlass.apis.resources import DEPLOYMENTS, JOBS, NODES, PODS, REPLICASETS, REPLICATIONCONTROLLERS, STATEFULSETS
from windlass.client.client import Client
from windlass.client.messages import HttpRequest
from windlass.errors import ApiError, WindlassError
from windlass.testing.simulation.control import SimulatedCluster
from windlass.testing.simulation.workloads import new_change, new_workload, unfinished

COLLECTIONS = {
    "Deployment": DEPLOYMENTS,
    "StatefulSet": STATEFULSETS,
    "Job": JOBS,
    "ReplicationController": REPLICATIONCONTROLLERS,
}
STEP_SECONDS = 5.0
QUIET_KINDS = ("coordination.k8s.io/leases/", "core/events/")


class SimulationError(WindlassError, AssertionError):
    """A simulation failed. The message says how to repeat it with the same seed."""


@dataclass(frozen=True, slots=True)
class SimulationOptions:
    """How many faults to inject. Windlass' own controllers are tested with the defaults.

    - `plugins`: plugins to load besides the built-in ones, as entry point names or as modules.
    - `settle_seconds`: the virtual time in which the cluster must converge after the faults end.
    """

    nodes: int = 3
    steps: int = 12
    store_failure_rate: float = 0.1
    plugins: Sequence[str | ModuleType] = ()
    settle_seconds: float = 600.0
    quiet_seconds: float = 60.0


def simulate(seeds: Iterable[int], options: SimulationOptions | None = None) -> None:
    """Run one simulation per seed. Raises SimulationError for the first one that fails."""
    for seed in seeds:
        asyncio.run(Scenario(seed, options or SimulationOptions()).run())


def seeds(count: int) -> range:
    """Return `count` seeds starting at 0. `WINDLASS_SEEDS` overrides the count, and `WINDLASS_SEED` the first seed."""
    first = int(os.environ.get("WINDLASS_SEED", "0"))
    return range(first, first + int(os.environ.get("WINDLASS_SEEDS", str(count))))


class Scenario:
    """The scenario of one seed."""

    def __init__(self, seed: int, options: SimulationOptions) -> None:
        self._seed = seed
        self._options = options
        self._random = Random(seed)  # noqa: S311 - it must be reproducible
        self._workloads: dict[str, Obj] = {}
        self._nodes = [f"node{number}" for number in range(1, self._options.nodes + 1)]
        self._number = 0
        self._history: list[str] = []

    async def run(self) -> None:
        """Run the scenario. Raises SimulationError."""
        async with SimulatedCluster(self._options.plugins, self._random) as cluster:
            await cluster.nodes.join(self._nodes)
            cluster.begin(self._before_write(cluster))
            await cluster.clock.advance(1)
            cluster.store.failure_rate = self._options.store_failure_rate
            for _ in range(self._options.steps):
                await self._act(cluster)
                await cluster.clock.advance(self._random.choice((0.0, 0.5, 3.0, 20.0)))
            cluster.store.failure_rate = 0.0
            cluster.stop_crashes()
            await cluster.nodes.join(self._nodes)
            await self._settle(cluster)
            await self._check_idle(cluster)
            self._check(cluster.checker.problems)

    def _before_write(self, cluster: SimulatedCluster) -> Callable[[HttpRequest], Awaitable[None]]:
        async def before(request: HttpRequest) -> None:
            """Occasionally remove the node to which a pod is being bound."""
            if cluster.store.failure_rate and request.path.endswith("/binding") and self._random.random() < 0.03:
                await self._remove_node(cluster, orjson.loads(request.body or b"{}")["target"]["name"])

        return before

    async def _remove_node(self, cluster: SimulatedCluster, node: str) -> None:
        if len(cluster.nodes.names()) > 1:
            self._history.append(f"{node} becomes unreachable")
            await self._retry(lambda: cluster.nodes.vanish(node))

    async def _act(self, cluster: SimulatedCluster) -> None:
        """Perform one random action."""
        roll = self._random.random()
        if roll < 0.4 or not self._workloads:
            self._number += 1
            body = new_workload(self._random, self._number, self._nodes)
            self._history.append(f"{body['kind']} {body['metadata']['name']} is created")
            self._workloads[body["metadata"]["name"]] = body
            await self._retry(lambda: self._create(cluster.client, body))
        elif roll < 0.65:
            name, kind = self._choose()
            change = new_change(self._random, self._workloads[name])
            self._history.append(f"{kind} {name} is changed: {change}")
            await self._retry(lambda: cluster.client.patch(COLLECTIONS[kind], name, change, "default"))
        elif roll < 0.75:
            name, kind = self._choose()
            del self._workloads[name]
            self._history.append(f"{kind} {name} is deleted")
            await self._retry(lambda: self._delete(cluster.client, name, kind))
        elif roll < 0.8:
            self._history.append("another control plane takes over, while the previous one keeps running")
            cluster.depose_leader()
        elif roll < 0.9:
            self._history.append("a control plane crashes")
            cluster.kill(self._random.randint(0, 12))
        else:
            await self._remove_node(cluster, self._random.choice(cluster.nodes.names()))

    def _choose(self) -> tuple[str, str]:
        name = self._random.choice(sorted(self._workloads))
        return name, str(self._workloads[name]["kind"])

    async def _retry(self, act: Callable[[], Awaitable[object]]) -> None:
        """Retry a request after server errors, as a user would."""
        while True:
            try:
                await act()
            except ApiError as error:
                if error.code < 500:
                    raise
            else:
                return

    async def _create(self, client: Client, body: dict[str, object]) -> None:
        resource = COLLECTIONS[str(body["kind"])]
        name = str(body["metadata"]["name"])  # type: ignore[index]
        # An earlier attempt may have been committed although its response was an error.
        found = await client.list(resource, "default", field_selector=f"metadata.name={name}")
        if not found["items"]:
            await client.create(resource, body, "default")

    async def _delete(self, client: Client, name: str, kind: str) -> None:
        found = await client.list(COLLECTIONS[kind], "default", field_selector=f"metadata.name={name}")
        if found["items"]:
            await client.delete(COLLECTIONS[kind], name, "default", propagation_policy="Background")

    async def _settle(self, cluster: SimulatedCluster) -> None:
        """Wait until the cluster matches the specs. Raises SimulationError with the differences."""
        end = cluster.clock.monotonic() + self._options.settle_seconds
        while problems := await self._unfinished(cluster.client):
            if cluster.clock.monotonic() > end:
                self._check([f"not settled in {self._options.settle_seconds:g} s", *problems])
            await cluster.clock.advance(STEP_SECONDS)

    async def _unfinished(self, client: Client) -> list[str]:
        workloads = [
            {"kind": kind, **item}
            for kind, resource in COLLECTIONS.items()
            for item in (await client.list(resource, "default"))["items"]
        ]
        left = {workload["metadata"]["name"] for workload in workloads} ^ set(self._workloads)
        replica_sets, pods = [(await client.list(resource, "default"))["items"] for resource in (REPLICASETS, PODS)]
        lost = [node["metadata"]["name"] for node in (await client.list(NODES))["items"] if node["spec"].get("taints")]
        return [
            *(f"{name} is left over or missing" for name in sorted(left)),
            *(f"{name} is still considered unreachable" for name in lost),
            *unfinished(workloads, replica_sets, pods),
        ]

    async def _check_idle(self, cluster: SimulatedCluster) -> None:
        """Advance the clock, and check that an idle cluster writes only heartbeats."""
        await cluster.clock.advance(STEP_SECONDS)
        since = await cluster.store.barrier()
        await cluster.clock.advance(self._options.quiet_seconds)
        written = [
            change.key for change in cluster.store.changes_since(since) if not change.key.startswith(QUIET_KINDS)
        ]
        self._check([f"written while the cluster was idle: {key}" for key in written])
        self._check(await self._unfinished(cluster.client))

    def _check(self, problems: Sequence[str]) -> None:
        if problems:
            scenario = "\n  ".join([*problems, "what happened:", *self._history])
            raise SimulationError(
                f"seed {self._seed} (to reproduce: WINDLASS_SEED={self._seed} WINDLASS_SEEDS=1):\n  {scenario}"
            )

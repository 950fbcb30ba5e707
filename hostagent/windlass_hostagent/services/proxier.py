"""Keeps the node's proxy in sync with Services, EndpointSlices and host ports: a full sync first, then changes.

Changes that arrive close together are applied in one step. A failed step, or a `check` that finds external changes, is
followed by a full `sync` with back-off. An address that cannot be served causes one Event on its Service or pod.

Unlike kube-proxy, a node stops using the endpoints of an unreachable node before the EndpointSlices change.
"""

import asyncio
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from windlass import Clock, NetworkDriverError, Obj, ObjView
from windlass.aio import first, wait_event
from windlass.apimachinery.meta import annotations_of, labels_of, namespaced_name
from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.proxy import (
    BALANCER_RECORDS,
    POD_PREFIX,
    RESET_CONNECTIONS,
    NodeProxyConfig,
    PodPorts,
    ProxyDriver,
    ProxyProblem,
    Served,
    ServiceKey,
    ServiceState,
    balancer_records,
)
from windlass_hostagent.damage import follow_damage
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.pods.context import object_reference
from windlass_hostagent.services.host_ports import has_host_ports, pod_key, serves_host_ports
from windlass_hostlib.holds import Holds
from windlass_kinds.core.v1.services.node_dns import local_slices

if TYPE_CHECKING:
    from windlass.client import EventRecorder, Informer
    from windlass_hostlib.reachability.monitor import ReachabilityMonitor

SERVICE_LABEL = "kubernetes.io/service-name"
PROXY_NAME_LABEL = "service.kubernetes.io/service-proxy-name"
HEADLESS_LABEL = "service.kubernetes.io/headless"
"""Marks an EndpointSlice that is only for DNS."""
ZONE_LABEL = "topology.kubernetes.io/zone"
COALESCE_SECONDS = 0.05
"""The least time between two steps."""
FIRST_CHANGE_SECONDS = 0.01
"""How long a change after a quiet period waits for those that come with it."""
CHECK_SECONDS = 15.0
FAILING = "ServicesNotApplied"
RETRY_SECONDS = (0.1, 1.0, 2.0, 5.0, 10.0)
log = get_logger(__name__)


def service_of(endpoint_slice: Mapping[str, Any]) -> list[str]:
    """Return the index key of an EndpointSlice's Service."""
    meta = endpoint_slice["metadata"]
    name = labels_of(endpoint_slice).get(SERVICE_LABEL)
    return [f"{meta['namespace']}/{name}"] if name else []


class ServiceProxier:
    """Applies changes to the proxy driver. The caller runs the informers: Services, EndpointSlices, the node's pods.

    `configure` returns the node's configuration after its network is set up. `dns_addresses` are the endpoints of
    `kube-dns`. The driver does not see the endpoints on nodes that `reachability` finds unreachable.
    """

    def __init__(  # noqa: PLR0913 - the optional ones by keyword
        self,
        driver: ProxyDriver,
        informers: tuple[Informer, Informer, Informer],
        configure: Callable[[], NodeProxyConfig],
        *,
        recorder: EventRecorder,
        clock: Clock,
        degraded: Degradations | None = None,
        dns_addresses: Sequence[str] = (),
        reachability: ReachabilityMonitor | None = None,
    ) -> None:
        self._reachability = reachability
        self._dns_addresses = dns_addresses
        self._degraded = degraded or Degradations()
        self._driver = driver
        self._services, self._slices, self._pods = informers
        self._configure = configure
        self._recorder = recorder
        self._clock = clock
        self._zone = ""
        self._dirty: set[ServiceKey] = set()
        self._holds = Holds[ServiceKey](clock)
        self.set_up = asyncio.Event()
        """Set once the driver has been set up."""
        self._wake = asyncio.Event()
        self._check_at = 0.0
        self._reported: dict[ServiceKey, set[ProxyProblem]] = {}
        self._failures = 0
        self._counts = {"syncs": 0, "changes": 0, "failures": 0}
        self._slices.add_index("service", service_of)
        self._services.on_event(self._on_service)
        self._slices.on_event(self._on_slice)
        self._pods.on_event(self._on_pod)
        if reachability is not None:
            reachability.on_change(self._mark_services_of)

    @property
    def is_healthy(self) -> bool:
        """Whether a full sync has succeeded, and no step has failed since."""
        return bool(self._counts["syncs"]) and not self._failures

    def statistics(self) -> dict[str, int]:
        """Return the number of syncs, changes, failures and pending keys."""
        return {**self._counts, "waiting": len(self._dirty)}

    def note_node(self, node: ObjView) -> None:
        """Record this node's zone, to which the endpoints' hints refer."""
        zone = labels_of(node).get(ZONE_LABEL, "")
        if zone != self._zone:
            self._zone = zone
            self._mark_services_of(self._slices.list())

    def _on_service(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        self._mark(namespaced_name(new or old or {}))

    def _on_slice(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        self._mark_services_of(obj for obj in (old, new) if obj is not None)

    def _mark_services_of(self, slices: Iterable[ObjView]) -> None:
        for endpoint_slice in slices:
            for key in service_of(endpoint_slice):
                namespace, _, name = key.partition("/")
                self._mark((namespace, name))

    def _on_pod(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        pod = new or old
        if pod is not None and has_host_ports(pod) and (new is None or old is None or _pod_changed(old, new)):
            self._mark(pod_key(pod))

    def _mark(self, key: ServiceKey) -> None:
        self._dirty.add(key)
        self._wake.set()

    async def run(self) -> None:
        """Sync until cancelled. The applied rules stay in effect afterwards."""
        # Host ports need neither Services nor EndpointSlices.
        await self._services.wait_settled()
        await self._slices.wait_settled()
        await self._pods.wait_synced()
        await first(self._maintain(), follow_damage(self._driver, self._clock, self._on_damage))

    def _on_damage(self) -> None:
        self._check_at = self._clock.monotonic()
        self._wake.set()

    async def _maintain(self) -> None:
        while True:
            self._check_at = self._clock.monotonic() + CHECK_SECONDS
            try:
                await self._driver.setup(self._configure())
                self.set_up.set()
                await self._sync()
                await self._follow()
            except NetworkDriverError as error:
                await self._back_off(error)

    async def _back_off(self, error: NetworkDriverError) -> None:
        delay = RETRY_SECONDS[min(self._failures, len(RETRY_SECONDS) - 1)]
        self._failures += 1
        self._counts["failures"] += 1
        log.warning("services_not_applied", error=str(error), retry_seconds=delay)
        if self._failures > 1:  # the first failure is usually repaired by the next sync
            message = f"Services do not work on this node, or have stale endpoints, until this is fixed: {error}."
            self._degraded.report(Degradation(DegradedCondition.NETWORK, FAILING, message))
        await self._clock.sleep(delay)

    async def _sync(self) -> None:
        self._dirty.clear()
        services = map(namespaced_name, self._services.list())
        pods = [pod_key(pod) for pod in self._pods.list()]
        candidates = {key: self._state(key) for key in (*services, *pods)}
        states = {key: state for key, state in candidates.items() if state is not None}
        problems = await self._driver.sync(states)
        self._counts["syncs"] += 1
        self._failures = 0
        self._degraded.clear(FAILING)
        self._report_problems(states.keys() | self._reported.keys(), problems)

    async def _follow(self) -> None:
        """Apply changes as they arrive, and check the driver periodically and when it suspects damage."""
        next_step_at = 0.0
        while True:
            left = min(self._check_at, self._holds.next_end()) - self._clock.monotonic()
            if not self._dirty and left > 0:
                self._wake.clear()
                await wait_event(self._wake, self._clock, left)
            self._dirty |= self._holds.expire()
            if self._dirty:
                await self._clock.sleep(max(next_step_at - self._clock.monotonic(), FIRST_CHANGE_SECONDS))
                await self._apply()
                next_step_at = self._clock.monotonic() + COALESCE_SECONDS
            if self._clock.monotonic() >= self._check_at:
                self._check_at = self._clock.monotonic() + CHECK_SECONDS
                await self._driver.check()

    async def _apply(self) -> None:
        keys = self._dirty
        self._dirty = set()
        changes = {key: self._state(key) for key in keys}
        problems = await self._driver.apply(changes)
        self._counts["changes"] += len(changes)
        self._report_problems(changes.keys(), problems)

    def _state(self, key: ServiceKey) -> Served | None:
        """Return the desired state for a key, or None if nothing is served for it."""
        found = self._find(key)
        if found is None:
            self._holds.forget(key)
            return None
        if key[1].startswith(POD_PREFIX):
            return PodPorts(found) if serves_host_ports(found) else None
        slices: Sequence[ObjView] = self._slices.by_index("service", "/".join(key))
        slices = [endpoint_slice for endpoint_slice in slices if HEADLESS_LABEL not in labels_of(endpoint_slice)]
        if self._reachability is not None:
            resets = annotations_of(found).get(RESET_CONNECTIONS) == "true"
            slices = self._reachability.usable(slices, keeps_last=not resets)
        if not slices and self._dns_addresses:
            slices = local_slices(found, self._dns_addresses, self._configure().node_name)
        is_held = self._holds.seconds_left(key, found, slices) > 0
        return ServiceState(_with_records(found), slices, self._zone, is_held) if _is_ours(found) else None

    def _find(self, key: ServiceKey) -> Obj | None:
        namespace, name = key
        if name.startswith(POD_PREFIX):
            return self._pods.get(namespace, name.removeprefix(POD_PREFIX))
        return self._services.get(namespace, name)

    def _report_problems(self, keys: Iterable[ServiceKey], problems: Sequence[ProxyProblem] | None) -> None:
        """Record an Event for each new problem of these keys."""
        found: dict[ServiceKey, set[ProxyProblem]] = {}
        for problem in problems or ():
            found.setdefault(problem.service, set()).add(problem)
        for key in keys:
            known = self._reported.pop(key, set())
            if key not in found:
                continue
            self._reported[key] = found[key]
            if about := self._find(key):
                reference = object_reference("Pod" if key[1].startswith(POD_PREFIX) else "Service", about)
                for problem in found[key] - known:
                    self._recorder.event(reference, "Warning", problem.reason, problem.message)


def _with_records(service: Obj) -> Obj:
    """Return a Service with the load balancer's records as annotations, which is where drivers read them."""
    records = balancer_records(service)
    if not records:
        return service
    annotations = annotations_of(service)
    others = {name: value for name, value in annotations.items() if name not in BALANCER_RECORDS}
    return {**service, "metadata": {**service["metadata"], "annotations": others | records}}


def _is_ours(service: Mapping[str, Any]) -> bool:
    """Whether no other proxy claims the Service by label."""
    return PROXY_NAME_LABEL not in labels_of(service)


def _pod_changed(old: Obj, new: Obj) -> bool:
    """Return whether the target of a pod's host ports may have changed."""
    before = old.get("status") or {}
    now = new.get("status") or {}
    return old["metadata"]["uid"] != new["metadata"]["uid"] or any(
        before.get(field) != now.get(field) for field in ("podIPs", "phase")
    )

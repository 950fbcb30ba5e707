"""Builds the Node's conditions, and reports its status when it changes."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field

from windlass import ApiError, Clock, Obj, ObjView, RuntimeDriverError
from windlass.aio import wait_event
from windlass.apis.resources import NODES
from windlass.clock import housekeeping, rfc3339
from windlass.logs import get_logger
from windlass.objects import is_extended
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.runtime import Image
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.features import declared_features
from windlass_hostagent.pods.status.conditions import condition, merge
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_kinds.objects.kept_files import KEPT_FILES_FEATURE

CHECK_SECONDS = 10.0
"""This, `REPORT_SECONDS` and `MAX_IMAGES` are the kubelet's defaults."""
REPORT_SECONDS = 300.0
MAX_IMAGES = 50
IMAGES_SECONDS = 15.0
"""A runtime that does not list its images must not hold back the conditions."""
START_REPORT_SECONDS = 5.0
"""Problems that delay the start for longer are reported."""
RECHECK_SECONDS = 20.0
"""How often the Node is read, to correct its conditions after the control plane has marked it as lost."""
log = get_logger(__name__)

_NO_PRESSURE = {
    "MemoryPressure": ("KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
    "DiskPressure": ("KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
    "PIDPressure": ("KubeletHasSufficientPID", "kubelet has sufficient PID available"),
}
_PRESSURE = {
    "MemoryPressure": ("KubeletHasInsufficientMemory", "kubelet has insufficient memory available"),
    "DiskPressure": ("KubeletHasDiskPressure", "kubelet has disk pressure"),
    "PIDPressure": ("KubeletHasInsufficientPID", "kubelet has insufficient PID available"),
}


@dataclass(frozen=True, slots=True)
class NodeHealth:
    """The result of a health check. `problems` keep the node from being Ready; `degraded` states do not."""

    pressure: Mapping[str, bool]
    problems: Sequence[str] = ()
    degraded: Sequence[Degradation] = ()
    forecasts: Mapping[str, str] = field(default_factory=dict)
    """The message of each early warning, by condition type. It is empty if all is well."""
    explanations: Mapping[str, str] = field(default_factory=dict)
    """What is known about the cause of each pressure, by condition type."""


def build_conditions(health: NodeHealth, existing: Sequence[Obj], now: str) -> list[Obj]:
    """Build the conditions. Transition times and the conditions of other writers are kept."""
    entries = []
    for kind, has_pressure in health.pressure.items():
        reason, message = (_PRESSURE if has_pressure else _NO_PRESSURE)[kind]
        if has_pressure and health.explanations.get(kind):
            message = f"{message}. {health.explanations[kind]}"
        entries.append((kind, has_pressure, reason, message))
    for degraded in DegradedCondition:
        if states := [state for state in health.degraded if state.condition == degraded]:
            reasons = ",".join(dict.fromkeys(state.reason for state in states))
            entries.append((degraded.value, True, reasons, " ".join(state.message for state in states)))
    entries += [(kind, True, kind, message) for kind, message in health.forecasts.items() if message]
    if health.problems:
        entries.append(("Ready", False, "KubeletNotReady", ", ".join(health.problems)))
    else:
        entries.append(("Ready", True, "KubeletReady", "kubelet is posting ready status"))
    built = [{**condition(*entry), "lastHeartbeatTime": now} for entry in entries]
    resolved = {*DegradedCondition, *health.forecasts} - {entry["type"] for entry in built}
    return merge(built, [entry for entry in existing if entry["type"] not in resolved], now)


def without_heartbeat(conditions: Sequence[Obj]) -> list[Obj]:
    """Return conditions without the one field that always changes."""
    return [{k: v for k, v in c.items() if k != "lastHeartbeatTime"} for c in conditions]


def resource_status(context: AgentContext) -> Obj:
    """Build the resources, which change with the node's devices, and the features, which change with its runtime."""
    resources = {"capacity": context.capacity.resources(), "allocatable": dict(context.allocatable)}
    declared = declared_features(context.runtime, is_simulated=context.runtime_name == SIMULATED)
    if context.features.of().kept_layers:
        declared = sorted([*declared, KEPT_FILES_FEATURE])
    return resources | context.features.node_status() | {"declaredFeatures": declared}


def advertised_changes(node: Obj, own_capacity: Mapping[str, str]) -> dict[str, str | None]:
    """Return the patch that makes `allocatable` follow the extended resources that others put in `capacity`. Pure."""
    status = node.get("status") or {}
    capacity = status.get("capacity") or {}
    allocatable = status.get("allocatable") or {}
    advertised = (name for name in capacity | allocatable if is_extended(name) and name not in own_capacity)
    return {name: capacity.get(name) for name in advertised if capacity.get(name) != allocatable.get(name)}


def static_status(context: AgentContext, port: int, node_info: ObjView) -> Obj:
    """Build the status to register. Only its resources and features change while the agent runs."""
    addresses = [{"type": "InternalIP", "address": ip} for ip in context.host_ips]
    return {
        **resource_status(context),
        "addresses": [*addresses, {"type": "Hostname", "address": context.node_name}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": port}},
        "nodeInfo": dict(node_info),
    }


def shown_images(images: Sequence[Image]) -> list[Obj]:
    """Return the largest named images for the Node's status, where the scheduler reads them."""
    named = sorted((image for image in images if image.repo_tags), key=lambda i: (-i.size_bytes, i.id))
    return [{"names": list(image.repo_tags), "sizeBytes": image.size_bytes} for image in named[:MAX_IMAGES]]


class NodeStatusReporter:
    """Checks the node every 10 s, and writes its status if that differs. Images are compared every 5 min.

    The Lease is the heartbeat, so an unchanged Node is not written.
    """

    def __init__(self, context: AgentContext, static: Obj, measure: Callable[[], Awaitable[NodeHealth]]) -> None:
        self._context = context
        self._static = static
        self._measure = measure
        self._written: Obj = {}
        self._reported: Obj = {}
        """The last status that was sent, and as the API server returned it, with quantities in canonical form."""
        self._reported_at = float("-inf")
        self._checked_at = float("-inf")
        self._poked = asyncio.Event()

    def poke(self) -> None:
        """Check the node now, because a problem has ended."""
        self._poked.set()

    async def run(self, started: asyncio.Event) -> None:
        """Report until cancelled. Until all parts of the agent have started, only problems are reported.

        So the Node stays Ready while its agent restarts.
        """
        clock = self._context.clock
        await wait_event(started, clock, START_REPORT_SECONDS)
        while True:
            has_started = started.is_set()
            self._poked.clear()
            try:
                await self.report(only_problems=not has_started)
            except (ApiError, OSError) as error:
                log.warning("node_status_not_reported", error=str(error))
            await wait_event(self._poked if has_started else started, housekeeping(clock), CHECK_SECONDS)

    async def report(self, *, only_problems: bool = False) -> None:
        """Check the node once, and write its status if needed. Raises ApiError."""
        clock: Clock = self._context.clock
        health = await self._measure()
        if only_problems and not health.problems:
            return
        existing = self._reported.get("conditions") or ()
        conditions = build_conditions(health, existing, rfc3339(clock.now()))
        resources = resource_status(self._context)
        same_resources = all(self._written.get(key) == value for key, value in resources.items())
        unchanged = same_resources and without_heartbeat(conditions) == without_heartbeat(existing)
        advertised = advertised_changes(self._context.node or {}, resources["capacity"])
        due = clock.monotonic() - self._reported_at >= REPORT_SECONDS
        if unchanged and not (due or advertised) and clock.monotonic() - self._checked_at < RECHECK_SECONDS:
            return
        node = await self._context.client.get(NODES, self._context.node_name)
        self._context.note_node(node)
        self._checked_at = clock.monotonic()
        shown = node.get("status") or {}
        known = shown.get("conditions") or ()
        conditions = build_conditions(health, known, rfc3339(clock.now()))
        advertised = advertised_changes(node, resources["capacity"])
        is_current = unchanged and not advertised and without_heartbeat(conditions) == without_heartbeat(known)
        if is_current and not due:
            return
        wanted = {**self._static, **resources, "images": await self._images()}
        if is_current and wanted == self._written and all(shown.get(key) == self._reported.get(key) for key in wanted):
            self._reported_at = clock.monotonic()
            return
        body = {"status": {**wanted, "allocatable": resources["allocatable"] | advertised, "conditions": conditions}}
        written = await self._context.client.patch(NODES, self._context.node_name, body, subresource="status")
        self._context.note_node(written)
        self._written = wanted
        self._reported = dict(written.get("status") or {})
        self._reported_at = clock.monotonic()

    async def _images(self) -> list[Obj]:
        try:
            async with asyncio.timeout(IMAGES_SECONDS):
                return shown_images(await self._context.runtime.list_images())
        except (RuntimeDriverError, TimeoutError) as error:
            log.warning("images_not_listed", error=str(error) or "no response")
            return list(self._reported.get("images") or ())

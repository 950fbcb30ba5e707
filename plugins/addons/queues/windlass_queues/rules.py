"""Which Queue work belongs to, and what it counts against the Queue's limit and its namespace's ResourceQuotas."""

from collections.abc import Callable, Iterator, Sequence
from datetime import UTC, datetime

from windlass import ObjView
from windlass.apis.resources import (
    DEVICECLASSES,
    NAMESPACES,
    PODS,
    RESOURCECLAIMS,
    RESOURCECLAIMTEMPLATES,
    RESOURCEQUOTAS,
)
from windlass.client import InformerFactory
from windlass.objects import is_extended, is_terminal
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass_kinds.objects.pods import classes_by_resource
from windlass_kinds.objects.quota import concerned, counts, usage_of
from windlass_queues.amounts import Amounts, demand_of, parse_amounts
from windlass_queues.gangs import Key, Wait
from windlass_queues.members import IMPLICIT_QUEUE, has_guarantees, is_member
from windlass_queues.names import Reason, default_queue, is_granted, queue_name

POD_SORT = (PODS.group, PODS.plural)
CLAIM_SORT = (RESOURCECLAIMS.group, RESOURCECLAIMS.plural)
DEVICES_SUFFIX = ".deviceclass.resource.k8s.io/devices"
_NO_TIME = datetime.fromtimestamp(0, UTC)
"""For `usage_of`, so that a terminating pod counts until it is gone."""


class Rules:
    """Reads the informers. The caller keeps `queues` up to date, by name."""

    def __init__(self, informers: InformerFactory) -> None:
        self.queues: dict[str, ObjView] = {}
        self.quotas = informers.informer(RESOURCEQUOTAS)
        self.claims = informers.informer(RESOURCECLAIMS)
        self.templates = informers.informer(RESOURCECLAIMTEMPLATES)
        self._pods = informers.informer(PODS)
        self.namespaces = informers.informer(NAMESPACES)
        self.classes = informers.informer(DEVICECLASSES)
        self.read_classes()

    def read_classes(self) -> None:
        """Note which extended resources DeviceClasses provide. Call it whenever one changes."""
        self._class_by_resource = classes_by_resource(self.classes.list())

    def is_supplied(self, pod: PodInfo) -> bool:
        """Return whether the scheduler may create a ResourceClaim for a pod's requests."""
        return not self._class_by_resource.keys().isdisjoint(pod.requirements.requests)

    def _count_under_all_names(self, amounts: Amounts) -> None:
        """Count a class's devices under its name and under its extended resource, so that neither evades a limit."""
        for resource, class_name in self._class_by_resource.items():
            if amounts[resource]:
                amounts[class_name + DEVICES_SUFFIX] += amounts.pop(resource)
        for resource, class_name in self._class_by_resource.items():
            if is_extended(resource) and amounts[class_name + DEVICES_SUFFIX]:
                amounts[resource] = amounts[class_name + DEVICES_SUFFIX]

    def must_give_way(self, namespace: str) -> bool:
        """Return whether a namespace is a member's, and there are guarantees to protect from it."""
        return is_member(self.namespaces.get("", namespace)) and has_guarantees(self.queues.values())

    def spec_of(self, name: str) -> ObjView:
        """Return a Queue's spec, which is empty for work outside all Queues."""
        spec: ObjView = self.queues[name]["spec"] if name in self.queues else {}
        return spec

    def queue_of(self, obj: ObjView) -> str | None:
        """Return the name of the Queue in which a Job or a pod waits, or None if it is not queued."""
        label = queue_name(obj)
        if label is not None:
            return label
        namespace = obj["metadata"]["namespace"]
        default = default_queue(self.queues.values(), namespace)
        return IMPLICIT_QUEUE if default is None and self.must_give_way(namespace) else default

    def denial(self, name: str, namespace: str) -> Wait | None:
        """Return why a namespace may not use a Queue."""
        if name == IMPLICIT_QUEUE:
            return None
        if name not in self.queues:
            return Wait(Reason.NO_QUEUE, f'Queue "{name}" does not exist')
        if not is_granted(self.queues[name], namespace):
            return Wait(Reason.NOT_GRANTED, f'Queue "{name}" is not granted to namespace {namespace}')
        return None

    def measure(
        self, pods: Sequence[tuple[PodInfo, int]], queue: str, template: ObjView | None, *, charges_quota: bool
    ) -> tuple[Amounts, dict[Key, int]]:
        """Return the amounts and the charges of so many of each pod. `template` is the spec of a Job's pods."""
        amounts = self._devices(pods, queue, template)
        has_claims = bool(amounts) or any(self.is_supplied(pod) for pod, _ in pods)
        for pod, count in pods:
            for resource, amount in demand_of(pod).items():
                amounts[resource] += count * amount
        self._count_under_all_names(amounts)
        limited = self.spec_of(queue).get("limit") or ()
        charges = {(f'Queue "{queue}"', resource): amounts[resource] for resource in limited if amounts[resource]}
        if has_claims and queue and self.must_give_way(pods[0][0].namespace):
            charges |= {key: amounts[key[1]] for key in self._claim_limits(queue) if amounts[key[1]]}
        if not charges_quota:
            return amounts, charges
        for quota in self.quotas.list(pods[0][0].namespace):
            for pod, count in pods:
                for key, amount in _quota_usage(quota, pod.obj):
                    charges[key] = charges.get(key, 0) + count * amount
        return amounts, charges

    def _claim_limits(self, queue: str) -> dict[Key, int]:
        """Limit members to a Queue's guarantee of the claimed devices that others are guaranteed.

        None can be taken back.
        """
        own = self.spec_of(queue).get("guaranteed") or {}
        other_specs = (self.spec_of(other) for other in self.queues if other != queue)
        of_others = (name for spec in other_specs for name in spec.get("guaranteed") or ())
        claimed = (name for name in of_others if name.endswith(DEVICES_SUFFIX) or name in self._class_by_resource)
        amounts = parse_amounts({name: own.get(name, "0") for name in claimed})
        owner = f'Queue "{queue}" (members cannot borrow claimed devices)'
        return {(owner, name): amount for name, amount in amounts.items()}

    def _is_counted_elsewhere(self, claim: ObjView, uids: set[str], queue: str) -> bool:
        """Return whether a claim's first consumer in a Queue is another pod than these."""
        for consumer in (claim.get("status") or {}).get("reservedFor") or ():
            if consumer["uid"] in uids:
                return False
            pod = self._pods.get(claim["metadata"]["namespace"], consumer["name"])
            if pod is not None and not is_terminal(pod) and self.queue_of(pod) == queue:
                return True
        return False

    def _devices(self, pods: Sequence[tuple[PodInfo, int]], queue: str, template: ObjView | None) -> Amounts:
        """Return the devices of the pods' ResourceClaims. One that several pods share counts once in each Queue."""
        devices = Amounts()
        seen = set[str]()
        uids = {pod.uid for pod, _ in pods}
        for pod, count in pods:
            statuses = (pod.obj.get("status") or {}).get("resourceClaimStatuses") or ()
            generated = {status["name"]: status.get("resourceClaimName") for status in statuses}
            for entry in pod.obj["spec"].get("resourceClaims") or (template or {}).get("resourceClaims") or ():
                name = entry.get("resourceClaimName") or generated.get(entry["name"])
                if not name:
                    pattern = self.templates.get(pod.namespace, entry.get("resourceClaimTemplateName") or "")
                    if pattern:
                        devices.update(_claimed(pattern["spec"], count))
                elif name not in seen:
                    seen.add(name)
                    claim = self.claims.get(pod.namespace, name)
                    if claim and not self._is_counted_elsewhere(claim, uids, queue):
                        devices.update(_claimed(claim, 1))
        return devices

    def limits(self, is_charged: Callable[[ObjView], bool], namespaces: set[str]) -> dict[Key, int]:
        """Return the Queues' limits, and what the pods that are not charged leave of these namespaces' quotas.

        The pods are counted here, because a quota's status lags behind them.
        """
        limits = {
            (f'Queue "{name}"', resource): amount
            for name, queue in self.queues.items()
            for resource, amount in parse_amounts(queue["spec"].get("limit")).items()
        }
        for name in (*self.queues, IMPLICIT_QUEUE):
            limits |= self._claim_limits(name)
        for quota in (quota for namespace in namespaces for quota in self.quotas.list(namespace)):
            limits |= {(_owner(quota), resource): amount for resource, amount in _hard(quota).items()}
            for pod in self._pods.list(quota["metadata"]["namespace"]):
                if is_terminal(pod) or is_charged(pod):
                    continue  # the plan subtracts the charged pods, which would otherwise count twice
                for key, amount in _quota_usage(quota, pod):
                    limits[key] -= amount
        return limits


def _claimed(claim: ObjView, count: int) -> dict[str, int]:
    usage = parse_amounts(usage_of(CLAIM_SORT, claim, _NO_TIME))
    return {name: count * amount for name, amount in usage.items() if name.endswith(DEVICES_SUFFIX)}


def _owner(quota: ObjView) -> str:
    return f'ResourceQuota "{quota["metadata"]["namespace"]}/{quota["metadata"]["name"]}"'


def _hard(quota: ObjView) -> dict[str, int]:
    hard = (quota.get("spec") or {}).get("hard") or {}
    return parse_amounts({name: hard[name] for name in sorted(concerned(hard, POD_SORT))})


def _quota_usage(quota: ObjView, pod: ObjView) -> Iterator[tuple[Key, int]]:
    if counts(quota.get("spec") or {}, POD_SORT, pod):
        usage = parse_amounts(usage_of(POD_SORT, pod, _NO_TIME))
        yield from (((_owner(quota), name), usage[name]) for name in _hard(quota) if usage.get(name))

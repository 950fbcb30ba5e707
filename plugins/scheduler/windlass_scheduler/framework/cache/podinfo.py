"""Extracts a pod's scheduling requirements, once per equivalence class."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any
from weakref import WeakValueDictionary

import orjson

from windlass.objects import get_controller_of
from windlass.plugin.interfaces.cluster_view import (
    DeviceShare,
    HostPort,
    Neighbour,
    PodInfo,
    PodRequirements,
    Toleration,
)
from windlass_kinds.core.v1.nodes.devices import device_number, device_share
from windlass_kinds.objects.pods import CPU, is_sidecar, pod_requests, required_for_scheduling, reserved_spec
from windlass_kinds.objects.volumes import claims_of

MEMORY = "memory"
DEFAULT_NONZERO = {CPU: 100, MEMORY: 200 * 1024 * 1024}
"""kube-scheduler's scoring defaults for containers without requests, so that such pods spread too."""

DEFAULT_SCHEDULER_NAME = "default-scheduler"


def scheduler_name_of(pod: Mapping[str, Any]) -> str:
    """Return the name of the pod's scheduler."""
    return (pod.get("spec") or {}).get("schedulerName") or DEFAULT_SCHEDULER_NAME


def _nonzero(requests: Mapping[str, int]) -> dict[str, int]:
    return {name: requests.get(name, default) for name, default in DEFAULT_NONZERO.items()}


def _long_running(spec: Mapping[str, Any]) -> Iterator[Mapping[str, Any]]:
    yield from spec.get("containers") or ()
    for container in spec.get("initContainers") or ():
        if is_sidecar(container):
            yield container


def host_ports(spec: Mapping[str, Any]) -> tuple[HostPort, ...]:
    """List the node's ports that the pod claims."""
    claims: list[HostPort] = []
    for container in _long_running(spec):
        for port in container.get("ports") or ():
            number = port.get("hostPort") or (port.get("containerPort", 0) if spec.get("hostNetwork") else 0)
            if number:
                claims.append(HostPort(port.get("hostIP") or "0.0.0.0", port.get("protocol") or "TCP", int(number)))  # noqa: S104 - compared with, never listened on
    return tuple(dict.fromkeys(claims))


def _toleration(raw: Mapping[str, Any]) -> Toleration:
    return Toleration(raw.get("key", ""), raw.get("operator", ""), raw.get("value", ""), raw.get("effect", ""))


def _scheduling_parts(container: Mapping[str, Any]) -> tuple[Any, ...]:
    resources = container.get("resources")
    return (
        resources and resources.get("requests"),
        container.get("ports"),
        container.get("restartPolicy"),
        container.get("image"),
    )


def _node_features(spec: Mapping[str, Any]) -> tuple[str, ...]:
    # Most events are about bound pods, which are not filtered again.
    return () if spec.get("nodeName") else tuple(sorted(required_for_scheduling(spec)))


def _key(value: Any) -> str:
    """Return a value as text. The bytes from `dumps` would keep their whole 4 kB buffer."""
    return orjson.dumps(value, option=orjson.OPT_SORT_KEYS).decode()


class PodParser:
    """Converts API objects to `PodInfo`. Pods with equal requirements share one `PodRequirements`.

    `equivalence_keys` returns additional values that must be equal. `shares_devices` returns whether a pending pod's
    scheduler chooses a device for its share.
    """

    def __init__(
        self,
        equivalence_keys: Callable[[Mapping[str, Any]], Sequence[str]] = lambda _pod: (),
        shares_devices: Callable[[Mapping[str, Any]], bool] = lambda _pod: False,
    ) -> None:
        self._equivalence_keys = equivalence_keys
        self._shares_devices = shares_devices
        self._classes: WeakValueDictionary[str, PodRequirements] = WeakValueDictionary()
        self._unlabelled: WeakValueDictionary[str, PodRequirements] = WeakValueDictionary()
        """Classes by everything but their labels. Binding adds labels to a pod, whose spec is then not read again."""
        self._neighbours: WeakValueDictionary[str, Neighbour] = WeakValueDictionary()

    def parse(self, obj: Mapping[str, Any]) -> PodInfo:
        """Parse one pod. Raises ValueError for an invalid quantity."""
        metadata = obj["metadata"]
        spec = reserved_spec(obj)
        namespace = metadata.get("namespace", "")
        name = metadata["name"]
        share, device = self._share(obj) if "annotations" in metadata else (None, None)
        return PodInfo(
            namespace=namespace,
            name=name,
            uid=metadata.get("uid") or f"{namespace}/{name}",
            priority=spec.get("priority") or 0,
            created=metadata.get("creationTimestamp") or "",
            requirements=self._requirements(obj, metadata, spec, share),
            obj=obj,
            device=device,
        )

    def _share(self, obj: Mapping[str, Any]) -> tuple[DeviceShare | None, int | None]:
        """Return a pod's share and, once it is bound, its device.

        A pod that was bound without one has a whole device.
        """
        share = device_share(obj)
        if share is None or pod_requests(obj["spec"]).get(share.resource) != 1:
            return None, None
        if not obj["spec"].get("nodeName"):
            return (share if self._shares_devices(obj) else None), None
        device = device_number(obj)
        return (None if device is None else share), device

    def _requirements(
        self, obj: Mapping[str, Any], metadata: Mapping[str, Any], spec: Mapping[str, Any], share: DeviceShare | None
    ) -> PodRequirements:
        owner_uid = str((get_controller_of(obj) or {}).get("uid", ""))
        get = spec.get
        terminating = bool(metadata.get("deletionTimestamp"))
        claims = tuple(name for name, _ in claims_of(obj)) if get("volumes") else ()
        unlabelled_key = _key(
            (
                metadata.get("namespace"),
                terminating,
                owner_uid,
                [_scheduling_parts(container) for container in get("containers") or ()],
                [_scheduling_parts(container) for container in get("initContainers") or ()],
                get("nodeSelector"),
                get("affinity"),
                get("tolerations"),
                get("topologySpreadConstraints"),
                get("resources"),
                get("overhead"),
                get("hostNetwork"),
                bool(claims),
                _node_features(spec),
                share and list(share),
                get("schedulerName"),
                self._equivalence_keys(obj),
            ),
        )
        key = unlabelled_key + _key(metadata.get("labels"))
        requirements = self._classes.get(key)
        if requirements is None:
            neighbour = self._neighbour(metadata, spec.get("affinity") or {}, terminating=terminating)
            relative = self._unlabelled.get(unlabelled_key)
            if relative is None:
                requirements = _read_requirements(neighbour, spec, owner_uid, share)
                self._unlabelled[unlabelled_key] = requirements
            else:
                requirements = replace(relative, neighbour=neighbour)
            self._classes[key] = requirements
        return self._with_claims(requirements, key, claims) if claims else requirements

    def _with_claims(self, shared: PodRequirements, key: str, claims: tuple[str, ...]) -> PodRequirements:
        """Return the class of pods with these claims. Pods that differ only in their claims are parsed once."""
        key += _key(claims)
        requirements = self._classes.get(key)
        if requirements is None:
            requirements = self._classes[key] = replace(shared, claims=claims, without_claims=shared)
        return requirements

    def _neighbour(self, metadata: Mapping[str, Any], affinity: Mapping[str, Any], *, terminating: bool) -> Neighbour:
        facts = (
            metadata.get("namespace") or "",
            metadata.get("labels") or {},
            affinity.get("podAffinity") or {},
            affinity.get("podAntiAffinity") or {},
            terminating,
        )
        key = _key(facts)
        neighbour = self._neighbours.get(key)
        if neighbour is None:
            neighbour = self._neighbours[key] = Neighbour(*facts)
        return neighbour


def _read_requirements(
    neighbour: Neighbour, spec: Mapping[str, Any], owner_uid: str, share: DeviceShare | None
) -> PodRequirements:
    requests = pod_requests(spec)
    if share is not None:
        del requests[share.resource]
    return PodRequirements(
        neighbour=neighbour,
        owner_uid=owner_uid,
        requests=requests,
        nonzero_requests=pod_requests(spec, _nonzero),
        node_selector=spec.get("nodeSelector") or {},
        node_affinity=(spec.get("affinity") or {}).get("nodeAffinity") or {},
        topology_spread_constraints=spec.get("topologySpreadConstraints") or (),
        tolerations=tuple(_toleration(raw) for raw in spec.get("tolerations") or ()),
        host_ports=host_ports(spec),
        images=tuple(
            str(container.get("image") or "")
            for container in (*(spec.get("initContainers") or ()), *(spec.get("containers") or ()))
        ),
        scheduler_name=spec.get("schedulerName") or DEFAULT_SCHEDULER_NAME,
        device_share=share,
        node_features=_node_features(spec),
    )

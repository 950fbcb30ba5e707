"""The resolver's view of the cluster: informers for Services, EndpointSlices and Namespaces, indexed for DNS lookups.

While the API server is unreachable, the resolver responds from the last cached state.
"""

from collections.abc import Callable, Collection, Container, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

from windlass import ObjView
from windlass.apimachinery.meta import annotations_of, labels_of, namespaced_name

if TYPE_CHECKING:  # the standby starts faster without the API client
    from windlass.client import Informer

type ServiceKey = tuple[str, str]
"""Namespace and name. With an empty name, it stands for the namespace itself."""
type AttachedPods = Mapping[str, tuple[str, Collection[str]]]
"""The namespace and the label keys of the pod that last had each address on this node."""
type Neighbours = Mapping[str, frozenset[tuple[str, str]]]
"""The names and addresses of the Docker containers that the pod with each address reaches."""
SERVICE_NAME = "kubernetes.io/service-name"
ADDRESS_FROM = "windlass.dev/address-from"
"""Names the Service whose cluster IPs are returned for a headless one."""
UNREADY_FALLBACK = "windlass.dev/unready-fallback"
PEER_NAMES = "windlass.dev/peer-names"
"""Lists `LABEL=NAME`: a pod with that label key resolves the name to this Service."""
BY_PEER_LABEL = "dns-peer-label"
BY_PEER_NAME = "dns-peer-name"
BY_ADDRESS = "dns-address"
BY_SERVICE = "dns-service"


def cluster_ips(service: ObjView) -> list[str]:
    """Return a Service's cluster IPs. Headless and ExternalName Services have none."""
    spec = service.get("spec") or {}
    if spec.get("type") == "ExternalName":
        return []
    found = spec.get("clusterIPs") or [spec.get("clusterIP")]
    return [str(ip) for ip in found if ip and ip != "None"]


def peer_names(service: ObjView) -> set[str]:
    """Return a Service's `LABEL=NAME` entries."""
    return set(annotations_of(service).get(PEER_NAMES, "").split())


def peer_labels(service: ObjView) -> set[str]:
    """Return the label keys in a Service's `peer_names`."""
    return {entry.partition("=")[0] for entry in peer_names(service)}


def _owner(endpoint_slice: ObjView) -> list[ServiceKey]:
    """Return the Service of an EndpointSlice, if it has one."""
    meta = endpoint_slice["metadata"]
    name = labels_of(endpoint_slice).get(SERVICE_NAME)
    return [(meta["namespace"], name)] if name else []


def slice_addresses(endpoint_slice: ObjView) -> Iterable[str]:
    """Return the addresses of an EndpointSlice."""
    return {str(ip) for endpoint in endpoint_slice.get("endpoints") or () for ip in endpoint.get("addresses") or ()}


class InformerView:
    """The `PeerView` over informers."""

    def __init__(
        self, services: Informer, slices: Informer, namespaces: Informer, attached: AttachedPods | None = None
    ) -> None:
        self.attached: AttachedPods = {} if attached is None else attached
        self.neighbours: Neighbours = {}
        self.confined: Container[str] = ()
        self._changed: Callable[[Iterable[ServiceKey]], None] = lambda _keys: None
        self._services = services
        self._slices = slices
        self._namespaces = namespaces
        services.add_index(BY_ADDRESS, cluster_ips)
        services.add_index(BY_PEER_LABEL, peer_labels)
        services.add_index(BY_PEER_NAME, peer_names)
        slices.add_index(BY_ADDRESS, slice_addresses)
        slices.add_index(BY_SERVICE, lambda endpoint_slice: map("/".join, _owner(endpoint_slice)))
        services.on_event(lambda _, old, new: self._changed({namespaced_name(obj) for obj in (old, new) if obj}))
        slices.on_event(lambda _, old, new: self._changed({key for obj in (old, new) if obj for key in _owner(obj)}))
        namespaces.on_event(
            lambda _, old, new: self._changed({(obj["metadata"]["name"], "") for obj in (old, new) if obj})
        )

    def on_change(self, callback: Callable[[Iterable[ServiceKey]], None]) -> None:
        """Set the function that receives the changed Services."""
        self._changed = callback

    def ready(self) -> bool:
        """Return whether Services and EndpointSlices have synced, or are not served."""
        return self._services.has_settled and self._slices.has_settled

    async def wait_ready(self) -> None:
        """Wait until Services and EndpointSlices have synced, or are not served."""
        await self._services.wait_settled()
        await self._slices.wait_settled()

    def all_keys(self) -> list[ServiceKey]:
        """Return the keys of all Services and namespaces."""
        return [*self._services.keys, *((name, "") for _, name in self._namespaces.keys)]

    def has_namespace(self, namespace: str) -> bool:
        """Return whether a namespace may exist. Until the informer has synced, any may."""
        return not self._namespaces.has_synced or self._namespaces.get("", namespace) is not None

    def namespace_labels(self, namespace: str) -> Mapping[str, str]:
        """Return the labels of a Namespace."""
        return labels_of(self._namespaces.get("", namespace) or {})

    def listed_labels(self) -> Collection[str]:
        """Return the label keys in the `peer_names` of all Services."""
        return self._services.index_values(BY_PEER_LABEL)

    def services_named(self, entry: str) -> Sequence[ObjView]:
        """Return the Services that have an entry in their `peer_names`."""
        return self._services.by_index(BY_PEER_NAME, entry)

    def service(self, namespace: str, name: str) -> ObjView | None:
        """Return a Service."""
        return self._services.get(namespace, name)

    def slices(self, namespace: str, service: str) -> Sequence[ObjView]:
        """Return a Service's EndpointSlices."""
        return self._slices.by_index(BY_SERVICE, f"{namespace}/{service}")

    def services_at(self, address: str) -> Sequence[ObjView]:
        """Return the Services with that cluster IP."""
        return self._services.by_index(BY_ADDRESS, address)

    def slices_with(self, address: str) -> Sequence[ObjView]:
        """Return the EndpointSlices that contain that address."""
        return self._slices.by_index(BY_ADDRESS, address)

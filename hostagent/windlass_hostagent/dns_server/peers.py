"""Names that depend on who asks, as on the networks of a container engine. Pure: it reads the view.

A Service's annotation `PEER_NAMES` gives it names for the pods with certain labels. Such a pod resolves the name as if
it were in the pod's own namespace, and also without any domain, since resolvers such as nginx's have no search list.

Any tenant can label pods and annotate Services. A name therefore crosses namespaces only if both Namespaces have the
label too, which takes cluster rights.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple, Protocol, runtime_checkable

from windlass import ObjView
from windlass.apimachinery.meta import annotations_of, labels_of
from windlass.plugin.interfaces.dns import ServiceView
from windlass_hostagent.dns_server.view import PEER_NAMES, SERVICE_NAME, AttachedPods, Neighbours, peer_labels
from windlass_kinds.core.v1.services.host_names import service_name_for


@runtime_checkable
class PeerView(ServiceView, Protocol):
    """What the agent's own views know beyond a `ServiceView`."""

    attached: AttachedPods
    neighbours: Neighbours

    def listed_labels(self) -> Collection[str]:
        """Return the label keys in the `peer_names` of all Services."""
        ...

    def services_named(self, entry: str) -> Sequence[ObjView]:
        """Return the Services that have an entry in their `peer_names`."""
        ...

    def namespace_labels(self, namespace: str) -> Mapping[str, str]:
        """Return the labels of a Namespace."""
        ...


class Scope(NamedTuple):
    """A client's namespace, and those of its label keys that Services list.

    Clients with one scope get the same responses.
    """

    namespace: str
    labels: frozenset[str]
    neighbours: frozenset[tuple[str, str]] = frozenset()


class Peers:
    """Finds the Services that are visible to a client."""

    def __init__(self, view: PeerView) -> None:
        self._view = view

    def scope_of(self, address: str) -> Scope | None:
        """Return the scope of the pod with an address, or None if no Service is visible to it."""
        listed = self._view.listed_labels()
        if not listed:
            return None
        namespace, labels = self._view.attached.get(address) or self._from_endpoints(address)
        relevant = frozenset(label for label in labels if label in listed)
        neighbours = self._view.neighbours.get(address, frozenset())
        return Scope(namespace, relevant, neighbours) if relevant or neighbours else None

    def _from_endpoints(self, address: str) -> tuple[str, Collection[str]]:
        """Infer a pod's labels from the Services that lead to it.

        The standby and a new agent know nothing else of it.
        """
        slices = self._view.slices_with(address)
        namespaces = {found["metadata"]["namespace"] for found in slices}
        if len(namespaces) != 1:
            return "", ()
        (namespace,) = namespaces
        services = (self._view.service(namespace, labels_of(found).get(SERVICE_NAME, "")) for found in slices)
        return namespace, [label for service in services if service for label in peer_labels(service)]

    def named(self, host: str, scope: Scope) -> list[ObjView]:
        """Return the Services that a name stands for.

        One of the client's namespace wins, unless it is for other pods.
        """
        encoded = service_name_for(host)
        own = self._view.service(scope.namespace, encoded)
        if own and PEER_NAMES not in annotations_of(own):
            return [own]
        matches = [
            (label, service)
            for label in sorted(scope.labels)
            for name in {host, encoded}  # the target of an ExternalName is encoded already
            for service in self._view.services_named(f"{label}={name}")
        ]
        near = [service for _, service in matches if service["metadata"]["namespace"] == scope.namespace]
        far = [service for label, service in matches if self._is_shared(label, scope, service)]
        return near or far or ([own] if own else [])

    def _is_shared(self, label: str, scope: Scope, service: ObjView) -> bool:
        namespaces = scope.namespace, service["metadata"]["namespace"]
        return all(self._view.namespace_labels(namespace).get(label) == "true" for namespace in namespaces)

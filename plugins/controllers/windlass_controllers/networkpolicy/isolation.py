"""Keeps the policies that isolate users' namespaces open to everything but other namespaces' pods.

No selector names the nodes or the clients outside the cluster, so the policy lists their addresses. A node connects to
another node's pods from an address in its own pod range: the ingress and the API server do, and so does a published
port that it forwards.
"""

import ipaddress
from collections.abc import Iterable, Sequence
from contextlib import suppress

from windlass import AlreadyExistsError, Obj, ObjView
from windlass.apis.resources import CLUSTERROLEBINDINGS, NAMESPACES, NETWORKPOLICIES, NODES, ROLEBINDINGS
from windlass.client import own_key
from windlass.controllers.keyed import KeyedController, update_existing
from windlass.objects import annotations_of, is_being_deleted, labels_of, validate_ip_address
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.nodeipam.controller import DEFAULT_CLUSTER_CIDRS
from windlass_kinds.objects.access import (
    CREATED_FOR,
    HAS_USERS,
    ISOLATION_POLICY,
    account_namespaces,
    is_writers_binding,
    isolation_of,
    isolation_policy,
)

EVERYWHERE = {4: "0.0.0.0/0", 6: "::/0"}
CALICO = "projectcalico.org/"


def address_peers(cluster_cidrs: Sequence[str], nodes: Sequence[ObjView]) -> list[Obj]:
    """Return the peers for every address that is not a pod's. Pure."""
    ranges = [ipaddress.ip_network(cidr) for cidr in cluster_cidrs]
    ranges += [ipaddress.ip_network(cidr, strict=False) for node in nodes for cidr in _pod_cidrs(node)]
    blocks: list[Obj] = []
    for version, everywhere in EVERYWHERE.items():
        of_family = [network for network in ranges if network.version == version]
        if of_family:
            pods = ipaddress.collapse_addresses(of_family)  # type: ignore[type-var]
            blocks.append({"cidr": everywhere, "except": [str(network) for network in pods]})
    blocks += [{"cidr": cidr} for cidr in sorted({cidr for node in nodes for cidr in _own_addresses(node)})]
    return [{"ipBlock": block} for block in blocks]


def _pod_cidrs(node: ObjView) -> Sequence[str]:
    return (node.get("spec") or {}).get("podCIDRs") or ()


def _own_addresses(node: ObjView) -> list[str]:
    """Return the addresses that a node has in the pods' range. Calico allocates its own, and publishes them."""
    calico = {key: value for key, value in annotations_of(node).items() if key.startswith(CALICO)}
    if calico:
        tunnels = [value for key, value in calico.items() if key.endswith(("TunnelAddr", "InterfaceAddr"))]
        return [str(ipaddress.ip_network(address)) for address in tunnels if not validate_ip_address(address)]
    # The first address of its range is the tunnel's, and the second the bridge's.
    networks = [ipaddress.ip_network(cidr, strict=False) for cidr in _pod_cidrs(node)]
    return [f"{network.network_address}/{network.max_prefixlen - 1}" for network in networks]


def add_on_peers(bindings: Iterable[ObjView]) -> list[Obj]:
    """Return the peer for the namespaces with cluster-wide rights, such as an ingress controller's. Pure."""
    names = sorted(account_namespaces(bindings))
    if not names:
        return []
    expressions = [
        {"key": "kubernetes.io/metadata.name", "operator": "In", "values": names},
        {"key": HAS_USERS, "operator": "DoesNotExist"},
    ]
    return [{"namespaceSelector": {"matchExpressions": expressions}}]


def _covers_namespace(policy: ObjView) -> bool:
    """Return whether another policy restricts the incoming traffic of all pods, which leaves none to the isolation."""
    spec = policy["spec"]
    selects_all = not any((spec.get("podSelector") or {}).values())
    return selects_all and "Ingress" in (spec.get("policyTypes") or ()) and not isolation_of(policy)


def _namespace_of_policy(policy: ObjView) -> list[str]:
    return [policy["metadata"]["namespace"]] if isolation_of(policy) else []


def _namespace_of_binding(binding: ObjView) -> list[str]:
    return [binding["metadata"]["namespace"]] if CREATED_FOR in labels_of(binding) else []


class IsolationController(KeyedController):
    """A key is one namespace."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("namespace-isolation", context, workers=1)
        informers = context.informers
        self._cluster_cidrs = context.config.get("cluster_cidrs") or DEFAULT_CLUSTER_CIDRS
        self._policies = informers.informer(NETWORKPOLICIES)
        self._namespaces = informers.informer(NAMESPACES)
        self._nodes = informers.informer(NODES)
        self._cluster_bindings = informers.informer(CLUSTERROLEBINDINGS)
        self._policies.add_index("isolated", _namespace_of_policy)
        self._isolated = self._policies.index_values("isolated")
        self._lookups.append(self._nodes)
        self.loop.feed(self._policies, self._affected_by)
        self.loop.feed(self._namespaces, lambda obj: own_key(obj) if CREATED_FOR in labels_of(obj) else ())
        self.loop.feed(informers.informer(ROLEBINDINGS, metadata_only=True), _namespace_of_binding, optional=True)
        self.loop.feed(self._cluster_bindings, lambda _: list(self._isolated), optional=True)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        stop = self._nodes.on_event(self._on_node)
        try:
            await super().run()
        finally:
            stop()

    def _affected_by(self, policy: ObjView) -> list[str]:
        namespace = policy["metadata"]["namespace"]
        return [namespace] if isolation_of(policy) or namespace in self._isolated else []

    def _on_node(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        if self._isolated and (old and _own_addresses(old)) != (new and _own_addresses(new)):
            for name in self._isolated:
                self.loop.queue.add_after(name, 0.0)

    async def reconcile(self, key: str) -> float | None:
        """Update a namespace's policy. One that a user has deleted is not created again."""
        namespace = self._namespaces.get("", key)
        if namespace is None or is_being_deleted(namespace):
            return None
        policy = self._policies.get(key, ISOLATION_POLICY)
        if policy is not None and isolation_of(policy):
            await self._update(policy)
        if HAS_USERS not in labels_of(namespace):
            await self._adopt(key)
        return None

    async def _adopt(self, name: str) -> None:
        """Give the default to a user's namespace that was stored without the label."""
        # Not from the caches: `users add` sets the label before the binding, and removes it after the binding.
        labels = labels_of(await self._client.get(NAMESPACES, name))
        is_created = CREATED_FOR in labels
        if HAS_USERS in labels or not (is_created or await self._has_writer(name)):
            return
        with suppress(AlreadyExistsError):
            await self._client.create(NETWORKPOLICIES, self._wanted(name, "all" if is_created else "users"), name)
        await self._client.patch(NAMESPACES, name, {"metadata": {"labels": {HAS_USERS: "true"}}})

    async def _has_writer(self, name: str) -> bool:
        bindings = await self._client.list(ROLEBINDINGS, name, label_selector=CREATED_FOR)
        return any(map(is_writers_binding, bindings["items"]))

    def _wanted(self, namespace: str, isolated_from: str) -> Obj:
        if any(map(_covers_namespace, self._policies.list(namespace))):
            # A third-party network would add the isolation's rule to those of that policy.
            policy = isolation_policy(isolated_from)
            del policy["spec"]["ingress"]
            return policy
        peers = address_peers(self._cluster_cidrs, self._nodes.list())
        if isolated_from == "all":
            peers += add_on_peers(self._cluster_bindings.list())
        return isolation_policy(isolated_from, peers)

    async def _update(self, policy: Obj) -> None:
        wanted = self._wanted(policy["metadata"]["namespace"], isolation_of(policy))
        labels = {**labels_of(policy), **labels_of(wanted)}
        updated = {**policy, "metadata": {**policy["metadata"], "labels": labels}, "spec": wanted["spec"]}
        if updated != policy:
            await update_existing(self._client, NETWORKPOLICIES, updated)

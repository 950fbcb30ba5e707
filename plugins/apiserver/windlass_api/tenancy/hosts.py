"""A host belongs to the namespace of the oldest Ingress that names it."""

from collections.abc import Iterator
from typing import NamedTuple

from windlass.apimachinery.types import ObjView
from windlass.plugin.interfaces.authn import ObjectReader
from windlass.registry.commit import PendingWrite
from windlass_api.tenancy.writers import may_write_in
from windlass_kinds.rules.ingress_hosts import (
    ANY_HOST,
    SHARED_WITH,
    HostClaim,
    describe_host,
    host_claims,
    is_shared_with,
    shared_hosts,
    wildcard_of,
)

INGRESSES = "ingresses.networking.k8s.io"
MAX_WARNINGS = 10


class Holder(NamedTuple):
    """A stored Ingress."""

    namespace: str
    name: str
    created: str
    hosts: set[str]
    claims: set[HostClaim]


class HostIndex:
    """The claims of all Ingresses. It follows the cache, so that a write does not parse every Ingress."""

    def __init__(self) -> None:
        self._changes = -1
        self._holders: dict[tuple[str, str], Holder] = {}

    def holders(self, reader: ObjectReader) -> list[Holder]:
        """Return the Ingresses that the cache has now."""
        self._changes, changed = reader.changed(INGRESSES, self._changes)
        if changed is None:
            self._holders = {holder[:2]: holder for holder in map(_holder, reader.list(INGRESSES))}
        for key in changed or ():
            ingress = reader.get(INGRESSES, *key)
            if ingress is None:
                self._holders.pop(key, None)
            else:
                self._holders[key] = _holder(ingress)
        return list(self._holders.values())


def _holder(ingress: ObjView) -> Holder:
    metadata = ingress["metadata"]
    claims = host_claims(ingress)
    hosts = {claim.host for claim in claims}
    return Holder(metadata["namespace"], metadata["name"], metadata["creationTimestamp"], hosts, claims)


def added_claims(write: PendingWrite) -> set[HostClaim]:
    """Return what an Ingress claims after a write, and did not claim before."""
    return host_claims(write.new or {}) - (host_claims(write.old) if write.old else set())


def taken_hosts(write: PendingWrite, index: HostIndex) -> Iterator[str]:
    """Yield a reason for each host of another namespace that a write would take, or take more of."""
    holders = index.holders(write.backend.reader)
    own = [holder for holder in holders if holder.namespace == write.namespace]
    hosts = {claim.host for claim in added_claims(write).difference(*(holder.claims for holder in own))}
    new_hosts = hosts.difference(*(holder.hosts for holder in own))
    new_wildcards = set(map(wildcard_of, new_hosts - {ANY_HOST}))
    for host, owner in _owners(holders, write.namespace).items():
        # An exact name has precedence over a wildcard, so one that both already have is no conflict.
        is_overlapped = host in new_wildcards or (host and wildcard_of(host) in new_hosts) or ANY_HOST in new_hosts
        if owner == write.namespace or not (host in hosts or is_overlapped):
            continue
        if not may_write_in(write, owner) and not _is_shared(write, host, owner, holders):
            advice = "name a host in every rule" if ANY_HOST in hosts else "choose another host"
            yield (
                f"namespace {owner} already serves {describe_host(host)}; {advice}, or have "
                f"its Ingress annotated with {SHARED_WITH}={write.namespace}"
            )


def _owners(holders: list[Holder], writer: str) -> dict[str, str]:
    """Return each host's namespace. Times have whole seconds, so a tie is decided against the writer's."""
    owners: dict[str, str] = {}
    for holder in sorted(holders, key=lambda holder: (holder.created, holder.namespace == writer)):
        for host in holder.hosts:
            owners.setdefault(host, holder.namespace)
    return owners


def _is_shared(write: PendingWrite, host: str, owner: str, holders: list[Holder]) -> bool:
    names = [holder.name for holder in holders if holder.namespace == owner and host in holder.hosts]
    ingresses = (write.backend.reader.get(INGRESSES, owner, name) for name in names)
    return any(ingress and is_shared_with(ingress, write.namespace) for ingress in ingresses)


def sharing_warnings(write: PendingWrite, index: HostIndex) -> list[str]:
    """Return a warning for each Ingress of another namespace that has one of the written one's hosts."""
    hosts = {claim.host for claim in host_claims(write.new or {})}
    names = hosts | set(map(wildcard_of, hosts))
    others = [
        holder
        for holder in index.holders(write.backend.reader)
        if holder.namespace != write.namespace and not names.isdisjoint(holder.hosts)
    ]
    warnings = [
        f"it shares {describe_host(host)} with Ingress {other.namespace}/{other.name} of another namespace"
        for other in others
        for host in shared_hosts(hosts, other.hosts)
    ]
    return warnings[:MAX_WARNINGS]

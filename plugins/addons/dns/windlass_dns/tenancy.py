"""Which namespace gets each host. Pure.

Two hosts *overlap* if they are the same, or if one is a wildcard over the other. Overlapping hosts belong to one
namespace. A namespace keeps a host for as long as it claims it. If several claim a free one, none gets it: the age of
an object proves nothing, because a host can be added to an old one.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field

from windlass import ObjView
from windlass_dns.addresses import wildcards_over
from windlass_dns.claims import Claim
from windlass_dns.zones import domain_of, entries_of, why_denied, zone_for_host

MAX_ZONE_HOSTS = 2000
"""They must fit into the DNSZone's status."""
MAX_NAMESPACE_HOSTS = 500


@dataclass(frozen=True, slots=True)
class Allocation:
    """One zone's claims: the granted ones by host, and the reason for each rejected one."""

    granted: dict[str, list[Claim]] = field(default_factory=dict)
    rejected: dict[Claim, str] = field(default_factory=dict)


class _Overlaps:
    """Finds the claims that overlap a host, without comparing every pair."""

    def __init__(self, claims: Iterable[Claim]) -> None:
        self._at: defaultdict[str, set[str]] = defaultdict(set)
        self._below: defaultdict[str, set[str]] = defaultdict(set)
        for claim in claims:
            self._at[claim.host].add(claim.namespace)
            for wildcard in wildcards_over(claim.host):
                self._below[wildcard].add(claim.namespace)

    def rival_of(self, claim: Claim) -> str:
        """Describe what another namespace has that overlaps a claim; '' if there is nothing."""
        own = {claim.namespace}
        for host in (claim.host, *wildcards_over(claim.host)):
            others = self._at[host] - own
            if others:
                return f"{host} is used by the namespace {min(others)}"
        others = self._below[claim.host] - own
        return f"it covers a host of the namespace {min(others)}" if others else ""


def allocate(domain: str, zones: Collection[ObjView], claims: Sequence[Claim]) -> Allocation:
    """Decide on the claims of one zone. Those of all zones count, because a wildcard also covers an inner zone."""
    homes = {claim: zone_for_host(claim.host, zones) for claim in claims}
    placed = {claim: zone for claim, zone in homes.items() if zone is not None}
    denials = {claim: why_denied(claim.namespace, claim.host, zone) for claim, zone in placed.items()}
    recorded = {(entry["name"], entry["namespace"]) for zone in zones for entry in entries_of(zone, "hosts")}
    held = {claim for claim in placed if (claim.host, claim.namespace) in recorded and not denials[claim]}
    holders = _Overlaps(held)
    # An Ingress serves its hosts even without a record from here, so a denied one still keeps others from them.
    serving = [claim for claim in placed if not denials[claim] or claim.is_served]
    contenders = _Overlaps(claim for claim in serving if not holders.rival_of(claim))

    allocation = Allocation()
    counts: Counter[str] = Counter()
    own = [claim for claim, zone in placed.items() if domain_of(zone) == domain]
    for claim in sorted(own, key=lambda claim: (claim not in held, claim.host)):
        reason = denials[claim] or holders.rival_of(claim)
        is_new = claim.host not in allocation.granted
        if not reason and claim not in held:
            reason = contenders.rival_of(claim) or (_why_full(claim.namespace, counts) if is_new else "")
        if reason:
            allocation.rejected[claim] = reason
            continue
        if is_new:
            counts[claim.namespace] += 1
        allocation.granted.setdefault(claim.host, []).append(claim)
    return allocation


def _why_full(namespace: str, counts: Counter[str]) -> str:
    if counts[namespace] >= MAX_NAMESPACE_HOSTS:
        return f"a namespace can have at most {MAX_NAMESPACE_HOSTS} hosts in a zone: use a wildcard"
    if counts.total() >= MAX_ZONE_HOSTS:
        return f"a zone can have at most {MAX_ZONE_HOSTS} hosts: use a wildcard"
    return ""

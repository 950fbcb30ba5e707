"""Find the certificates and Ingresses for which nginx rejects a configuration, so that the others can be served.

Only nginx knows whether its PCRE compiles an expression and whether its OpenSSL accepts a key. Finding out takes
several runs of `nginx -t`, so each result is cached until its subject changes.
"""

from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace

from windlass import ObjView
from windlass.aio import offload
from windlass.apimachinery.meta import key_of
from windlass_network.ingress.certificates import read_certificate
from windlass_network.ingress.model import Certificate, Cluster, IngressPlan, Location, Site
from windlass_network.ingress.plan import plan_ingress

MAX_ERROR = 500
Test = Callable[[IngressPlan], Awaitable[str]]
"""Returns nginx's error for a plan, or ''."""
Version = tuple[str, str, frozenset[Location]]
"""The cache key for an Ingress: its key, its content, and its locations, which other Ingresses influence."""


class Rejections:
    """What nginx is known to reject."""

    def __init__(self) -> None:
        self._certificates: dict[Certificate, str] = {}
        self._ingresses: dict[Version, str] = {}

    def exclude(self, cluster: Cluster, plan: IngressPlan) -> IngressPlan:
        """Return the plan of a cluster without what is known to be rejected."""
        if not self._certificates and not self._ingresses:
            return plan
        versions = set(_versions(cluster, plan).values())
        certificates = set(plan.certificates.values())
        self._ingresses = {version: error for version, error in self._ingresses.items() if version in versions}
        self._certificates = {
            certificate: error for certificate, error in self._certificates.items() if certificate in certificates
        }
        rejected = {key: error for (key, _, _), error in self._ingresses.items()}
        return plan_ingress(replace(cluster, rejected=rejected), self._read)

    async def find(self, cluster: Cluster, plan: IngressPlan, test: Test) -> None:
        """Find out what else nginx rejects of a cluster's plan."""
        empty = replace(plan, sites=[Site("", ())], options=replace(plan.options, default_certificate=""))
        if await test(empty):
            return  # the fault is the host's, such as a full disk

        async def test_certificates(names: Sequence[str]) -> str:
            sites = [Site(f"{number}.invalid", (), name, wants_tls=True) for number, name in enumerate(names)]
            return await test(replace(empty, sites=[*empty.sites, *sites]))

        async def test_ingresses(ingresses: Sequence[ObjView]) -> str:
            return await test(await offload(plan_ingress, replace(cluster, ingresses=ingresses), self._read))

        names = [name for name, certificate in plan.certificates.items() if certificate not in self._certificates]
        for name, error in await _bisect([], names, test_certificates):
            self._certificates[plan.certificates[name]] = error
        versions = _versions(cluster, plan)
        ingresses = [ingress for ingress in cluster.ingresses if versions[key_of(ingress)] not in self._ingresses]
        for ingress, error in await _bisect([], ingresses, test_ingresses):
            self._ingresses[versions[key_of(ingress)]] = error

    def _read(self, secret: ObjView) -> Certificate:
        certificate = read_certificate(secret)
        if certificate in self._certificates:
            raise ValueError(f"nginx rejects it: {self._certificates[certificate]}")
        return certificate


def _versions(cluster: Cluster, plan: IngressPlan) -> Mapping[str, Version]:
    locations = defaultdict(set)
    for site in plan.sites:
        for location in site.locations:
            locations[location.ingress].add(location)
    by_key = {key_of(ingress): ingress for ingress in cluster.ingresses}
    return {
        key: (key, repr((ingress.get("spec"), ingress["metadata"].get("annotations"))), frozenset(locations[key]))
        for key, ingress in by_key.items()
    }


async def _bisect[T](
    accepted: list[T], candidates: Sequence[T], test: Callable[[Sequence[T]], Awaitable[str]]
) -> list[tuple[T, str]]:
    """Add the candidates that pass the test to `accepted`, in order, and return the others with their errors."""
    error = await test([*accepted, *candidates]) if candidates else ""
    if not error:
        accepted += candidates
        return []
    if len(candidates) == 1:
        return [(candidates[0], error[:MAX_ERROR])]
    half = len(candidates) // 2
    return await _bisect(accepted, candidates[:half], test) + await _bisect(accepted, candidates[half:], test)

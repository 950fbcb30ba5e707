"""Checks for load balancers whose source ranges name only another IP family. Earlier releases left those open."""

from collections.abc import Iterator

from windlass.apimachinery.types import Obj
from windlass_cluster.rollouts.upgrade.defaults.survey import Survey, how_to_accept, name_objects
from windlass_hostlib.source_ranges import source_ranges

EVERYBODY = {"IPv4": "0.0.0.0/0", "IPv6": "::/0"}


def find(survey: Survey) -> Iterator[str]:
    """Yield one message for each address family of a Service that would be closed."""
    if survey.cluster.joined:
        return
    for service in survey.objects("/api/v1/services"):
        named = set(map(_family, source_ranges(service)))
        for family in sorted(_served_families(service) - named if named else ()):
            yield (
                f"{name_objects('service', [service])}: its {family} address would be closed to all clients, because "
                f"`loadBalancerSourceRanges` has no {family} range. Add one ({EVERYBODY[family]} allows everybody), "
                f"or accept this with {how_to_accept('service', service)}"
            )


def _served_families(service: Obj) -> set[str]:
    ingress = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    return {_family(entry["ip"]) for entry in ingress if entry.get("ip") and entry.get("ipMode") != "Proxy"}


def _family(text: str) -> str:
    return "IPv6" if ":" in text else "IPv4"

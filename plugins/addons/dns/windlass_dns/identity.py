"""Notices a DNSZone that has come from another cluster's backup.

The restore rules cannot always do so: a cluster that lacks the extension gets it from the backup, after the plan. So a
zone's status names the cluster's CAs. A rotation trusts the old and the new one for a while, and so keeps the identity.
"""

import hashlib
import re
import uuid
from functools import partial

from windlass import ControllerContext, Obj
from windlass_dns.names import ZONES
from windlass_dns.zones import change_status, domain_of, owner_of

_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----([^-]+)-----END CERTIFICATE-----")


def fingerprints_of(bundle: str) -> list[str]:
    """Return a short digest of each certificate in PEM text."""
    bodies = ("".join(body.split()) for body in _CERTIFICATE.findall(bundle))
    return sorted({hashlib.sha256(body.encode()).hexdigest()[:16] for body in bodies})


async def confirm_identity(context: ControllerContext, zone: Obj) -> bool:
    """Return whether a zone's status names this cluster. If not, correct it, and disown another cluster's records."""
    current = fingerprints_of(context.root_ca)
    recorded = zone.get("status", {}).get("authorities", [])
    if not current or current == recorded:
        return True
    domain = domain_of(zone)
    owner = owner_of(zone)
    if recorded and set(recorded).isdisjoint(current):
        await context.client.patch(ZONES, domain, {"spec": {"takeOverFrom": None}})
        message = (
            "the zone has a new owner ID, because the cluster has another CA. To keep changing its records, add "
            f"{owner} to spec.takeOverFrom"
        )
        context.recorder.event(zone, "Warning", "DNSOwnerChanged", message)
        owner = str(uuid.uuid4())
    await change_status(context.client, domain, partial(_set_identity, owner, current))
    return False


def _set_identity(owner: str, authorities: list[str], status: Obj) -> None:
    status.update(owner=owner, authorities=authorities)

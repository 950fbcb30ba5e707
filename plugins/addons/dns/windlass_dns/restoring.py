"""Keeps a restore from forgetting records, and a restored cluster or a drill from changing the original's."""

import uuid
from collections.abc import Iterable

from windlass import ObjView
from windlass.apis.resources import SECRETS
from windlass.plugin.interfaces.restore import Restore
from windlass_dns.names import SECRET_NAMESPACE, ZONES
from windlass_dns.zones import domain_of, owner_of


def keep(restore: Restore) -> None:
    """Keep the present zones and their credentials. Their status lists records that the backup does not know."""
    if restore.present is None:
        if not restore.is_drill:
            _disown(restore)
        return
    restore.note("keep DNS zones as they are now", restore.keep_present(ZONES))
    secrets = _secrets_of(restore.present.of(ZONES))
    restore.keep_existing(SECRETS, lambda secret: restore.name_of(secret) in secrets)


def _disown(restore: Restore) -> None:
    """Give each zone a new owner ID. The backup may be of another cluster, or of one that still runs."""
    for zone in restore.objects.of(ZONES):
        previous = owner_of(zone)
        zone["spec"].pop("takeOverFrom", None)
        status = zone.setdefault("status", {})
        status["owner"] = str(uuid.uuid4())
        status.pop("authorities", None)
        patch = f'{{"spec": {{"takeOverFrom": ["{previous}"]}}}}'
        restore.warnings.append(
            f"the DNS records in {domain_of(zone)} still belong to the original cluster. To point them at this one, "
            f"run `kubectl patch dnszone {domain_of(zone)} --type merge -p '{patch}'`"
        )


def silence(restore: Restore) -> None:
    """Remove the zones and their credentials. No controller sees that, so their records stay."""
    secrets = _secrets_of(restore.objects.of(ZONES))
    restore.remove_all(SECRETS, lambda secret: restore.name_of(secret) in secrets)
    restore.note("remove DNS zones", restore.remove_all(ZONES))


def _secrets_of(zones: Iterable[ObjView]) -> set[str]:
    return {f"{SECRET_NAMESPACE}/{zone['spec']['secretName']}" for zone in zones if zone["spec"].get("secretName")}

"""Explains a connection to the cloud's metadata service, which nodes reject."""

from windlass.apis.resources import NAMESPACES
from windlass.objects import annotations_of, is_metadata_address
from windlass_diagnosis.causes.addresses import Address
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.settings import Settings

ALLOWED = "windlass.dev/metadata-namespaces"
OPEN_PORT = 53


async def blocked(address: Address, settings: Settings) -> Cause | None:
    """Return None unless the address is the metadata service's, and the pod's namespace may not use it."""
    if not is_metadata_address(address.host) or address.port == OPEN_PORT or settings.pod["spec"].get("hostNetwork"):
        return None
    system = None
    with settings.cluster.optional():
        system = await settings.cluster.get(NAMESPACES, "kube-system")
    allowed = annotations_of(system).get(ALLOWED, "") if system else ""
    if settings.namespace in allowed.replace(",", " ").split():
        return None
    because = f'pods may not connect to the metadata service at "{address.host}"'
    fix = (
        f"Give the pod credentials of its own. Or an administrator adds {settings.namespace} to the annotation "
        f"`{ALLOWED}` of the namespace kube-system."
    )
    return Cause(because, fix, is_guess=system is None, may_be_intended=True)

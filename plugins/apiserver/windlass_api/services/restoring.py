"""Removes the addresses of the original's machines from a restored cluster. Pure."""

from windlass.apis.resources import ENDPOINTS, ENDPOINTSLICES, SERVICES
from windlass.plugin.interfaces.proxy import BALANCER_RECORDS
from windlass.plugin.interfaces.restore import Restore


def forget_machines(restore: Restore) -> None:
    """Remove the old API servers. They may still run, and would accept this cluster's credentials."""
    for resource in (ENDPOINTS, ENDPOINTSLICES):
        restore.remove_all(resource, lambda obj: restore.name_of(obj) == "default/kubernetes")


def silence(restore: Restore) -> None:
    """Keep nodes from announcing the original's load balancer addresses."""
    services = [service for service in restore.objects.of(SERVICES) if service["spec"].get("type") == "LoadBalancer"]
    for service in services:
        service["status"] = {"loadBalancer": {}}
        for key in BALANCER_RECORDS:
            service["metadata"].get("annotations", {}).pop(key, None)
    restore.note("drop the load balancer addresses of Services", map(restore.name_of, services))

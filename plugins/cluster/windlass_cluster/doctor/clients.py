"""Whether clients outlast the loss of a control plane. Pure."""

from collections.abc import Iterator

from windlass.cli.local.api_access import ApiAccess
from windlass.plugin.interfaces.prerequisites import Finding, Level


def check_clients(access: ApiAccess) -> Iterator[Finding]:
    """Mention the lack of a shared address. It is a note, because a load balancer may take its place."""
    if access.servers and not access.address:
        detail = "kubectl, and a kubeconfig from before the cluster grew, depend on one control plane"
        fix = "run `windlass up --api-address ADDRESS` or use a load balancer, then `windlass users add NAME --renew`"
        yield Finding(Level.NOTE, "clients", detail, fix)

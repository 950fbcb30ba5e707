"""The built-in plugin `windlass-api-services`: serves Services and allocates their addresses and ports.

A server without Service CIDRs allocates nothing, and runs none of the controllers.
"""

from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.registration import hook, kinds_hook, part

windlass_requires = ("windlass-kinds",)
SERVICES = ("kinds/Service",)

# Without the allocator, a user could claim any address and receive its traffic.
register_kinds = kinds_hook("windlass_kinds.core.v1.services.service", requires=("commit_wrappers/service-addresses",))
register_commit_wrappers = hook(
    part("tenancy", "windlass_api.tenancy.guard:TenancyGuard", "keeps users from others' hosts and addresses"),
    part("service-addresses", "windlass_api.services.allocation:build", "allocates cluster IPs and node ports"),
)
register_server_controllers = hook(
    part(
        "service-repair",
        "windlass_api.services.service_repair:build",
        "repairs address and port reservations",
        SERVICES,
    ),
    part(
        "kubernetes-service", "windlass_api.services.kubernetes_service:build", "publishes the API servers' addresses"
    ),
    part(
        "service-cidr",
        "windlass_api.services.service_cidr:build",
        "maintains the default ServiceCIDR",
        requires=("kinds/ServiceCIDR",),
    ),
    part("dns-service", "windlass_api.services.dns_service:build", "creates the Service kube-dns", SERVICES),
)
register_restore_rules = hook(
    RestoreRules(
        "windlass-services",
        forget_machines="windlass_api.services.restoring:forget_machines",
        silence="windlass_api.services.restoring:silence",
    )
)

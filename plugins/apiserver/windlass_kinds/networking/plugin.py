"""The plugin `windlass-kinds-networking`: Ingresses, NetworkPolicies, ServiceCIDRs and IPAddresses."""

from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.registration import hook, kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.networking.v1")
register_restore_rules = hook(
    RestoreRules("windlass-network-policies", keep="windlass_kinds.restoring.policies:keep_network_policies")
)

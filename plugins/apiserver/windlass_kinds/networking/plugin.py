"""The plugin `windlass-kinds-networking`: Ingresses, NetworkPolicies, ServiceCIDRs and IPAddresses."""

from windlass_kinds.registration import kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.networking.v1")

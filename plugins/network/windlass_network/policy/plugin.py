"""Registration of the nftables enforcement of NetworkPolicies."""

from collections.abc import Sequence
from typing import Any

from windlass import DriverRegistration, NodeContext, hookimpl

windlass_hookspec_versions = (1,)


def _build(context: NodeContext) -> Any:
    from windlass_network.policy.driver import NftablesPolicies  # noqa: PLC0415 - only where it runs

    return NftablesPolicies(context.node_name)


@hookimpl
def register_policy_drivers() -> Sequence[DriverRegistration]:
    """Register the nftables driver for NetworkPolicies."""
    return [DriverRegistration("nftables", _build, "enforces NetworkPolicies with nftables sets in a dedicated table")]

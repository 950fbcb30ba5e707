"""Public rules of what pods may reach outside the cluster."""

from windlass_kinds.rules.egress_limit import EgressLimit
from windlass_kinds.rules.policy_peers import closes_node

__all__ = ["EgressLimit", "closes_node"]

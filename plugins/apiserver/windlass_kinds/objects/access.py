"""Public rules of certificate requests, aggregated ClusterRoles, NetworkPolicy peers and host names."""

from windlass_kinds.core.v1.services.host_names import service_name_for
from windlass_kinds.rules.certificate_subject import CERTIFICATES_GROUP, subject_of
from windlass_kinds.rules.policy_dns import DnsPeer
from windlass_kinds.rules.policy_peers import PEER_LABEL, POLICY_LABEL, PodPeer, all_pod_peers
from windlass_kinds.rules.role_aggregation import aggregated_rules

__all__ = [
    "CERTIFICATES_GROUP",
    "PEER_LABEL",
    "POLICY_LABEL",
    "DnsPeer",
    "PodPeer",
    "aggregated_rules",
    "all_pod_peers",
    "service_name_for",
    "subject_of",
]

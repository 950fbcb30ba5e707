"""Public rules of certificate requests, aggregated ClusterRoles, NetworkPolicies, Ingresses and host names."""

from windlass_kinds.core.v1.services.host_names import service_name_for
from windlass_kinds.rules.certificate_subject import CERTIFICATES_GROUP, subject_of
from windlass_kinds.rules.ingress_hosts import (
    SHARED_WITH,
    backends_of,
    describe_host,
    hosts_of,
    is_shared_with,
    shared_hosts,
    wildcard_of,
)
from windlass_kinds.rules.isolation import (
    CREATED_FOR,
    HAS_USERS,
    ISOLATION_POLICY,
    account_namespaces,
    is_default_policy,
    is_writers_binding,
    isolation_of,
    isolation_policy,
)
from windlass_kinds.rules.policy_dns import DnsPeer
from windlass_kinds.rules.policy_peers import (
    PEER_LABEL,
    POLICY_LABEL,
    PUBLISHER_LABELS,
    SHARED_PEERS,
    PodPeer,
    all_pod_peers,
    peer_key,
    peer_keys,
    published_peer,
)
from windlass_kinds.rules.role_aggregation import aggregated_rules

__all__ = [
    "CERTIFICATES_GROUP",
    "CREATED_FOR",
    "HAS_USERS",
    "ISOLATION_POLICY",
    "PEER_LABEL",
    "POLICY_LABEL",
    "PUBLISHER_LABELS",
    "SHARED_PEERS",
    "SHARED_WITH",
    "DnsPeer",
    "PodPeer",
    "account_namespaces",
    "aggregated_rules",
    "all_pod_peers",
    "backends_of",
    "describe_host",
    "hosts_of",
    "is_default_policy",
    "is_shared_with",
    "is_writers_binding",
    "isolation_of",
    "isolation_policy",
    "peer_key",
    "peer_keys",
    "published_peer",
    "service_name_for",
    "shared_hosts",
    "subject_of",
    "wildcard_of",
]

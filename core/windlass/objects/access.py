"""Public rules of certificate requests, aggregated ClusterRoles, NetworkPolicy peers and host names."""

from windlass.apis.core.v1.services.host_names import service_name_for
from windlass.rules.certificate_subject import CERTIFICATES_GROUP, subject_of
from windlass.rules.policy_peers import PEER_LABEL, POLICY_LABEL, PodPeer, all_pod_peers
from windlass.rules.role_aggregation import aggregated_rules

"""networking.k8s.io/v1."""

from windlass_kinds.networking.v1 import ingress, ingress_class, ip_address, network_policy, service_cidr

KINDS = (*ingress.KINDS, *ingress_class.KINDS, *ip_address.KINDS, *network_policy.KINDS, *service_cidr.KINDS)

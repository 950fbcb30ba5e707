"""resource.k8s.io/v1: the kinds of dynamic resource allocation."""

from windlass_kinds.resource.v1 import claim, device_class, resource_slice

KINDS = (*device_class.KINDS, *claim.KINDS, *resource_slice.KINDS)

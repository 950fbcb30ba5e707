"""The API group `resource.k8s.io`."""

OPENAPI_PREFIX = "io.k8s.api.resource.v1"

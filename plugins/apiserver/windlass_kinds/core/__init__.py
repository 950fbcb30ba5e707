"""The API group without a name."""

OPENAPI_PREFIX = "io.k8s.api.core.v1"

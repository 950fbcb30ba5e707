"""The core API group."""

OPENAPI_PREFIX = "io.k8s.api.core.v1"

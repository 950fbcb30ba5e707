"""The API group `storage.k8s.io`."""

OPENAPI_PREFIX = "io.k8s.api.storage.v1"

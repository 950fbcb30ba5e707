"""The API group `networking.k8s.io`."""

OPENAPI_PREFIX = "io.k8s.api.networking.v1"

"""The API group `authentication.k8s.io`."""

OPENAPI_PREFIX = "io.k8s.api.authentication.v1"

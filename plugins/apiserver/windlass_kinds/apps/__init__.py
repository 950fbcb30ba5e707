"""The API group `apps`."""

OPENAPI_PREFIX = "io.k8s.api.apps.v1"

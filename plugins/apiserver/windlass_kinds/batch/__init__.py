"""The API group `batch`."""

OPENAPI_PREFIX = "io.k8s.api.batch.v1"

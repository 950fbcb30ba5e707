"""The API group `autoscaling`."""

OPENAPI_PREFIX = "io.k8s.api.autoscaling.v2"

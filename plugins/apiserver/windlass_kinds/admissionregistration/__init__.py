"""The API group `admissionregistration.k8s.io`."""

OPENAPI_PREFIX = "io.k8s.api.admissionregistration.v1"

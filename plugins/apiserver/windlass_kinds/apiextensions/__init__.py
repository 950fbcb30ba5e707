"""The API group `apiextensions.k8s.io`."""

OPENAPI_PREFIX = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1"

"""The kinds whose objects name images."""

WORKLOADS = {
    "/apis/batch/v1": ("cronjobs", "jobs"),
    "/apis/apps/v1": ("deployments", "statefulsets", "daemonsets", "replicasets", "controllerrevisions"),
    "/api/v1": ("replicationcontrollers", "podtemplates", "pods"),
}
"""Owners come before what they create, so that a reference that moves during the search is still found."""

"""The ConfigMaps and Secrets that a pod needs, and where its service account token is mounted."""

from collections.abc import Iterator, Mapping
from typing import Any

TOKEN_MOUNT_PATH = "/var/run/secrets/kubernetes.io/serviceaccount"  # noqa: S105 - a path
"""The directory in which client libraries look for a pod's API credentials."""


def referenced_names(spec: Mapping[str, Any], resource: str) -> Iterator[str]:
    """Yield the names of ConfigMaps or Secrets that a pod refers to."""
    key, source_key, volume = (
        ("configMapKeyRef", "configMapRef", "configMap")
        if resource == "configmaps"
        else ("secretKeyRef", "secretRef", "secret")
    )
    for container in (
        *spec.get("initContainers", ()),
        *spec.get("containers", ()),
        *spec.get("ephemeralContainers", ()),
    ):
        for variable in container.get("env", ()):
            yield variable.get("valueFrom", {}).get(key, {}).get("name", "")
        for source in container.get("envFrom", ()):
            yield source.get(source_key, {}).get("name", "")
    for declared in spec.get("volumes", ()):
        for source in (declared, *declared.get("projected", {}).get("sources", ())):
            named = source.get(volume, {})
            yield named.get("secretName") or named.get("name", "")
    if resource == "secrets":
        for reference in spec.get("imagePullSecrets", ()):
            yield reference.get("name", "")
        for declared in spec.get("volumes", ()):
            yield declared.get("csi", {}).get("nodePublishSecretRef", {}).get("name", "")

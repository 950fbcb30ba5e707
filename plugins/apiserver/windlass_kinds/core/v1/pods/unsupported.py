"""The pod fields that the API accepts but Windlass ignores.

Paths are relative to the pod spec, and `[*]` iterates over a list. A field causes a warning when its value is not among
the `harmless` ones. Remove an entry when its component starts to support the field.
"""

from typing import Any, NamedTuple

from windlass_kinds.core.v1.volumes.volume import Volume

AGENT = "host agent"
SERVED_VOLUMES = frozenset(
    {
        "name",
        "configMap",
        "csi",
        "downwardAPI",
        "emptyDir",
        "ephemeral",
        "hostPath",
        "image",
        "nfs",
        "persistentVolumeClaim",
        "projected",
        "secret",
    }
)
"""The volume sources that have a built-in driver. A `csi` volume needs the third-party driver that it names."""


class IgnoredField(NamedTuple):
    """A field that the component `part` ignores. It causes a warning unless its value is among `harmless`."""

    path: str
    part: str = AGENT
    harmless: tuple[Any, ...] = ()


POD = tuple(IgnoredField(f"volumes[*].{source}") for source in Volume.wire_fields() if source not in SERVED_VOLUMES)

POD_SECURITY = (IgnoredField("securityContext.windowsOptions"),)

CONTAINER = (IgnoredField("securityContext.windowsOptions"),)

IN_CONTAINERS = tuple(
    IgnoredField(f"{group}[*].{field.path}", field.part, field.harmless)
    for group in ("initContainers", "containers")
    for field in CONTAINER
)

IGNORED_FIELDS: tuple[IgnoredField, ...] = (*POD, *POD_SECURITY, *IN_CONTAINERS)

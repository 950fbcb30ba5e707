"""The JSON documents of an image: the fields that Windlass uses, with the types that they have in Go. Pure."""

from collections.abc import Mapping
from typing import Any

from windlass.apimachinery.parsing import go_json
from windlass.apimachinery.parsing.go_json import MapOf

MAX_JSON = 4 << 20
MAX_VALUES = 200_000
"""A parsed value takes up to 200 bytes, so the size of a document does not limit its memory well enough."""
PLATFORM = {"os": str, "architecture": str, "variant": str}
DESCRIPTOR = {"mediaType": str, "digest": str, "size": int, "annotations": MapOf(str), "platform": PLATFORM}
MANIFEST = {"schemaVersion": int, "config": DESCRIPTOR, "layers": [DESCRIPTOR], "manifests": [DESCRIPTOR]}
"""A manifest or an index."""
SAVED_MANIFEST = [{"Config": str, "RepoTags": [str], "Layers": [str]}]
"""The manifest.json of `docker save`."""
CONFIGURATION = {**PLATFORM, "rootfs": {"diff_ids": [str]}}
DEFAULTS = {
    "User": str,
    "Env": [str],
    "Entrypoint": [str],
    "Cmd": [str],
    "Volumes": MapOf({}),
    "WorkingDir": str,
    "StopSignal": str,
    "ExposedPorts": MapOf({}),
    "Healthcheck": {
        "Test": [str],
        **dict.fromkeys(("Interval", "Timeout", "StartPeriod", "StartInterval", "Retries"), int),
    },
    "Shell": [str],
}
"""The `config` table of a configuration."""


def count_values(data: bytes) -> int:
    """Return an upper limit for the number of values in a document, without parsing it."""
    return 1 + sum(map(data.count, (b",", b"[", b"{")))


def parse(data: bytes, shape: Any) -> Any:
    """Return a document of one of the shapes above. Raises ValueError."""
    if count_values(data) > MAX_VALUES:
        raise ValueError(f"the document has more than {MAX_VALUES} values")
    return go_json.decode(data, shape)


def defaults_of(configuration: bytes) -> Mapping[str, Any]:
    """Return the defaults that an image's configuration has for its containers. Raises ValueError."""
    return dict(parse(configuration, {"config": DEFAULTS}).get("config", {}))

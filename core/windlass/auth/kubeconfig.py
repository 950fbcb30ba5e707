"""Write a self-contained kubeconfig with embedded certificates."""

import base64
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import yaml

from windlass.certificates import write_private
from windlass.config.text import EncodingError, decode_text
from windlass.serving.api_servers import SERVERS_EXTENSION


def write_kubeconfig(
    path: Path, *, server: str, ca: Path, certificate: Path, key: Path, other_servers: Sequence[str] = ()
) -> None:
    """Write PATH (owner-only) with one cluster `windlass`, one user (named after the file) and one context.

    In a file that already has this cluster and user, only they are updated, so the user's own contexts and settings are
    kept.
    """
    user = path.stem

    def data(file: Path) -> str:
        return base64.b64encode(file.read_bytes()).decode()

    cluster: dict[str, Any] = {"server": server, "certificate-authority-data": data(ca)}
    if other_servers:
        cluster["extensions"] = [{"name": SERVERS_EXTENSION, "extension": {"servers": list(other_servers)}}]
    document = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "windlass", "cluster": cluster}],
        "users": [{"name": user, "user": {"client-certificate-data": data(certificate), "client-key-data": data(key)}}],
        "contexts": [{"name": "windlass", "context": {"cluster": "windlass", "user": user}}],
        "current-context": "windlass",
    }
    found = _read(path)
    updated = _updated(found, document) or document
    if updated != found:
        write_private(path, yaml.safe_dump(updated, sort_keys=False).encode())


def _read(path: Path) -> Any:
    try:
        return yaml.safe_load(decode_text(path.read_bytes()))
    except FileNotFoundError, EncodingError, yaml.YAMLError:
        return None


def _updated(found: Any, document: dict[str, Any]) -> dict[str, Any] | None:
    """Return a kubeconfig with the document's cluster and user, or None unless it has entries of those names."""
    if not isinstance(found, dict) or not found.get("current-context"):
        return None
    updated = dict(found)
    for part in ("clusters", "users"):
        (entry,) = document[part]
        known = found.get(part) or ()
        updated[part] = [
            entry if isinstance(existing, dict) and existing.get("name") == entry["name"] else existing
            for existing in known
        ]
        if entry not in updated[part]:
            return None
    return updated

"""Write a self-contained kubeconfig with embedded certificates."""

import base64
from pathlib import Path
from typing import Any

import yaml

from windlass.certificates import write_private
from windlass.config.text import EncodingError, decode_text


def write_kubeconfig(path: Path, *, server: str, ca: Path, certificate: Path, key: Path) -> None:
    """Write PATH (owner-only) with one cluster `windlass`, one user (named after the file) and one context.

    A file that already has this cluster and user is not changed, so the user's own contexts and settings are kept.
    """
    user = path.stem

    def data(file: Path) -> str:
        return base64.b64encode(file.read_bytes()).decode()

    document = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "windlass", "cluster": {"server": server, "certificate-authority-data": data(ca)}}],
        "users": [{"name": user, "user": {"client-certificate-data": data(certificate), "client-key-data": data(key)}}],
        "contexts": [{"name": "windlass", "context": {"cluster": "windlass", "user": user}}],
        "current-context": "windlass",
    }
    if _contains(path, document):
        return
    write_private(path, yaml.safe_dump(document, sort_keys=False).encode())


def _contains(path: Path, document: dict[str, Any]) -> bool:
    """Return whether a kubeconfig has the document's cluster and user."""
    try:
        found = yaml.safe_load(decode_text(path.read_bytes()))
    except (FileNotFoundError, EncodingError, yaml.YAMLError):
        return False
    if not isinstance(found, dict) or not found.get("current-context"):
        return False
    return all(entry in (found.get(part) or ()) for part in ("clusters", "users") for entry in document[part])

"""The entries of Docker's credential files, which the agent reads from pull Secrets and the runtimes from the node.

Pure.
"""

import base64
from collections.abc import Mapping

from windlass.apimachinery.parsing.go_json import MapOf
from windlass.plugin.interfaces.runtime import RegistryAuth

LOGINS = MapOf({"username": str, "password": str, "auth": str, "identitytoken": str})
"""The shape of `auths` in `config.json`, and of a whole `.dockercfg`."""


def login_of(entry: Mapping[str, str], server: str) -> RegistryAuth | None:
    """Return an entry's login, or None if it has none. `auth` overrides `username` and `password`.

    Raises ValueError, whose message has no part of the entry.
    """
    username = entry.get("username", "")
    password = entry.get("password", "")
    if entry.get("auth"):
        username, password = _decode_auth(entry["auth"])
    token = entry.get("identitytoken", "")
    return RegistryAuth(username, password, token, server) if username or token else None


def _decode_auth(auth: str) -> tuple[str, str]:
    # Go skips line breaks, and the kubelet needs no padding.
    encoded = "".join(auth.split()).rstrip("=")
    padding = "=" * (-len(encoded) % 4)
    try:
        username, password = base64.b64decode(encoded + padding, validate=True).decode().split(":", 1)
    except ValueError:
        raise ValueError("`auth` must be USERNAME:PASSWORD in base64") from None
    return username, password

"""Decides whether a mount may also send requests to its server without rclone."""

import base64
from collections.abc import Mapping
from urllib.parse import quote

from windlass_storage.remote.filesystem.webdav import Access
from windlass_storage.remote.programs import environment
from windlass_storage.remote.rclone.files import webdav_url
from windlass_storage.remote.share import LOCATION, Address

PLAIN_KEYS = {"pass", "timeout", LOCATION}
"""Any other key of the Secret is an option that only rclone implements, such as a token, headers or a vendor."""
PROXIES = {"HTTP_PROXY", "HTTPS_PROXY"}


def direct_access(address: Address, secret: Mapping[str, str], path: str, revision: str) -> Access | None:
    """Return how to reach a directory on a WebDAV share that needs at most a password. Otherwise return None."""
    has_proxy = any(name.upper() in PROXIES and value for name, value in environment().items())
    if not address.scheme.startswith("webdav") or secret.keys() - PLAIN_KEYS or has_proxy:
        return None
    password = secret.get("pass", "")
    authorization = ""
    if address.user or password:
        credentials = base64.b64encode(f"{address.user}:{password}".encode()).decode()
        authorization = f"Basic {credentials}"
    return Access(f"{webdav_url(address).rstrip('/')}/{quote(path)}", authorization, revision)

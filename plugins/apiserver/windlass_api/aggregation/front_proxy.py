"""Front-proxy authentication.

Headers name the user, and a dedicated client certificate proves that they can be trusted.
"""

import base64
import ssl
from collections.abc import Mapping
from pathlib import Path
from typing import Any
from urllib.parse import quote

import orjson

from windlass.errors import UnavailableError
from windlass.plugin.interfaces.authn import UserInfo
from windlass.tls import client_context, unverified_context
from windlass_api.connections.rules import Headers

CLIENT_CA = "client-ca-file"
PROXY_CA = "requestheader-client-ca-file"
USER = "X-Remote-User"
UID = "X-Remote-Uid"
GROUP = "X-Remote-Group"
EXTRA = "X-Remote-Extra-"
SETTINGS = {
    "requestheader-allowed-names": ["front-proxy-client"],
    "requestheader-username-headers": [USER],
    "requestheader-uid-headers": [UID],
    "requestheader-group-headers": [GROUP],
    "requestheader-extra-headers-prefix": [EXTRA],
}
NAME_CHARACTERS = "!#$&'*+^`|"
"""Characters that are valid in a header name, in addition to those that `quote` keeps."""


def identity_headers(user: UserInfo) -> Headers:
    """Return the headers that identify the user."""
    extra = [
        (EXTRA + quote(key, safe=NAME_CHARACTERS), value) for key, values in user.extra.items() for value in values
    ]
    uid = [(UID, user.uid)] if user.uid else []
    return [(USER, user.name), *uid, *((GROUP, group) for group in user.groups), *extra]


def tls_context(spec: Mapping[str, Any], directory: str) -> ssl.SSLContext:
    """Return the TLS context for an APIService. Raises 503 for an unusable certificate or CA bundle."""
    if spec.get("insecureSkipTLSVerify"):
        context = unverified_context()
    else:
        try:
            context = client_context(base64.b64decode(spec.get("caBundle") or ""))
        except (OSError, ValueError) as error:
            raise UnavailableError(f"spec.caBundle cannot be used: {error}") from error
    if directory:
        try:
            context.load_cert_chain(f"{directory}/client.crt", f"{directory}/client.key")
        except OSError as error:
            raise UnavailableError(
                f"this API server's front-proxy certificate cannot be used; `windlass up` creates it: {error}"
            ) from error
    return context


def own_settings(client_ca: str, directory: str) -> dict[str, str]:
    """Return the CAs and header names that aggregated API servers need to authenticate requests."""
    files = {CLIENT_CA: Path(client_ca), PROXY_CA: Path(directory) / "ca.crt"}
    known = {key: path.read_text() for key, path in files.items() if path.is_file()}
    return known | ({key: orjson.dumps(names).decode() for key, names in SETTINGS.items()} if PROXY_CA in known else {})


def merged_settings(own: Mapping[str, str], present: Mapping[str, str]) -> dict[str, str]:
    """Merge this server's settings with those of other API servers, which may have their own CAs."""
    others = {key: present.get(key, "") for key in (CLIENT_CA, PROXY_CA) if key in own}
    return {**own, **{key: text if own[key] in text else text + own[key] for key, text in others.items()}}

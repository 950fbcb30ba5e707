"""Bootstrap tokens, with which a new machine requests its node certificate. The format is Kubernetes'.

A token is `ID.SECRET`. It is stored with its expiry in the Secret `bootstrap-token-ID` in kube-system, whose type is
`bootstrap.kubernetes.io/token`. It permits only joining the cluster.
"""

import base64
import binascii
import hmac
import re
import secrets
import string
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from windlass.clock import Clock, parse_rfc3339, rfc3339
from windlass.errors import UnauthorizedError
from windlass.plugin.interfaces.authn import (
    AUTHENTICATED_GROUP,
    Attributes,
    Credentials,
    Decision,
    ObjectReader,
    Rules,
    UserInfo,
)

PATTERN = re.compile(r"([a-z0-9]{6})\.([a-z0-9]{16})")
SECRET_TYPE = "bootstrap.kubernetes.io/token"  # noqa: S105 - no secret
SECRET_PREFIX = "bootstrap-token-"  # noqa: S105 - no secret
KEYS_PREFIX = "control-plane-keys-"
"""With the token's id, names the Secret that has the encrypted keys for `windlass join --control-plane`."""
NETWORK_PREFIX = "network-settings-"
"""With the token's id, names the Secret that has the network driver's settings for `windlass join`."""
NAMESPACE = "kube-system"
GROUP = "system:bootstrappers"
USER_PREFIX = "system:bootstrap:"
ALPHABET = string.ascii_lowercase + string.digits
JOINS = ("windlass.dev", "nodejoins")


def new_token() -> str:
    """Return a new token."""
    return (
        "".join(secrets.choice(ALPHABET) for _ in range(6)) + "." + "".join(secrets.choice(ALPHABET) for _ in range(16))
    )


def token_secret(token: str, expires: datetime | None, description: str = "") -> dict[str, Any]:
    """Return the Secret that stores a token. Without an expiry, the token never expires. Pure."""
    identifier, _, secret = token.partition(".")
    data = {"token-id": identifier, "token-secret": secret, "usage-bootstrap-authentication": "true"}
    if expires is not None:
        data["expiration"] = rfc3339(expires)
    if description:
        data["description"] = description
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": SECRET_PREFIX + identifier, "namespace": NAMESPACE},
        "type": SECRET_TYPE,
        "data": {key: base64.b64encode(value.encode()).decode() for key, value in data.items()},
    }


def companion_secret(prefix: str, token: Mapping[str, Any], data: Mapping[str, bytes]) -> dict[str, Any]:
    """Return a Secret that a stored token may read, and that is deleted with it. Pure."""
    name = token["metadata"]["name"]
    uid = token["metadata"]["uid"]
    metadata = {
        "name": prefix + name.removeprefix(SECRET_PREFIX),
        "namespace": NAMESPACE,
        "ownerReferences": [{"apiVersion": "v1", "kind": "Secret", "name": name, "uid": uid}],
    }
    encoded = {key: base64.b64encode(value).decode() for key, value in data.items()}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": encoded}


def token_data(secret: Mapping[str, Any]) -> dict[str, str]:
    """Return the decoded data of a token's Secret, with '' for an invalid value. Pure."""
    found = {}
    for key, value in (secret.get("data") or {}).items():
        try:
            found[key] = base64.b64decode(value).decode()
        except binascii.Error, UnicodeDecodeError:
            found[key] = ""
    return found


class BootstrapTokenAuthenticator:
    """Reads the token's Secret for every request, so that deleting it takes effect at once."""

    def __init__(self, reader: ObjectReader, clock: Clock) -> None:
        self._reader = reader
        self._clock = clock

    def authenticate(self, credentials: Credentials) -> UserInfo | None:
        """Return the token's user, or None if it is not a bootstrap token. Raises 401."""
        found = PATTERN.fullmatch(credentials.bearer_token)
        if found is None:
            return None
        identifier, secret = found.groups()
        kept = self._reader.get("secrets", NAMESPACE, SECRET_PREFIX + identifier)
        data = token_data(kept) if kept is not None and kept.get("type") == SECRET_TYPE else {}
        known = (
            hmac.compare_digest(data.get("token-secret", "").encode(), secret.encode())
            and data.get("token-id") == identifier
        )
        if not known or data.get("usage-bootstrap-authentication") != "true":
            raise UnauthorizedError("the bootstrap token is unknown, or has been deleted")
        if not self._is_current(data.get("expiration", "")):
            raise UnauthorizedError(
                f"the bootstrap token {identifier} has expired; create another with `windlass token create`"
            )
        return UserInfo(USER_PREFIX + identifier, (GROUP, AUTHENTICATED_GROUP))

    def _is_current(self, expiration: str) -> bool:
        if not expiration:
            return True
        try:
            return parse_rfc3339(expiration) > self._clock.now()
        except ValueError:
            return False


class BootstrapAuthorizer:
    """Lets the holder of a token request a node's certificate, and read the Secrets that were created with it."""

    def authorize(self, attributes: Attributes, reader: ObjectReader) -> Decision:  # noqa: ARG002 - Protocol
        """Authorize a request with a bootstrap token. Has no opinion on other requests."""
        if GROUP not in attributes.user.groups:
            return Decision(None)
        is_join = (attributes.group, attributes.resource) == JOINS and attributes.verb == "create"
        identifier = attributes.user.name.removeprefix(USER_PREFIX)
        wanted = (attributes.verb, attributes.group, attributes.resource, attributes.subresource, attributes.namespace)
        is_own = attributes.name in (KEYS_PREFIX + identifier, NETWORK_PREFIX + identifier)
        return (
            Decision(True)
            if is_join or (is_own and wanted == ("get", "", "secrets", "", NAMESPACE))
            else Decision(None)
        )

    def rules(self, user: UserInfo, namespace: str, reader: ObjectReader) -> Rules:  # noqa: ARG002 - Protocol
        """Return the rule that lets a machine join."""
        group, resource = JOINS
        return Rules(
            [{"verbs": ["create"], "apiGroups": [group], "resources": [resource]}] if GROUP in user.groups else ()
        )

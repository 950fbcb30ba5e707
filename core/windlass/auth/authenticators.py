"""The authenticators for client certificates of the cluster's CA, and for static bearer tokens."""

import hashlib
import hmac
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from windlass.auth.revocation import Lookup, check_certificate
from windlass.auth.token_file import read_token_file
from windlass.errors import UnauthorizedError
from windlass.plugin.interfaces.authn import AUTHENTICATED_GROUP, NODE_PREFIX, Credentials, UserInfo

MAX_TOKEN_BYTES = 16 * 1024
UID_ATTRIBUTE = "1.3.6.1.4.1.57683.2"
"""The attribute that Kubernetes has registered for a user's UID in a certificate's subject."""


class CertificateAuthenticator:
    """CN is the user, each O a group. TLS has already verified the certificate against the cluster's CA."""

    def __init__(self, lookup: Lookup | None = None, *, accepts_nodes: bool = True) -> None:
        """With `lookup`, the certificates of deleted Nodes are revoked. A server that cannot revoke accepts no node."""
        self._accepts_nodes = accepts_nodes
        self._lookup = lookup
        self._users: dict[tuple[Any, ...], UserInfo] = {}

    def authenticate(self, credentials: Credentials) -> UserInfo | None:
        """Return the certificate's user, or None if there is no certificate."""
        certificate = credentials.peer_certificate
        if not certificate:
            return None
        subject: tuple[Any, ...] = certificate.get("subject", ())
        user = self._users.get(subject)
        if user is None:
            if len(self._users) > 10_000:
                self._users.clear()
            user = self._users[subject] = _user_of(subject)
        if not user.name.startswith(NODE_PREFIX):
            return user
        if not self._accepts_nodes:
            raise UnauthorizedError("this API server does not serve Nodes, so it accepts no node's certificate")
        if self._lookup is not None:
            check_certificate(user, certificate, self._lookup)
        return user


def _user_of(subject: Sequence[Sequence[tuple[str, str]]]) -> UserInfo:
    name = ""
    groups = []
    uids = []
    for attribute in (pair for relative in subject for pair in relative):
        if attribute[0] == "commonName":
            name = attribute[1]
        elif attribute[0] == "organizationName":
            groups.append(attribute[1])
        elif attribute[0] == UID_ATTRIBUTE:
            uids.append(attribute[1])
    if not name:
        raise UnauthorizedError("the client certificate has no common name (CN) to use as the user name")
    if len(uids) > 1 or "" in uids:
        raise UnauthorizedError(
            f"the client certificate's subject must have at most one UID ({UID_ATTRIBUTE}), not empty"
        )
    return UserInfo(name, (*groups, AUTHENTICATED_GROUP), uids[0] if uids else "")


class TokenFileAuthenticator:
    """Static bearer tokens: lines of `token,user,uid,"group1,group2"`. Tokens are kept hashed."""

    def __init__(self, path: Path) -> None:
        self._users = {_digest(token): user for token, user in read_token_file(path).items()}

    def authenticate(self, credentials: Credentials) -> UserInfo | None:
        """Return the token's user, or None if there is no token or it is unknown here."""
        token = credentials.bearer_token
        if not token:
            return None
        if len(token) > MAX_TOKEN_BYTES:
            raise UnauthorizedError(f"the bearer token is longer than {MAX_TOKEN_BYTES} bytes")
        return self._users.get(_digest(token))


def _digest(token: str) -> bytes:
    return hmac.digest(b"windlass-token", token.encode("utf-8", "surrogateescape"), hashlib.sha256)

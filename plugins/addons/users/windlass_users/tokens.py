"""A user is a Secret in kube-system. It has only the hash of the token, so reading it or a backup gives no access."""

import hashlib
import hmac
import re
from base64 import b64decode
from dataclasses import dataclass, fields

from windlass import Credentials, ObjView, UnauthorizedError, UnavailableError, UserInfo
from windlass.clock import rfc3339
from windlass.plugin.apiserver import ServerContext

SYSTEM = "kube-system"
PREFIX = "windlass-user-"
TYPE = "windlass.dev/user"
"""The namespace, the name prefix and the type of a user's Secret."""
NAME = re.compile(r"(?!admin(?![-a-z0-9]))[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?")
"""A DNS label other than `admin`. It cannot be a `system:` name or the email address of an OIDC user."""
TOKEN = re.compile(rf"windlass_({NAME.pattern})_[0-9a-f]{{64}}")
DIGEST = "windlass.dev/token-sha256"
"""In a user's `extra`: the hash of the request's token."""


@dataclass
class User:
    """The data of the Secret. `digest` is '' while the user is being added or removed."""

    name: str
    namespace: str
    role: str
    queue: str
    digest: str = ""
    expires: str = ""
    pattern: str = ""
    """The names of the namespaces that the user may create, such as `pr-*`. The other fields apply to those."""
    level: str = ""
    max_namespaces: str = ""
    namespace_ttl: str = ""
    quota: str = ""
    """The amounts that differ from the default quota, in JSON."""


def user_of(secret: ObjView) -> User:
    """Return the user in a Secret."""
    data = secret.get("data") or {}
    values = (b64decode(data.get(field.name, "")).decode(errors="replace") for field in fields(User)[1:])
    return User(secret["metadata"]["name"].removeprefix(PREFIX), *values)


def digest_of(token: str) -> str:
    """Return the hash of a token. A token has 256 random bits, so it needs no salt."""
    return hashlib.sha256(token.encode()).hexdigest()


class Tokens:
    """The authenticator. It caches nothing, so a revocation applies at once."""

    def __init__(self, server: ServerContext) -> None:
        self._server = server

    def authenticate(self, credentials: Credentials) -> UserInfo | None:
        """Return the token's user, or None for another type of token. Raises 401, or 503 before the cache is loaded."""
        found = TOKEN.fullmatch(credentials.bearer_token)
        if not found:
            return None
        user = UserInfo(found[1], extra={DIGEST: [digest_of(found[0])]})
        if is_token_valid(self._server, user):
            return user
        if self._server.reader.get("namespaces", "", SYSTEM) is None:
            raise UnavailableError("the API server is still loading its store")
        raise UnauthorizedError("the token has expired or was revoked; ask an administrator for a new kubeconfig")


def is_token_valid(server: ServerContext, user: UserInfo) -> bool:
    """Return whether the token that a user presented is the stored one, and has not expired."""
    secret = server.reader.get("secrets", SYSTEM, PREFIX + user.name)
    if secret is None or secret.get("type") != TYPE:
        return False
    stored = user_of(secret)
    is_current = rfc3339(server.clock.now()) < stored.expires
    return is_current and hmac.compare_digest(stored.digest.encode(), user.extra[DIGEST][0].encode())

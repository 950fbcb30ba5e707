"""A user is a Secret in kube-system. It has only the hash of the token, so reading it or a backup gives no access."""

import asyncio
import hashlib
import hmac
import re
from base64 import b64decode
from dataclasses import dataclass, fields
from typing import Any

from windlass import Attributes, Credentials, KindDefinition, ObjView, UnauthorizedError, UnavailableError, UserInfo
from windlass.apis.resources import SECRETS
from windlass.clock import rfc3339
from windlass.plugin.apiserver import ServerContext, Write

SYSTEM, PREFIX, TYPE = "kube-system", "windlass-user-", "windlass.dev/user"
"""The namespace, the name prefix and the type of a user's Secret."""
NAME = re.compile(r"(?!admin(?![-a-z0-9]))[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?")
"""A DNS label other than `admin`. It cannot be a `system:` name or the email address of an OIDC user."""
TOKEN = re.compile(rf"windlass_({NAME.pattern})_[0-9a-f]{{64}}")
DIGEST = "windlass.dev/token-sha256"
"""In a user's `extra`: the hash of the request's token."""
CHECK_SECONDS = 0.5


@dataclass
class User:
    """The data of the Secret. `digest` is '' while the user is being added or removed."""

    name: str
    namespace: str
    role: str
    queue: str
    digest: str = ""
    expires: str = ""


def user_of(secret: ObjView) -> User:
    """Return the user in a Secret."""
    data = secret.get("data") or {}
    values = (b64decode(data.get(field.name, "")).decode(errors="replace") for field in fields(User)[1:])
    return User(secret["metadata"]["name"].removeprefix(PREFIX), *values)


def digest_of(token: str) -> str:
    """Return the hash of a token. A token has 256 random bits, so it needs no salt."""
    return hashlib.sha256(token.encode()).hexdigest()


class Tokens:
    """The authenticator, middleware, controller and commit wrapper. It caches nothing, so a revocation applies at once."""

    def __init__(self, server: ServerContext) -> None:
        self._server = server
        self._requests: dict[asyncio.Task[Any], UserInfo] = {}
        self._has_requests = asyncio.Event()

    def authenticate(self, credentials: Credentials) -> UserInfo | None:
        """Return the token's user, or None for another type of token. Raises 401, or 503 before the cache is loaded."""
        if not (found := TOKEN.fullmatch(credentials.bearer_token)):
            return None
        user = UserInfo(found[1], extra={DIGEST: [digest_of(found[0])]})
        if self._is_valid(user):
            return user
        if self._server.reader.get("namespaces", "", SYSTEM) is None:
            raise UnavailableError("the API server is still loading its store")
        raise UnauthorizedError("the token has expired or was revoked; ask an administrator for a new kubeconfig")

    def _is_valid(self, user: UserInfo) -> bool:
        secret = self._server.reader.get("secrets", SYSTEM, PREFIX + user.name)
        if secret is None or secret.get("type") != TYPE:
            return False
        stored = user_of(secret)
        is_current = rfc3339(self._server.clock.now()) < stored.expires
        return is_current and hmac.compare_digest(stored.digest.encode(), user.extra[DIGEST][0].encode())

    async def process_request(self, req: Any, _resp: Any) -> None:
        """Remember the task of a user's request. It lasts as long as a watch, a log stream or a session does."""
        user = req.context.impersonator or req.context.user
        if DIGEST in user.extra and req.context.parent is None and (task := asyncio.current_task()):
            self._requests[task] = user
            self._has_requests.set()

    async def run(self) -> None:
        """Cancel the requests whose tokens are no longer valid, which closes their connections."""
        while await self._has_requests.wait():
            await self._server.clock.sleep(CHECK_SECONDS)
            for task, user in list(self._requests.items()):
                if task.done() or not self._is_valid(user):
                    task.cancel(f"the token of user {user.name} has expired or was revoked")
                    del self._requests[task]
            if not self._requests:
                self._has_requests.clear()

    def applies_to(self, kind: KindDefinition) -> bool:
        """Return whether the kind is Secret."""
        return kind.resource == SECRETS

    def wrap(self, write: Write) -> None:
        """Raise 403 unless the writer of a user's Secret may impersonate that user, which is what a token allows."""
        if write.new and write.new.get("type") == TYPE and write.namespace == SYSTEM:
            name = write.name.removeprefix(PREFIX)
            self._server.authorize(Attributes(write.user, "impersonate", "", "v1", "users", name=name))

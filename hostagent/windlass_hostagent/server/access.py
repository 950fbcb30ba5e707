"""Authorization for the agent's server.

/healthz is open. Metrics and stats accept bearer tokens, which the API server checks. /trial also accepts the node's
own certificate, which rollouts use. All other paths can run commands or reveal data, so they require the API server's.
"""

from collections.abc import Mapping, Sequence
from typing import Any

import falcon
import falcon.asgi

from windlass import ApiError, ForbiddenError
from windlass.client.delegation import DelegatedAccess
from windlass.errors import UnauthorizedError
from windlass.plugin.interfaces.authn import ADMIN_GROUP, NODE_PREFIX
from windlass.serving.links import link_of
from windlass.serving.websocket import PEER_CERTIFICATE

OPEN_PATHS = frozenset({"/healthz"})
TOKEN_SUBRESOURCES = ("metrics", "stats")
"""The first segments of the paths that accept tokens.

Each is also the subresource of `nodes` that the user must `get`.
"""


def peer_subject(scope: Mapping[str, Any]) -> tuple[str, Sequence[str]]:
    """Return the common name and organisations of the verified client certificate, empty when there is none."""
    certificate = (scope.get("extensions") or {}).get(PEER_CERTIFICATE) or {}
    pairs = [pair for rdn in certificate.get("subject", ()) for pair in rdn]
    name = next((value for key, value in pairs if key == "commonName"), "")
    return name, [value for key, value in pairs if key == "organizationName"]


def check_peer(scope: Mapping[str, Any]) -> None:
    """Require the API server's client certificate. Raises 401 without a certificate, and 403 with another one."""
    name, groups = peer_subject(scope)
    if not name:
        raise UnauthorizedError("a client certificate is required")
    if ADMIN_GROUP not in groups:
        raise ForbiddenError(f"{name} is not allowed to access the host agent")
    _identify(scope, None)


def _identify(scope: Mapping[str, Any], owner: str | None) -> None:
    """Lift the deadline that a connection has until it is authenticated."""
    link = link_of(scope)
    if link is not None:
        link.identify(owner)


class Access:
    """Middleware that authorizes every request. Without `tokens`, only client certificates are accepted."""

    def __init__(self, node_name: str = "", tokens: DelegatedAccess | None = None) -> None:
        self._node_name = node_name
        self._tokens = tokens

    async def process_request(self, req: falcon.asgi.Request, _resp: falcon.asgi.Response) -> None:
        """Raise 401 without valid credentials, 403 without permission, 503 if the API server cannot be reached."""
        if req.path in OPEN_PATHS:
            return
        subresource = req.path.removeprefix("/").partition("/")[0]
        try:
            if self._tokens and subresource in TOKEN_SUBRESOURCES and not peer_subject(req.scope)[0]:
                wanted = {"verb": "get", "resource": "nodes", "subresource": subresource, "name": self._node_name}
                await self._tokens.check(req.auth or "", {"resourceAttributes": wanted})
                _identify(req.scope, "a bearer token")
            elif req.path == "/trial" and peer_subject(req.scope)[0] == f"{NODE_PREFIX}{self._node_name}":
                _identify(req.scope, None)
            else:
                check_peer(req.scope)
        except ApiError as error:
            raise falcon.HTTPError(error.code, description=error.message) from error

"""Ends the watches of a node when its certificate is revoked.

Otherwise it would receive Secrets until they time out.
"""

from functools import partial

import falcon.asgi

from windlass.api.http.request import ApiRequest
from windlass.apiserver.context import Server
from windlass.auth.revocation import check_certificate
from windlass.plugin.interfaces.authn import NODE_PREFIX
from windlass.serving.websocket import PEER_CERTIFICATE


class NodeWatches:
    """Middleware that has a node's certificate checked before each write of its watches."""

    def __init__(self, server: Server) -> None:
        self._lookup = server.backend.cache.lookup

    async def process_request(self, req: ApiRequest, _resp: falcon.asgi.Response) -> None:
        """Set the check if the request is a node's watch."""
        if req.context.verb != "watch":
            return
        user = req.context.impersonator or req.context.user  # a node's ingress controller impersonates
        if user.name.startswith(NODE_PREFIX):
            certificate = (req.scope.get("extensions") or {}).get(PEER_CERTIFICATE) or {}
            req.connection.check_credentials = partial(check_certificate, user, certificate, self._lookup)

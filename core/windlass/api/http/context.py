"""`req.context`: a request's user and attributes, and a client that acts as that user."""

from typing import TYPE_CHECKING, Any

import falcon

from windlass.api.http.paths import ParsedPath
from windlass.plugin.interfaces.authn import ANONYMOUS, Attributes, UserInfo
from windlass.serving.websocket import Receive, Send

if TYPE_CHECKING:
    from windlass.client.client import Client

APP = "windlass.app"
"""ASGI scope key of the application that serves the request."""
PARENT = "windlass.parent"
"""ASGI scope key of the context of the request that issued a subrequest. Nothing sent over the network can set it."""
BEFORE_MERGE = "windlass.before_merge"
"""ASGI scope key with which a subrequest sets `RequestContext.before_merge`."""
LABELS_IF_NEW = "windlass.labels_if_new"
"""ASGI scope key with which a subrequest sets `RequestContext.labels_if_new`."""


class ApiContext(falcon.Context):
    """Filled in by the built-in middleware. A request that is rejected early keeps the defaults for later steps."""

    user: UserInfo = ANONYMOUS
    """The user that the request is authorized as."""
    impersonator: UserInfo | None = None
    """The authenticated user, if the request impersonates `user`."""
    impersonation_mode: str = ""
    """A mode such as `user-info`, if `impersonator` may make only certain requests as `user`."""
    verb: str = ""
    """The Kubernetes verb: get, list, watch, create, update, patch, delete or deletecollection."""
    audit_id: str = ""
    """The value of the response's Audit-Id header."""
    started: float = 0.0
    """The value of `time.perf_counter()` when the request arrived."""
    parsed_path: ParsedPath = ParsedPath("")
    field_selector: str = ""
    scope: dict[str, Any]

    @property
    def parent(self) -> ApiContext | None:
        """The context of the request that issued this subrequest. None for a request from a client."""
        return self.scope.get(PARENT)

    @property
    def attributes(self) -> Attributes:
        """The request as authorizers see it. `resource` is '' for a non-resource path."""
        text, group, version, plural, namespace, name, subresource, _ = self.parsed_path
        return Attributes(
            self.user, self.verb, group, version, plural, subresource, namespace, name, text, self.field_selector
        )

    @property
    def client(self) -> Client:
        """An in-process API client that acts as `user`. Each call is authorized, admitted and seen by middleware."""
        from windlass.client.asgi import InProcessTransport  # noqa: PLC0415 - few requests need a client
        from windlass.client.client import Client  # noqa: PLC0415

        return Client(InProcessTransport(self.subrequest))

    async def subrequest(self, scope: dict[str, Any], receive: Receive, send: Send) -> None:
        """Serve an ASGI request as `user`."""
        await self.scope[APP]({**scope, "client": self.scope.get("client"), PARENT: self}, receive, send)

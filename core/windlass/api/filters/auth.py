"""Authentication and authorization middleware."""

import base64
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

import falcon.asgi

from windlass.api.filters import constrained_impersonation, impersonation
from windlass.api.http.context import PARENT, ApiContext
from windlass.api.http.request import ApiRequest
from windlass.auth.chain import AuthorizerChain
from windlass.errors import ErrorDetails, ForbiddenError, UnauthorizedError
from windlass.plugin.interfaces.authn import ADMIN_GROUP, ANONYMOUS, Attributes, Authenticator, Credentials, UserInfo
from windlass.serving.links import link_of
from windlass.serving.websocket import PEER_CERTIFICATE, bearer_token

ANONYMOUS_PATHS = ("/healthz/", "/livez/", "/readyz/", "/api/v1/namespaces/kube-public/configmaps/cluster-info/")


class Authorization:
    """Rejects requests that the authorizers do not allow."""

    def __init__(self, authorizers: AuthorizerChain) -> None:
        self._authorizers = authorizers
        self.delegated: tuple[str, ...] = ()
        """Prefixes such as `/v2/`, whose routes authorize their requests themselves."""

    async def process_request(self, req: ApiRequest, _resp: falcon.asgi.Response) -> None:
        """Authorize the request. Raises 403."""
        if req.parsed_path.plural or not f"{req.path}/".startswith(self.delegated):
            self.check(req.context.attributes)

    def allows(self, attributes: Attributes) -> bool:
        """Return whether the authorizers allow the action."""
        return bool(self._authorizers.decide(attributes).allowed)

    def check(self, attributes: Attributes) -> None:
        """Raise 403 unless the authorizers allow the action."""
        decision = self._authorizers.decide(attributes)
        if not decision.allowed:
            raise _forbidden(attributes, decision.reason)


class Authentication:
    """Sets `req.context.user`. A subrequest inherits the user of the request that issued it."""

    def __init__(self, authenticators: Sequence[Authenticator], authorization: Authorization) -> None:
        self._authenticators = tuple(authenticators)
        self._authorization = authorization
        self.challenges: dict[str, Callable[..., Awaitable[None]]] = {}
        """What edits a 401, by first path segment. Only these paths accept a token as a Basic password."""

    async def process_request(self, req: ApiRequest, _resp: falcon.asgi.Response) -> None:
        """Authenticate the request and apply its impersonation headers. Raises 400, 401, 403, 405."""
        context = req.context
        parent = req.scope.get(PARENT)
        if parent is not None and parent.user is not ANONYMOUS:
            context.user = parent.user
            context.impersonator = parent.impersonator
            if parent.impersonation_mode:  # otherwise a route that acts for its caller would lift the constraint
                context.impersonation_mode = parent.impersonation_mode
                self._check_constraint(context.attributes, parent.impersonator, parent.impersonation_mode)
        else:
            try:
                context.user = self.identify(_credentials(req, self.challenges))
            except UnauthorizedError:
                if not _may_be_anonymous(req):
                    raise
        if req.has_header_with(impersonation.PREFIX):
            wanted = impersonation.requested(req.scope["headers"])
            if wanted is not None:
                self._impersonate(context, wanted)
        if req.malformed is not None:
            raise req.malformed
        link = link_of(req.scope)
        user = context.user
        if link is not None and user is not ANONYMOUS:  # or the connection would be closed as unauthenticated
            link.identify(None if ADMIN_GROUP in user.groups else user.name)

    def _impersonate(self, context: ApiContext, wanted: UserInfo) -> None:
        if context.impersonation_mode:
            raise ForbiddenError("a request under constrained impersonation cannot impersonate another user")
        try:
            for attributes in impersonation.permissions(context.user, wanted):
                self._authorization.check(attributes)
        except ForbiddenError as denial:
            mode = self._constrained_mode(context, wanted, denial)
            context.impersonation_mode = mode.name
            wanted = mode.user
        context.impersonator = context.impersonator or context.user
        context.user = impersonation.complete(wanted)

    def _constrained_mode(
        self, context: ApiContext, wanted: UserInfo, denial: ForbiddenError
    ) -> constrained_impersonation.Mode:
        """Return the first mode that allows the request. Raises `denial` if no mode allows even the identity."""
        if context.impersonator is not None:  # subrequests would be checked against the first sender's constraints
            raise denial
        for mode in constrained_impersonation.modes(context.user, wanted):
            if not all(map(self._authorization.allows, mode.permissions)):
                continue
            try:
                self._check_constraint(context.attributes, context.user, mode.name)
            except ForbiddenError as error:
                denial = error
            else:
                return mode
        raise denial

    def _check_constraint(self, request: Attributes, sender: UserInfo, mode: str) -> None:
        self._authorization.check(constrained_impersonation.permission_for(request, sender, mode))

    def identify(self, credentials: Credentials) -> UserInfo:
        """Return the user from the first authenticator that recognizes the credentials. Raises 401."""
        for authenticator in self._authenticators:
            user = authenticator.authenticate(credentials)
            if user is not None:
                return impersonation.with_implicit_group(user)
        raise UnauthorizedError("Unauthorized")


def _may_be_anonymous(req: ApiRequest) -> bool:
    """Return whether a request without valid credentials proceeds to authorization.

    Clients test theirs with `/version`.
    """
    if req.path == "/version":
        return not req.header(b"authorization")
    return f"{req.path}/".startswith(ANONYMOUS_PATHS)


def _credentials(req: ApiRequest, challenges: Mapping[str, object]) -> Credentials:
    certificate: Mapping[str, Any] | None = (req.scope.get("extensions") or {}).get(PEER_CERTIFICATE)
    token = ""
    if header := req.header(b"authorization"):
        scheme, _, value = header.partition(" ")
        token = value.strip() if scheme.lower() == "bearer" else ""
        if not token and scheme.lower() == "basic" and req.path.split("/")[1] in challenges:
            with suppress(ValueError):
                token = base64.b64decode(value).partition(b":")[2].decode("ascii").strip()
    if req.is_websocket:
        token = token or bearer_token(req.scope.get("subprotocols") or ())
    return Credentials(certificate or None, token)


def _forbidden(attributes: Attributes, reason: str) -> ForbiddenError:
    if not attributes.resource:
        message = f'forbidden: User "{attributes.user.name}" cannot {attributes.verb} path "{attributes.path}"'
        return ForbiddenError(f"{message}: {reason}" if reason else message)
    resource = attributes.resource + (f"/{attributes.subresource}" if attributes.subresource else "")
    where = f' in the namespace "{attributes.namespace}"' if attributes.namespace else " at the cluster scope"
    qualified = f"{attributes.resource}.{attributes.group}" if attributes.group else attributes.resource
    named = f' "{attributes.name}"' if attributes.name else ""
    message = (
        f'{qualified}{named} is forbidden: User "{attributes.user.name}" cannot {attributes.verb} resource '
        f'"{resource}" in API group "{attributes.group}"{where}'
    )
    details = ErrorDetails(group=attributes.group, kind=attributes.resource, name=attributes.name)
    return ForbiddenError(f"{message}: {reason}" if reason else message, details=details)

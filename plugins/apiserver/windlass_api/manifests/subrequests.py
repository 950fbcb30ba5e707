"""Send requests to this server's own application on behalf of the caller of another request."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Self
from urllib.parse import urlencode

import orjson

from windlass.api.http.app import ApiApp
from windlass.api.http.context import APP, ApiContext
from windlass.api.http.request import ApiRequest
from windlass.apimachinery.types import Obj
from windlass.client.asgi import asgi_scope, call_application
from windlass.client.client import JSON
from windlass.client.messages import HttpRequest, HttpResponse, error_of
from windlass.errors import NotFoundError
from windlass.plugin.interfaces.authn import UserInfo

FORWARDED_HEADERS = ("user-agent", "windlass-fence")


@dataclass(frozen=True, slots=True)
class Caller:
    """Who has sent a request. A release stores it, because it outlasts the request."""

    user: UserInfo
    impersonator: UserInfo | None
    impersonation_mode: str
    address: Sequence[Any] | None
    headers: Mapping[str, str]

    @classmethod
    def of(cls, request: ApiRequest) -> Self:
        """Return the sender of a request."""
        context = request.context
        headers = {name: request.header(name.encode()) for name in FORWARDED_HEADERS}
        return cls(context.user, context.impersonator, context.impersonation_mode, request.scope.get("client"), headers)

    @classmethod
    def from_json(cls, stored: Obj) -> Self:
        """Return the caller of a release's content."""
        impersonator = stored["impersonator"] and UserInfo(**stored["impersonator"])
        user = UserInfo(**stored["user"])
        return cls(user, impersonator, stored["impersonation_mode"], stored["address"], stored["headers"])


class Subrequests:
    """Sends requests to `app` with the permissions that the caller has at that moment."""

    def __init__(self, app: ApiApp, caller: Caller) -> None:
        parent = ApiContext()
        parent.scope = {APP: app, "client": caller.address and tuple(caller.address)}
        parent.user = caller.user
        parent.impersonator = caller.impersonator
        parent.impersonation_mode = caller.impersonation_mode
        self._app = parent.subrequest
        self._headers = caller.headers
        self.client = parent.client

    async def send(self, request: HttpRequest, scope_keys: Mapping[str, object] | None = None) -> HttpResponse:
        """Return a successful response. Raises the ApiError that any other response describes."""
        body = request.body or b""
        headers = {**self._headers, **request.headers}
        scope = asgi_scope(request.method, request.path, urlencode(request.params), headers, body)
        scope.update(scope_keys or {})
        response = HttpResponse(*await call_application(self._app, scope, body))
        if response.status >= 300:
            raise error_of(response)
        return response

    async def get(self, path: str, params: Sequence[tuple[str, str]] = ()) -> Obj:
        """Return the document at a path. Raises ApiError."""
        response = await self.send(HttpRequest("GET", path, params))
        return dict(orjson.loads(response.body))

    async def delete(self, path: str, uid: str, *, dry_run: bool = False, propagation: str = "Background") -> None:
        """Delete an object if it has this UID. Raises ApiError."""
        options = {
            "propagationPolicy": propagation,
            "preconditions": {"uid": uid},
            "dryRun": ["All"] if dry_run else [],
        }
        await self.send(HttpRequest("DELETE", path, (), {"Content-Type": JSON}, orjson.dumps(options)))

    async def discover(self, api_version: str) -> list[Obj]:
        """Return the discovery entries of a version's resources, without subresources. A missing version has none."""
        try:
            document = await self.get(f"/apis/{api_version}" if "/" in api_version else f"/api/{api_version}")
        except NotFoundError:
            return []
        return [entry for entry in document.get("resources") or () if "/" not in entry["name"]]

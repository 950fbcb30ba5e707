"""Send requests to this server's own application on behalf of the caller of another request."""

from collections.abc import Mapping, Sequence
from urllib.parse import urlencode

import orjson

from windlass.api.http.request import ApiRequest
from windlass.apimachinery.types import Obj
from windlass.client.asgi import asgi_scope, call_application
from windlass.client.messages import HttpRequest, HttpResponse, error_of
from windlass.errors import NotFoundError

FORWARDED_HEADERS = ("user-agent", "windlass-fence")


class Subrequests:
    """Sends requests as the user of `parent`."""

    def __init__(self, parent: ApiRequest) -> None:
        self._app = parent.context.subrequest
        self._headers = {name: parent.header(name.encode()) for name in FORWARDED_HEADERS}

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

    async def discover(self, api_version: str) -> list[Obj]:
        """Return the discovery entries of a version's resources, without subresources. A missing version has none."""
        try:
            document = await self.get(f"/apis/{api_version}" if "/" in api_version else f"/api/{api_version}")
        except NotFoundError:
            return []
        return [entry for entry in document.get("resources") or () if "/" not in entry["name"]]

"""The first middleware: assigns the audit id and derives the resource and the verb from the request line."""

import random
import time

import falcon.asgi

from windlass.api.http.paths import CREATED_STREAMS, parse_path
from windlass.api.http.request import ApiRequest
from windlass.errors import ApiError, MethodNotAllowedError

WRITE_VERBS = {"POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}


class RequestInfo:
    """Runs before authentication, so that other middleware can report what a rejected request was for."""

    async def process_request(self, req: ApiRequest, resp: falcon.asgi.Response) -> None:
        """Fill in `req.context`. Raises 400 or 404 for a malformed path."""
        context = req.context
        context.started = time.perf_counter()
        context.audit_id = f"{random.getrandbits(128):032x}"
        resp.set_header("audit-id", context.audit_id)
        req.parsed_path = context.parsed_path = parse_path(req.raw_path)
        req.path = req.parsed_path.text  # Falcon must route by exactly the path that is authorized
        try:
            context.verb = _verb(req)
            if req.scope["query_string"]:
                context.field_selector = req.value("fieldSelector")
        except ApiError as error:
            req.malformed = error


def _verb(req: ApiRequest) -> str:
    """Return the Kubernetes verb. Raises 405 for a method that has none."""
    method = req.method
    path = req.parsed_path
    if path.is_watch:
        if method != "GET":
            raise MethodNotAllowedError(f"a /watch/ path does not allow the method {method}")
        return "watch"
    if path.subresource == "proxy":
        # A WebSocket to a node's agent can run commands, so `get` must not be enough.
        return "create" if req.is_websocket and path.plural == "nodes" else WRITE_VERBS.get(method, "get")
    if method in ("GET", "HEAD"):
        if not path.plural or path.subresource:
            return "create" if path.subresource in CREATED_STREAMS else "get"
        if req.query_string and req.flag("watch"):
            return "watch"
        return "get" if path.name else "list"
    verb = WRITE_VERBS.get(method)
    if verb is None:
        raise MethodNotAllowedError(f"the server does not allow the method {method}")
    return "deletecollection" if verb == "delete" and path.plural and not path.name else verb

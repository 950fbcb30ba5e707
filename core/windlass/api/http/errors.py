"""Falcon's error handler: every exception becomes a Kubernetes Status."""

from typing import Any

import falcon
import falcon.asgi
import orjson

from windlass.aio.escapes import drop_tracebacks
from windlass.aio.fairness import offload
from windlass.api.http.paths import PAGE_NOT_FOUND
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import JSON
from windlass.apimachinery.status import from_status, to_status
from windlass.errors import (
    ApiError,
    ErrorDetails,
    InternalServerError,
    MethodNotAllowedError,
    NotFoundError,
    RequestTimeoutError,
    StoreFullError,
    StoreUnavailableError,
    UnavailableError,
    UnknownOutcomeError,
)
from windlass.logs import get_logger

NOT_ALLOWED = "the server does not allow this method on the requested resource"
MANY_CAUSES = 1000
log = get_logger(__name__)


def as_api_error(error: BaseException) -> ApiError:
    """Return the API error for an exception. An unexpected one becomes a 500 that reveals nothing about it."""
    if isinstance(error, ApiError):
        return error
    retry = ErrorDetails(retry_after_seconds=1)
    if isinstance(error, StoreFullError):  # without a time to retry, clients show it at once
        return UnavailableError(f"nothing was written: {error}")
    if isinstance(error, StoreUnavailableError):
        return UnavailableError(f"the store cannot be reached, nothing was written: {error}", details=retry)
    if isinstance(error, UnknownOutcomeError):
        message = "the store did not confirm the write in time; read the object before trying again"
        return RequestTimeoutError(message, details=retry)
    if isinstance(error, TimeoutError):
        return RequestTimeoutError("the request did not complete within its deadline; it may still have taken effect")
    return InternalServerError("Internal error occurred: search the server log for this response's Audit-Id")


async def handle_error(req: ApiRequest, resp: falcon.asgi.Response, error: Exception, _params: Any) -> None:
    """Replace the response with the Status for an error."""
    failure = _from_falcon(req, error) if isinstance(error, falcon.HTTPError) else as_api_error(error)
    resp.status = failure.code
    if isinstance(error, falcon.HTTPError):
        resp.status = error.status_code
        resp.set_headers(error.headers or {})
        if allowed := resp.get_header("allow"):  # Falcon lists OPTIONS, which has no verb and is always rejected
            resp.set_header("allow", allowed.removesuffix(", OPTIONS"))
    elif failure is not error:
        fields = {"audit_id": req.context.audit_id, "verb": req.context.verb, "path": req.path}
        if failure.code == 500:
            log.error("request_failed", **fields, exc_info=error)
        else:
            log.warning("request_rejected", **fields, code=failure.code, error=str(error))
    resp.stream = resp.sse = None
    resp.delete_header("content-encoding")
    status = await offload(to_status, failure, when=len(failure.details.causes) > MANY_CAUSES)
    resp.data = orjson.dumps(status | {"code": resp.status}) + b"\n"
    resp.content_type = JSON
    if failure.details.retry_after_seconds:
        resp.retry_after = failure.details.retry_after_seconds
    if failure.code == 401:
        resp.set_header("www-authenticate", "Bearer")
    drop_tracebacks(error)  # the frames have the request's body, and any plugin may have made a cycle of them


def _from_falcon(req: ApiRequest, error: falcon.HTTPError) -> ApiError:
    if error.status_code == 405 and not error.description:
        return method_not_allowed(req)
    if isinstance(error, falcon.HTTPRouteNotFound):
        return NotFoundError(PAGE_NOT_FOUND)
    return from_status({"message": error.description or error.title}, error.status_code)


def method_not_allowed(req: ApiRequest) -> MethodNotAllowedError:
    """Return the 405 for a request."""
    if req.parsed_path.plural:
        return MethodNotAllowedError(NOT_ALLOWED)
    return MethodNotAllowedError(f"the server does not allow the method {req.method} on this path")

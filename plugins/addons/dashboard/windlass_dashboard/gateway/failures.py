"""Turns whatever fails in the gateway into a Status whose message a page can show."""

from typing import Any

from aiohttp import web
from aiohttp.typedefs import Handler

from windlass import ApiError, UnavailableError, WindlassError
from windlass.errors import InternalServerError
from windlass.logs import get_logger

log = get_logger(__name__)


@web.middleware
async def report_errors(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Respond to an error as the API server does."""
    try:
        return await handler(request)
    except web.HTTPException:
        raise
    except Exception as error:  # noqa: BLE001 - `status_of` logs it
        status = status_of(error)
        return web.json_response(status, status=status["code"])


def status_of(error: Exception) -> dict[str, Any]:
    """Return an error as a Kubernetes Status. The text of an unexpected one goes to the terminal, not to the page."""
    shown = _as_api_error(error)
    return {"kind": "Status", "status": "Failure", "code": shown.code, "reason": shown.reason, "message": shown.message}


def _as_api_error(error: Exception) -> ApiError:
    if isinstance(error, ApiError):
        return error
    if isinstance(error, WindlassError):  # such as a credential plugin that fails; the page retries a 503
        return UnavailableError(str(error))
    log.error("dashboard_request_failed", exc_info=error)
    return InternalServerError("internal error in `windlass dashboard`; its terminal shows the details")

"""The registry's errors. A response is both a Status and an OCI distribution error, for either kind of client."""

from typing import Any

from windlass import ApiError, NotFoundError, Obj, TooLargeError
from windlass.errors import BadRequestError

DEFAULT_CODES = {403: "DENIED", 404: "NAME_UNKNOWN", 405: "UNSUPPORTED", 413: "SIZE_INVALID", 429: "TOOMANYREQUESTS"}


class InvalidContentError(BadRequestError):
    """400, with a code of the protocol."""

    def __init__(self, oci_code: str, message: str) -> None:
        super().__init__(message)
        self.oci_code = oci_code


class UnknownContentError(NotFoundError):
    """404, with a code of the protocol."""

    def __init__(self, oci_code: str, message: str) -> None:
        super().__init__(message)
        self.oci_code = oci_code


class RangeError(InvalidContentError):
    """416: a chunk does not continue its upload, or a range is outside its blob."""

    code = 416
    reason = "RangeNotSatisfiable"


class ShortageError(ApiError):
    """A write that would succeed with `missing_bytes` more. `cause` completes "An image was removed because"."""

    cause = ""

    def __init__(self, message: str, missing_bytes: int = 1, **options: Any) -> None:
        super().__init__(message, **options)
        self.missing_bytes = missing_bytes


class QuotaError(ShortageError, TooLargeError):
    """413: a namespace's images have reached a limit."""

    cause = "the namespace's images have reached their limit"


class NoSpaceError(ShortageError):
    """507: a control plane's disk has only its reserve left."""

    cause = "a control plane's disk has less free space than `reserve_bytes`"

    code = 507
    reason = "InsufficientStorage"


def body_of(error: ApiError) -> Obj:
    """Return the response for an error."""
    oci_code = getattr(error, "oci_code", DEFAULT_CODES.get(error.code, "UNKNOWN"))
    status = {"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": error.code, "reason": error.reason}
    return {**status, "message": error.message, "errors": [{"code": oci_code, "message": error.message}]}

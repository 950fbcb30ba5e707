"""The exceptions of Windlass.

Every error that can reach an API client is an `ApiError`, with an HTTP code and a Kubernetes reason.
`windlass.apimachinery.status` converts it to and from a `Status` object.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, ClassVar

NAMESPACE_TERMINATING = "NamespaceTerminating"
"""The cause of a create request that was rejected because the namespace is being deleted."""
HIDDEN_OBJECTS = "HiddenObjects"
"""The cause of a 404 for a built-in resource that is not served, although objects of it are stored."""


class WindlassError(Exception):
    """The base class of every error that Windlass raises on purpose."""


class ConfigError(WindlassError):
    """A configuration file, flag or environment variable is invalid. The message names it and says how to fix it."""


class PluginError(WindlassError):
    """A plugin violated its contract. The message names the plugin or, in a conflict, both plugins."""


class RuntimeDriverError(WindlassError):
    """A container runtime operation failed. `reason` is shown in the container's state."""

    def __init__(self, message: str, *, reason: str = "RuntimeError") -> None:
        super().__init__(message)
        self.reason = reason


class NetworkDriverError(WindlassError):
    """A network driver could not attach, check or detach a sandbox."""


class NetworkInUseError(NetworkDriverError):
    """The node's network is in use by another node on this machine. The caller must not clean it up."""


class VolumeDriverError(WindlassError):
    """A volume operation failed. `reason` is the reason of the resulting Event."""

    def __init__(self, message: str, *, reason: str = "FailedMount") -> None:
        super().__init__(message)
        self.reason = reason


class BackupError(WindlassError):
    """A backup cannot be taken, read or restored. The message gives the cause and the fix."""


class CompactedError(WindlassError):
    """A watch requested history that the store has compacted. List again."""


class StoreUnavailableError(WindlassError):
    """The store was not reachable within the deadline. Nothing is known to have been written."""


class StoreFullError(StoreUnavailableError):
    """The store's disk is full, and it keeps its last space for more urgent writes, such as deletions."""


class UnusableStoreError(StoreUnavailableError):
    """The store cannot be used until an administrator acts, so a retry is pointless. The message says what to do."""


class CorruptStoreError(UnusableStoreError):
    """The store's file is damaged. `windlass restore --force` moves it aside."""


class UnknownOutcomeError(WindlassError):
    """A commit was sent, its response was lost, and the store could not determine in time whether it succeeded."""


class RevisionMismatchError(WindlassError):
    """A conditional store operation found the key at another revision, or did not find it."""


class KeyExistsError(WindlassError):
    """A store `create` found that the key already exists."""


class GuardError(WindlassError):
    """A guarded commit found the guard at another revision: the writer has lost its leadership."""


@dataclass(frozen=True, slots=True)
class FieldError:
    """A validation error of one field.

    `reason` is a Kubernetes cause: FieldValueRequired, FieldValueInvalid, FieldValueNotSupported, FieldValueForbidden,
    FieldValueDuplicate, FieldValueTooLong or FieldValueTypeInvalid. `field` is a path such as
    `spec.containers[0].image`. `message` is the text that kubectl prints after the path.
    """

    field: str
    message: str
    reason: str = "FieldValueInvalid"


@dataclass(slots=True)
class ErrorDetails:
    """The `details` of a `Status`."""

    group: str = ""
    kind: str = ""
    name: str = ""
    uid: str = ""
    causes: Sequence[FieldError] = field(default_factory=tuple)
    retry_after_seconds: int = 0


class ApiError(WindlassError):
    """An API request failed. Raise one of the subclasses, which set `code` and `reason`."""

    code: ClassVar[int] = 500
    reason: ClassVar[str] = "InternalError"
    hint = ""
    """Advice on how to correct a manifest, one item per line. Only the manifests endpoint sets it."""

    def __init__(
        self, message: str, *, details: ErrorDetails | None = None, metadata: dict[str, Any] | None = None
    ) -> None:
        super().__init__(message)
        self.message = message
        self.details = details or ErrorDetails()
        self.metadata = metadata or {}

    def has_cause(self, reason: str) -> bool:
        """Return whether one of the causes has that reason."""
        return any(cause.reason == reason for cause in self.details.causes)

    @property
    def namespace_is_going(self) -> bool:
        """Whether the request was rejected because its namespace is terminating or deleted. A retry cannot succeed."""
        gone = self.code == 404 and self.details.kind == "namespaces"
        return gone or self.has_cause(NAMESPACE_TERMINATING)


class BadRequestError(ApiError):
    """400: the request is malformed."""

    code = 400
    reason = "BadRequest"


class UnauthorizedError(ApiError):
    """401: the caller is not authenticated."""

    code = 401
    reason = "Unauthorized"


class ForbiddenError(ApiError):
    """403: the caller is authenticated, but the request is not allowed."""

    code = 403
    reason = "Forbidden"


class NotFoundError(ApiError):
    """404: the object or resource does not exist."""

    code = 404
    reason = "NotFound"


class MethodNotAllowedError(ApiError):
    """405: the resource does not support the verb."""

    code = 405
    reason = "MethodNotAllowed"


class NotAcceptableError(ApiError):
    """406: no available representation matches the Accept header."""

    code = 406
    reason = "NotAcceptable"


class AlreadyExistsError(ApiError):
    """409: an object of that name already exists."""

    code = 409
    reason = "AlreadyExists"


class ConflictError(ApiError):
    """409: the object has changed since the caller read it, or a precondition failed."""

    code = 409
    reason = "Conflict"


class GoneError(ApiError):
    """410: the resourceVersion or continue token is older than the retained history."""

    code = 410
    reason = "Expired"


class TooLargeError(ApiError):
    """413: the body, the object or the patch exceeds a size limit."""

    code = 413
    reason = "RequestEntityTooLarge"


class UnsupportedMediaTypeError(ApiError):
    """415: the endpoint does not accept the body's media type."""

    code = 415
    reason = "UnsupportedMediaType"


class InvalidError(ApiError):
    """422: the object is well formed, but has invalid fields. `details.causes` lists all of them."""

    code = 422
    reason = "Invalid"


class TooManyRequestsError(ApiError):
    """429: retry after `details.retry_after_seconds`."""

    code = 429
    reason = "TooManyRequests"


class InternalServerError(ApiError):
    """500: a bug in Windlass or in a plugin."""


class UnavailableError(ApiError):
    """503: the store or a backend is unreachable. Nothing was written."""

    code = 503
    reason = "ServiceUnavailable"


class RequestTimeoutError(ApiError):
    """504: the deadline passed, and the outcome is unknown."""

    code = 504
    reason = "Timeout"

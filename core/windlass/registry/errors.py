"""The registry's errors, with Kubernetes' messages. kubectl and controllers match on some of them."""

from collections.abc import Sequence

from windlass.apimachinery.scheme import KindDefinition
from windlass.errors import (
    AlreadyExistsError,
    BadRequestError,
    ConflictError,
    ErrorDetails,
    FieldError,
    ForbiddenError,
    GoneError,
    InvalidError,
    NotFoundError,
    RequestTimeoutError,
)

MODIFIED = "the object has been modified; please apply your changes to the latest version and try again"


def _details(kind: KindDefinition, name: str) -> ErrorDetails:
    return ErrorDetails(group=kind.group, kind=kind.plural, name=name)


def not_found(kind: KindDefinition, name: str) -> NotFoundError:
    """Return the 404 for a missing object."""
    return NotFoundError(f'{kind.resource.qualified} "{name}" not found', details=_details(kind, name))


def already_exists(kind: KindDefinition, name: str) -> AlreadyExistsError:
    """Return the 409 for a create whose name is taken."""
    return AlreadyExistsError(f'{kind.resource.qualified} "{name}" already exists', details=_details(kind, name))


def conflict(kind: KindDefinition, name: str, why: str = MODIFIED) -> ConflictError:
    """Return the 409 for a write to an object that has changed or fails a precondition."""
    return ConflictError(
        f'Operation cannot be fulfilled on {kind.resource.qualified} "{name}": {why}', details=_details(kind, name)
    )


def forbidden(kind: KindDefinition, name: str, why: str) -> ForbiddenError:
    """Return the 403 for a write that is not allowed, regardless of the user's permissions."""
    return ForbiddenError(f'{kind.resource.qualified} "{name}" is forbidden: {why}', details=_details(kind, name))


def invalid(kind: KindDefinition, name: str, causes: Sequence[FieldError]) -> InvalidError:
    """Return the 422 that lists all invalid fields."""
    listed = list(
        dict.fromkeys(f"{cause.field}: {cause.message}" if cause.field else cause.message for cause in causes)
    )
    text = listed[0] if len(listed) == 1 else f"[{', '.join(listed)}]"
    qualified = f"{kind.kind}.{kind.group}" if kind.group else kind.kind
    details = ErrorDetails(group=kind.group, kind=kind.kind, name=name, causes=tuple(dict.fromkeys(causes)))
    return InvalidError(f'{qualified} "{name}" is invalid: {text}', details=details)


def invalid_option(options: str, cause: FieldError) -> InvalidError:
    """Return the 422 for a request option. `options` is the type that declares it, such as `DeleteOptions`."""
    details = ErrorDetails("meta.k8s.io", options, causes=(cause,))
    return InvalidError(f'{options}.meta.k8s.io "" is invalid: {cause.field}: {cause.message}', details=details)


def cannot_handle(kind: KindDefinition, why: str, causes: Sequence[FieldError] = ()) -> BadRequestError:
    """Return the 400 for a body that is not an object of this kind."""
    return BadRequestError(
        f'{kind.kind} in version "{kind.version}" cannot be handled as a {kind.kind}: {why}',
        details=ErrorDetails(causes=tuple(causes)),
    )


def expired(message: str, continue_: str = "") -> GoneError:
    """Return the 410 for an expired revision. `continue_` is a token that resumes the list without consistency."""
    return GoneError(message, metadata={"continue": continue_} if continue_ else None)


def too_large_resource_version(requested: int, current: int) -> RequestTimeoutError:
    """Return the error for a resourceVersion that this server did not reach within its deadline."""
    return RequestTimeoutError(
        f"Too large resource version: {requested}, current: {current}",
        details=ErrorDetails(
            causes=(FieldError("", "Too large resource version", "ResourceVersionTooLarge"),), retry_after_seconds=1
        ),
    )

"""What the boundary and the host agent both need for the errors of volume drivers."""

import traceback
from collections.abc import Iterator
from contextlib import contextmanager

from windlass.aio.escapes import describe
from windlass.errors import VolumeDriverError
from windlass.plugin.interfaces.volume_secrets import class_secret

MIN_SECRET_LENGTH = 4
"""Shorter values of a Secret, such as a port, would match all over a message."""


class UnknownOutcomeError(VolumeDriverError):
    """A driver timed out or raised an unexpected exception, so the call may have taken effect."""


class RedactedError(Exception):
    """Takes the place of an unexpected exception that quotes a Secret."""


def redact(text: str) -> str:
    """Remove the values of the current StorageClass's Secret from a driver's message."""
    values = {value.strip() for value in class_secret().values() if len(value.strip()) >= MIN_SECRET_LENGTH}
    quoted = {repr(value)[1:-1] for value in values}
    for value in sorted(values | quoted, key=len, reverse=True):
        text = text.replace(value, "[redacted]")
    return text


def quotes_secret(error: BaseException) -> bool:
    """Return whether an exception or one of its causes shows the current StorageClass's Secret."""
    if not class_secret():
        return False
    shown = "".join([repr(error), *traceback.format_exception(error)])
    return redact(shown) != shown


@contextmanager
def redacting(expected: tuple[type[Exception], ...]) -> Iterator[None]:
    """Keep the Secret out of the exceptions that the boundary logs and publishes. The agent redacts the others."""
    try:
        yield
    except (Exception, SystemExit) as error:
        if isinstance(error, expected) or not quotes_secret(error):
            raise
        raise RedactedError(redact(describe(error))) from None

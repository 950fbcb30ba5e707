"""The failures of a pull. Their messages reach Events, so they contain no credentials and no signed URL."""

from windlass import RuntimeDriverError

REASON = "ErrImagePull"
MAX_QUOTE = 300


class RegistryError(RuntimeDriverError):
    """A server did not provide an image. Another server may."""

    def __init__(self, message: str) -> None:
        super().__init__(message, reason=REASON)


class RejectedError(RegistryError):
    """A server responded with an error that a repetition would not change."""


class UnreachableError(RegistryError):
    """No connection to a server could be opened."""


class NoTlsError(RegistryError):
    """A server does not speak TLS."""


class TransientError(RegistryError):
    """A request may succeed later. `retry_after_seconds` is the wait that the server requested."""

    def __init__(self, message: str, retry_after_seconds: float = 0.0) -> None:
        super().__init__(message)
        self.retry_after_seconds = retry_after_seconds


def quoted(text: object) -> str:
    """Return a server's text as one short line that is safe to print."""
    return "".join(char if char.isprintable() else " " for char in str(text)[:MAX_QUOTE]).strip()

"""The credentials of a StorageClass, for its volume driver.

A class names a Secret with two parameters. The Secret accompanies each call as context, so it is in no argument that a
driver might log or store, and the methods of a driver that needs none have no parameter for it.
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from types import MappingProxyType

SECRET_NAME = "windlass.dev/secret-name"  # noqa: S105 - a key
"""The StorageClass parameter with the name of the driver's Secret."""
SECRET_NAMESPACE = "windlass.dev/secret-namespace"  # noqa: S105 - a key
"""The StorageClass parameter with the namespace of the driver's Secret."""
_current: ContextVar[Mapping[str, str]] = ContextVar("class_secret", default=MappingProxyType({}))


def class_secret() -> Mapping[str, str]:
    """Return the decoded Secret of the StorageClass for which a driver is being called.

    Call it in the driver's coroutine, not in a thread. It is empty if the class names no Secret. It can also be empty
    for a mounted volume while the API server is down, so unpublishing and unstaging must work without it. Bytes that
    are not UTF-8 are decoded with `surrogateescape`.
    """
    return _current.get()


@contextmanager
def using_secret(secret: Mapping[str, str]) -> Iterator[None]:
    """Provide a Secret to the driver calls in the block. The agent uses this, and so do tests."""
    token = _current.set(secret)
    try:
        yield
    finally:
        _current.reset(token)

"""Calls to volume and network drivers, which may be third-party. Each has a timeout."""

import asyncio
import traceback
from collections.abc import Awaitable
from typing import TypeVar

from windlass import NetworkDriverError, VolumeDriverError
from windlass.logs import get_logger
from windlass.plugin.interfaces.volume_secrets import class_secret

T = TypeVar("T")
MOUNT_SECONDS = 120.0
PROVISION_SECONDS = 600.0
"""The timeout of calls that may copy a volume."""
NETWORK_SECONDS = 240.0
"""The kubelet's limit for a sandbox. A chain of CNI plugins may take a minute each."""
MIN_SECRET_LENGTH = 4
"""Shorter values of a Secret, such as a port, would match all over a message."""
log = get_logger(__name__)


class UnknownOutcomeError(VolumeDriverError):
    """A driver timed out or raised an unexpected exception, so the call may have taken effect."""


def redact(text: str) -> str:
    """Remove the values of the current StorageClass's Secret from a driver's message."""
    values = {value.strip() for value in class_secret().values() if len(value.strip()) >= MIN_SECRET_LENGTH}
    quoted = {repr(value)[1:-1] for value in values}
    for value in sorted(values | quoted, key=len, reverse=True):
        text = text.replace(value, "[redacted]")
    return text


async def without_secret(work: Awaitable[T]) -> T:
    """Await a driver's call, and replace an error that quotes its Secret: errors become logs and tenants' Events."""
    try:
        return await work
    except Exception as error:
        shown = "".join([repr(error), *traceback.format_exception(error)]) if class_secret() else ""
        if redact(shown) == shown:
            raise
        if isinstance(error, VolumeDriverError):
            raise VolumeDriverError(redact(str(error)), reason=error.reason) from None
        raise UnknownOutcomeError(redact(f"the driver failed: {error!r}")) from None


async def call_driver(work: Awaitable[T], seconds: float) -> T:
    """Await a volume driver's call. Raises the driver's VolumeDriverError, or UnknownOutcomeError."""
    try:
        async with asyncio.timeout(seconds):
            return await without_secret(work)
    except VolumeDriverError:
        raise
    except TimeoutError as error:
        raise UnknownOutcomeError("timed out") from error
    except Exception as error:
        log.exception("volume_driver_failed")
        raise UnknownOutcomeError(f"the driver failed: {error!r}") from error


async def call_network(work: Awaitable[T]) -> T:
    """Await a network driver's call. Raises NetworkDriverError."""
    try:
        async with asyncio.timeout(NETWORK_SECONDS):
            return await work
    except TimeoutError as error:
        raise NetworkDriverError(f"the network driver did not respond within {NETWORK_SECONDS:g} s") from error

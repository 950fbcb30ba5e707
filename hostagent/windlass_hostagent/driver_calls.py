"""Calls to volume and network drivers, which may be third-party. Each has a timeout."""

import asyncio
from collections.abc import Awaitable

from windlass import NetworkDriverError, VolumeDriverError
from windlass.logs import get_logger
from windlass.plugin.isolation.volume_errors import UnknownOutcomeError, quotes_secret, redact

MOUNT_SECONDS = 120.0
PROVISION_SECONDS = 600.0
"""The timeout of calls that may copy a volume."""
NETWORK_SECONDS = 240.0
"""The kubelet's limit for a sandbox. A chain of CNI plugins may take a minute each."""
log = get_logger(__name__)


async def without_secret[T](work: Awaitable[T]) -> T:
    """Await a driver's call, and replace an error that quotes its Secret: errors become logs and tenants' Events."""
    try:
        return await work
    except Exception as error:
        if not quotes_secret(error):
            raise
        if isinstance(error, VolumeDriverError) and not isinstance(error, UnknownOutcomeError):
            raise VolumeDriverError(redact(str(error)), reason=error.reason) from None
        raise UnknownOutcomeError(redact(f"the driver failed: {error!r}")) from None


async def call_driver[T](work: Awaitable[T], seconds: float) -> T:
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


async def call_network[T](work: Awaitable[T]) -> T:
    """Await a network driver's call. Raises NetworkDriverError."""
    try:
        async with asyncio.timeout(NETWORK_SECONDS):
            return await work
    except TimeoutError as error:
        raise NetworkDriverError(f"the network driver did not respond within {NETWORK_SECONDS:g} s") from error

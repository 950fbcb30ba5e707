"""Forwards a driver's notifications of damage to the loop that repairs it."""

import asyncio
from collections.abc import Callable

from windlass import Clock, NetworkDriverError
from windlass.logs import get_logger
from windlass.plugin.interfaces.network import DamageWatching

RETRY_SECONDS = 5.0
log = get_logger(__name__)


async def follow_damage(driver: object, clock: Clock, on_damage: Callable[[], None]) -> None:
    """Call `on_damage` for each notification, until cancelled.

    Without notifications, only the periodic check remains.
    """
    while isinstance(driver, DamageWatching):
        try:
            async for _ in driver.watch_damage():
                on_damage()
            break
        except NetworkDriverError as error:
            log.warning("damage_not_watched", error=str(error), retry_seconds=RETRY_SECONDS)
            await clock.sleep(RETRY_SECONDS)
    await asyncio.Event().wait()

"""The daemon's events that can free a name, or change a network."""

import json
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress

from windlass_runtime.docker import translate
from windlass_runtime.docker.engine import NotFound
from windlass_runtime.docker.presence.listing import POD_UID
from windlass_runtime.docker.presence.neighbours import GATEWAY
from windlass_runtime.docker.sdk import SdkEngine

FILTERS = {
    "type": ["container", "network"],
    "event": ["create", "start", "die", "destroy", "rename", "connect", "disconnect"],
}


async def changes(engine: SdkEngine, node_name: str) -> AsyncGenerator[str]:
    """Yield as `PresenceProviding.presence_changes`.

    A sync's own steps are left out, or a failing one would never rest.
    """
    async with aclosing(engine.messages("/events", {"filters": json.dumps(FILTERS)})) as messages:
        async for message in messages:
            attributes = message.get("Actor", {}).get("Attributes") or {}
            has_exited = message.get("Action") == "die"
            if message.get("Action") in ("connect", "disconnect"):
                if await _is_running(engine, attributes["container"]):
                    yield ""
            elif attributes.get(translate.NODE) == node_name:
                if has_exited:
                    yield attributes.get(POD_UID, "")
            elif has_exited or GATEWAY not in attributes:
                yield ""


async def _is_running(engine: SdkEngine, container_id: str) -> bool:
    """Inspect a container. That also waits for its lock, after which the daemon's list shows the change."""
    with suppress(NotFound):
        attrs = await engine.inspect_container(container_id)
        return bool(attrs["State"]["Running"])
    return False

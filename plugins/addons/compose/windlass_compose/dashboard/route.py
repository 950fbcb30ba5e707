"""The route of the page. It only reads, as the caller."""

import asyncio
import importlib
from typing import Any

from windlass import Clock

PATH = "/compose.windlass.dev/projects"


class ProjectsRoute:
    """The Falcon resource."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock

    async def on_get(self, req: Any, resp: Any) -> None:
        """Respond with the projects of one namespace, or of all."""
        # Imported by the first request, and in a thread, because that takes a few tenths of a second.
        module = await asyncio.to_thread(importlib.import_module, "windlass_compose.dashboard.projects")
        resp.media = await module.read_projects(req.context.client, req.get_param("namespace") or "", self._clock.now())
        resp.cache_control = ["no-store"]

"""The route of the page, and the permission to call it. It only reads, as the caller."""

import asyncio
import importlib
from typing import Any

from windlass import Attributes, Clock, Decision, ObjectReader, UserInfo
from windlass.plugin.interfaces.authn import AUTHENTICATED_GROUP, Rules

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


class ProjectsAuthorizer:
    """Lets every authenticated user call the route. Each read that it makes is authorized separately."""

    def authorize(self, attributes: Attributes, _reader: ObjectReader) -> Decision:
        """Allow that one request, and defer all others."""
        is_route = attributes.path == PATH and attributes.verb == "get" and not attributes.resource
        return Decision(True if is_route and AUTHENTICATED_GROUP in attributes.user.groups else None)

    def rules(self, user: UserInfo, _namespace: str, _reader: ObjectReader) -> Rules:
        """Return the permission for `kubectl auth can-i --list`."""
        rule = {"verbs": ["get"], "nonResourceURLs": [PATH]}
        return Rules(non_resource=[rule] if AUTHENTICATED_GROUP in user.groups else [])

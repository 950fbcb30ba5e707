"""The route at which a member, who cannot read targets, finds out whether a Job's message would be sent."""

from typing import Any

from windlass import Attributes
from windlass.plugin.apiserver import ServerContext
from windlass_notify.names import TARGETS, namespaces_of

PATH = "/notify.windlass.dev/namespaces/{namespace}"


class RecipientsRoute:
    """The Falcon resource."""

    authorizes_requests = True

    def __init__(self, server: ServerContext) -> None:
        self._server = server

    async def on_get(self, req: Any, resp: Any, namespace: str) -> None:
        """Respond with the names of a namespace's targets, and the number of the cluster's."""
        self._server.authorize(Attributes(req.context.user, "create", "batch", "v1", "jobs", namespace=namespace))
        stored = (await self._server.client.list(TARGETS))["items"]
        targets = [target for target in stored if not target.get("spec", {}).get("heartbeat")]
        resp.media = {
            "targets": [target["metadata"]["name"] for target in targets if namespace in namespaces_of(target)],
            "clusterTargets": len([target for target in targets if not namespaces_of(target)]),
        }


def build(server: ServerContext) -> dict[str, object]:
    """Return the route by its path."""
    return {PATH: RecipientsRoute(server)}

"""`GET /pod-phases/NAMESPACE` counts the pods in each phase, if the caller may list them."""

from collections import Counter

import windlass
from windlass.client import Client
from windlass.typed import PODS


class PodPhases:
    """A Falcon resource."""

    async def on_get(self, req, resp, namespace):
        client: Client = req.context.client
        pods = await client.list(PODS, namespace)
        phases = Counter(pod["status"]["phase"] for pod in pods["items"])
        resp.media = {"user": req.context.user.name, "phases": phases}


@windlass.hookimpl
def register_routes():
    return [windlass.DriverRegistration("pod-phases", lambda _context: {"/pod-phases/{namespace}": PodPhases()})]

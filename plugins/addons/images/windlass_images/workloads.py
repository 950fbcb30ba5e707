"""The kinds whose objects name images."""

from windlass import NotFoundError, Obj
from windlass.apis.resources import RELEASES
from windlass.client import Client, list_pages
from windlass.errors import HIDDEN_OBJECTS

WORKLOADS = {
    "/apis/batch/v1": ("cronjobs", "jobs"),
    "/apis/apps/v1": ("deployments", "statefulsets", "daemonsets", "replicasets", "controllerrevisions"),
    "/api/v1": ("replicationcontrollers", "podtemplates", "pods"),
}
"""Owners come before what they create, so that a reference that moves during the search is still found."""


async def list_releases(client: Client) -> list[Obj]:
    """Return the kept releases of all namespaces, or none if the server lacks that kind. Raises ApiError."""
    try:
        return [release async for page in list_pages(client, RELEASES) for release in page["items"]]
    except NotFoundError as error:
        if error.has_cause(HIDDEN_OBJECTS):  # the kind's plugin is blocked, and its objects may return
            raise
        return []

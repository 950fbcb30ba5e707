"""Matches Services and pods by selector."""

from collections.abc import Mapping
from typing import Any

from windlass import Obj
from windlass.client import Informer, own_key
from windlass.objects import Selection, from_labels

SELECTING = "selecting"


def selects_pods(service: Mapping[str, Any]) -> bool:
    """Return whether a Service's endpoints are computed from its selector."""
    spec = service.get("spec") or {}
    return bool(spec.get("selector")) and spec.get("type") != "ExternalName"


def _selections(service: Mapping[str, Any]) -> list[Selection]:
    if not selects_pods(service):
        return []
    return [Selection(from_labels(service["spec"]["selector"]), (service["metadata"]["namespace"],))]


class ServiceSelection:
    """Reads the caches of Services and pods."""

    def __init__(self, services: Informer, pods: Informer) -> None:
        self._services = services
        self._pods = pods
        services.add_selector_index(SELECTING, _selections)
        services.add_index(SELECTING, lambda service: [SELECTING] if selects_pods(service) else [])
        self.selecting_services = services.index_values(SELECTING)
        """A live view that is empty while no Service selects pods."""

    def services_of(self, pod: Obj) -> list[str]:
        """Return the keys of the Services that select a pod."""
        found = self._services.selecting(SELECTING, pod["metadata"]["namespace"], pod["metadata"].get("labels"))
        return [key for service in found for key in own_key(service)]

    async def pods_of(self, service: Mapping[str, Any]) -> list[Obj]:
        """Return the pods of a Service that `selects_pods`."""
        return await self._pods.select_in_slices(_selections(service)[0])

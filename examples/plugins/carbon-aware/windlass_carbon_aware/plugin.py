"""Defers pods that can wait while the grid's carbon intensity is above a limit.

[plugins.config.carbon-aware]
limit_grams_per_kwh = 200
"""

from collections.abc import Mapping, Sequence
from typing import Any

import marshmallow

from windlass import SchedulerPluginRegistration, hookimpl
from windlass.apis.resources import CONFIGMAPS
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass.plugin.interfaces.scheduler import SKIP, ClusterEvent, Code, PluginStatus, SchedulerHandle

FLEXIBLE = "carbon-aware.example.com/flexible"
NAMESPACE = "kube-system"
NAME = "carbon-intensity"
KEY = "grams-per-kwh"


class Section(marshmallow.Schema):
    """The plugin's configuration."""

    limit_grams_per_kwh = marshmallow.fields.Float(load_default=200.0)


class CarbonAware:
    """Watches one ConfigMap, and requeues the waiting pods when it changes."""

    def __init__(self, config: Mapping[str, Any]) -> None:
        self._limit = config["limit_grams_per_kwh"]
        self._config_maps: Any = None

    async def start(self, handle: SchedulerHandle) -> None:
        """Wait until the intensity is known."""
        self._config_maps = handle.informers.informer(CONFIGMAPS)
        await self._config_maps.wait_synced()

    def events_to_register(self) -> Sequence[ClusterEvent]:
        """Return the events that may make a waiting pod schedulable."""
        return [ClusterEvent(CONFIGMAPS, lambda _pod, old, new: _is_ours(new or old or {}))]

    def pre_filter(self, pod: PodInfo, nodes: Any) -> PluginStatus:  # noqa: ARG002 - power is the same everywhere
        """Reject a flexible pod while the intensity is above the limit, and skip otherwise."""
        if pod.requirements.labels.get(FLEXIBLE) != "true":
            return SKIP
        grams = _grams(self._config_maps.get(NAMESPACE, NAME))
        if grams <= self._limit:
            return SKIP
        why = f"waiting for lower carbon intensity: {grams:g} g/kWh exceeds the limit of {self._limit:g}"
        return PluginStatus(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, why)


def _is_ours(config_map: Mapping[str, Any]) -> bool:
    metadata = config_map.get("metadata", {})
    return (metadata.get("namespace"), metadata.get("name")) == (NAMESPACE, NAME)


def _grams(config_map: Mapping[str, Any] | None) -> float:
    """Return the intensity, or 0 if it is unknown, so that no pod waits forever."""
    try:
        return float((config_map or {}).get("data", {}).get(KEY, 0))
    except ValueError:
        return 0.0


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's configuration section."""
    return {"section": "carbon-aware", "schema": Section}


@hookimpl
def register_scheduler_plugins() -> Sequence[SchedulerPluginRegistration]:
    """Register the policy."""
    return [SchedulerPluginRegistration("CarbonAware", CarbonAware)]

"""Cluster events for objects that plugins depend on and that are not in the node table."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

from windlass.plugin.interfaces.scheduler import ClusterEvent
from windlass_scheduler.framework.profiles import Profile
from windlass_scheduler.framework.tracking import Change, ClusterTracker

if TYPE_CHECKING:
    from windlass.client import InformerFactory


def follow_events(profile: Profile, tracker: ClusterTracker, informers: InformerFactory) -> list[Callable[[], None]]:
    """When one of a plugin's objects changes, invalidate its results and retry the pods that may now fit.

    Return the functions that remove the handlers.
    """

    def handler(plugin: str, event: ClusterEvent) -> Callable[..., None]:
        def on_event(_event_type: str, old: Mapping[str, Any] | None, new: Mapping[str, Any] | None) -> None:
            profile.planner.invalidate(plugin)
            tracker.record_change(Change(plugin, event.queueing_hint, old, new))

        return on_event

    return [
        informers.informer(event.resource).on_event(handler(name, event)) for name, event in profile.framework.events()
    ]

"""Profiles: a pod's `spec.schedulerName` selects the plugins, weights and options that schedule it.

All profiles share the node table and the queue. `default-scheduler` is always one of them.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from windlass.errors import PluginError
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass.plugin.interfaces.scheduler import PluginStatus, SchedulerPluginRegistration
from windlass_scheduler.framework.batch import BatchPlanner
from windlass_scheduler.framework.binding import Binder
from windlass_scheduler.framework.cache.podinfo import DEFAULT_SCHEDULER_NAME, scheduler_name_of
from windlass_scheduler.framework.runtime import Framework, load_plugins

Sections = Mapping[str, Mapping[str, Any]]


def load_frameworks(
    registrations: Sequence[SchedulerPluginRegistration], config: Mapping[str, Any]
) -> dict[str, Framework]:
    """Build each profile's plugins from `plugins`, overridden by `profiles.NAME.plugins`.

    Raises PluginError if `load_plugins` rejects a profile, or if the profiles use different QueueSort plugins.
    """
    wanted: dict[str, Sections] = {DEFAULT_SCHEDULER_NAME: {}}
    wanted |= {name: profile.get("plugins") or {} for name, profile in (config.get("profiles") or {}).items()}
    frameworks = {}
    for name, sections in wanted.items():
        try:
            frameworks[name] = Framework(
                load_plugins(registrations, merged_sections(config.get("plugins") or {}, sections))
            )
        except PluginError as error:
            raise PluginError(f"scheduler profile {name!r}: {error}") from error
    sorters = {framework.sorter_name for framework in frameworks.values()}
    if len(sorters) > 1:
        found = ", ".join(sorted(name or "the built-in order" for name in sorters))
        raise PluginError(f"scheduler profiles share one queue and must use the same queue_sort plugin: {found}")
    return frameworks


def merged_sections(general: Sections, special: Sections) -> Sections:
    """Return the plugins' sections, with the options of `special` overriding those of `general`."""
    return {name: {**general.get(name, {}), **special.get(name, {})} for name in {**general, **special}}


@dataclass(frozen=True, slots=True)
class Profile:
    """The components that schedule and bind the pods of one `schedulerName`."""

    framework: Framework
    planner: BatchPlanner
    binder: Binder


class Profiles:
    """All profiles, by name."""

    def __init__(self, profiles: Mapping[str, Profile]) -> None:
        self._profiles = profiles

    def names(self) -> list[str]:
        """Return the profiles' names."""
        return list(self._profiles)

    def all(self) -> Iterable[Profile]:
        """Return all profiles."""
        return self._profiles.values()

    def of(self, pod: PodInfo) -> Profile:
        """Return a waiting pod's profile."""
        return self._profiles[pod.requirements.scheduler_name]

    def queue_sort(self, pod: PodInfo) -> Any:
        """Return the pod's sort key in the queue."""
        return self.of(pod).framework.queue_sort(pod)

    def pre_enqueue(self, pod: PodInfo) -> PluginStatus:
        """Return whether the pod may enter the queue."""
        return self.of(pod).framework.pre_enqueue(pod)

    def shares_devices(self, obj: Mapping[str, Any]) -> bool:
        """Return whether a pod's profile chooses devices for shares."""
        profile = self._profiles.get(scheduler_name_of(obj))
        return profile is not None and profile.framework.has("choose_device")

    def equivalence_keys(self, obj: Mapping[str, Any]) -> Sequence[str]:
        """Return a pod's equivalence keys for its profile's plugins. A pod of another scheduler has none."""
        profile = self._profiles.get(scheduler_name_of(obj))
        return profile.framework.equivalence_keys(obj) if profile is not None else ()

"""The built-in scheduler plugins by name."""

from collections.abc import Callable, Mapping
from typing import Any

from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration, without_options
from windlass_scheduler.default_preemption import DefaultPreemption
from windlass_scheduler.dynamic_resources import DynamicResources
from windlass_scheduler.image_locality import ImageLocality
from windlass_scheduler.interpod_affinity import InterPodAffinity
from windlass_scheduler.node_affinity import NodeAffinity
from windlass_scheduler.node_declared_features import NodeDeclaredFeatures
from windlass_scheduler.node_ports import NodePorts
from windlass_scheduler.node_resources import NodeResourcesBalancedAllocation, NodeResourcesFit
from windlass_scheduler.node_unschedulable import NodeUnschedulable
from windlass_scheduler.scheduling_gates import SchedulingGates
from windlass_scheduler.selector_spread import SelectorSpread
from windlass_scheduler.taint_toleration import TaintToleration
from windlass_scheduler.topology_spread import PodTopologySpread
from windlass_scheduler.volumes.binding import VolumeBinding
from windlass_scheduler.volumes.limits import NodeVolumeLimits
from windlass_scheduler.volumes.restrictions import VolumeRestrictions

OptionType = tuple[Callable[[Any], bool], str]
"""A predicate for an option's value, and the description of a valid value."""


def _is_number(value: Any) -> bool:
    return type(value) in (int, float)


_NAMES: OptionType = (
    lambda value: isinstance(value, list) and all(isinstance(name, str) for name in value),
    "a list of resource names",
)
_FIT_OPTIONS: Mapping[str, OptionType] = {
    "ignored_resources": _NAMES,
    "resources": (lambda value: all(map(_is_number, value.values())), "a table of numbers"),
    "shape": (
        lambda value: all(len(point) == 2 and all(map(_is_number, point.values())) for point in value),
        "a list of tables with the numbers utilization and score",
    ),
}
_SECONDS: OptionType = (lambda value: _is_number(value) and value > 0, "a positive number")


def _with_options(
    name: str, build: Callable[[Mapping[str, Any]], Any], types: Mapping[str, OptionType], weight: float = 1.0
) -> SchedulerPluginRegistration:
    """Register a plugin with the types of the options that its `build` would convert instead of rejecting."""

    def check_options(options: Mapping[str, Any]) -> list[str]:
        try:
            build(options)
        except (ValueError, TypeError, KeyError, AttributeError) as error:
            return [str(error)]
        return [
            f"{key} must be {expected}, not {options[key]!r}"
            for key, (is_valid, expected) in types.items()
            if key in options and not is_valid(options[key])
        ]

    return SchedulerPluginRegistration(name, build, weight, check_options=check_options)


REGISTRATIONS = (
    without_options("SchedulingGates", SchedulingGates),
    without_options("NodeUnschedulable", NodeUnschedulable),
    without_options("TaintToleration", TaintToleration, weight=3.0),
    without_options("NodeAffinity", NodeAffinity, weight=2.0),
    without_options("NodePorts", NodePorts),
    _with_options("NodeResourcesFit", NodeResourcesFit, _FIT_OPTIONS),
    without_options("VolumeRestrictions", VolumeRestrictions, weight=100.0),  # the pod could start on no other node
    without_options("NodeVolumeLimits", NodeVolumeLimits),
    _with_options("VolumeBinding", VolumeBinding, {"bind_timeout_seconds": _SECONDS}),
    without_options("PodTopologySpread", PodTopologySpread, weight=2.0),
    without_options("InterPodAffinity", InterPodAffinity, weight=2.0),
    without_options("DynamicResources", DynamicResources),
    without_options("NodeDeclaredFeatures", NodeDeclaredFeatures),
    without_options("DefaultPreemption", DefaultPreemption),
    _with_options("NodeResourcesBalancedAllocation", NodeResourcesBalancedAllocation, {"resources": _NAMES}),
    without_options("SelectorSpread", SelectorSpread, weight=2.0),
    without_options("ImageLocality", ImageLocality),
)

"""Each module here has a class `Workload` like `Interface`. A `rig` is a `tests.support.simulator.rig.Rig`."""

import pkgutil
from importlib import import_module
from typing import Protocol


class Interface(Protocol):
    """A method raises NotYetError or OSError for a state that the cluster may still leave by itself."""

    name: str
    extensions: tuple[str, ...]
    """The folders of plugins/addons that the machines need."""
    interval_seconds: float
    """The time between two writes of a machine."""
    bounds_seconds: dict[str, float]
    """The longest permitted pause, by the kind of fault: power, cut, drain or replace."""

    def install(self, rig):
        """Create the workload on the running cluster."""

    def check_healthy(self, rig):
        """Raise unless the workload has all its copies, so that it can take the next fault."""

    def write(self, rig, machine, number):
        """Store a unique number from a machine, which may be cut off. A return is the acknowledgement.

        Each machine has a thread that calls it. It must time out within 30 seconds.
        """

    def stored(self, rig, wanted):
        """Return the set of numbers that are stored intact. It may leave out those that are not `wanted`."""


def names():
    return [module.name for module in pkgutil.iter_modules(__path__)]


def load(name):
    return import_module(f"{__name__}.{name}").Workload()

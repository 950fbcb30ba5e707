"""Seeded fault injection for a whole control plane. Use `simulate(seeds)` to test a controller or scheduler plugin.

See `docs/extend/testing.md`. `SimulatedNodes` also works on its own, to run any number of nodes in one event loop.
"""

from windlass.testing.simulation.nodes import NodeShape, SimulatedNodes
from windlass.testing.simulation.simulation import SimulationError, SimulationOptions, seeds, simulate

__all__ = ["NodeShape", "SimulatedNodes", "SimulationError", "SimulationOptions", "seeds", "simulate"]

"""The cost of a plan does not depend on a Job's parallelism."""

from dataclasses import dataclass, field
from types import SimpleNamespace
from unittest.mock import MagicMock

from windlass.plugin.interfaces.cluster_view import Placement
from windlass_queues.model import Gang, Queue
from windlass_queues.plan import MAX_REPLACEMENTS, plan_gangs


@dataclass
class Pod:
    uid: str
    device: None = None
    requirements: SimpleNamespace = field(default_factory=lambda: SimpleNamespace(requests={}, device_share=None))


def test_a_gang_keeps_capacity_for_a_limited_number_of_missing_pods():
    simulation = MagicMock()
    simulation.place.return_value = "no node has enough cpu"
    gang = Gang("job", "a", size=10 * MAX_REPLACEMENTS, created=0.0, placed=[Placement(Pod("one"), "node1")])
    plan_gangs([gang], {"a": Queue()}, simulation, 0.0)
    assert [len(call.args[0]) for call in simulation.place.call_args_list] == [MAX_REPLACEMENTS]

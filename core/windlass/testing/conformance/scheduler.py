"""The conformance suite for scheduler plugins. Subclass `SchedulerConformance`.

The scheduler caches the results of `pre_filter`, `filter` and `score`. The suite places pods with the plugin alone, and
checks each decision against an evaluation of all nodes without the cache.

Provide the fixture `plugin` (a new instance, already started if it has `start`). Override `nodes` and `pods` so that
they have the labels, annotations and resources that the plugin reads. `pods` are templates: each is placed many times.
"""

from collections.abc import Sequence
from typing import Any

import pytest

from windlass.apimachinery.types import Obj
from windlass.testing.cluster.parts import load_built_in_part

COPIES = 24
SCORE_TOLERANCE = 1e-4
HINT = (
    "the scheduler cached a result that was no longer valid. Set `row_local = False` if it depends on other nodes or "
    "on the plugin's state, and implement `equivalence_key` if it depends on more of the pod than its requirements"
)


class SchedulerConformance:
    """The tests that every scheduler plugin must pass."""

    @pytest.fixture
    def nodes(self) -> list[Obj]:
        """Return three Nodes of different sizes in two zones."""
        return [
            {
                "metadata": {
                    "name": f"node{n}",
                    "uid": f"node{n}",
                    "labels": {"kubernetes.io/hostname": f"node{n}", "topology.kubernetes.io/zone": f"zone{n % 2}"},
                },
                "spec": {},
                "status": {"allocatable": {"cpu": str(4 * n), "memory": f"{16 * n}Gi", "pods": "110"}},
            }
            for n in (1, 2, 3)
        ]

    @pytest.fixture
    def pods(self) -> list[Obj]:
        """Return a small and a large pod. Their copies request more than the nodes have."""
        return [
            {"spec": {"containers": [{"name": "main", "image": "main", "resources": {"requests": requests}}]}}
            for requests in ({"cpu": "250m", "memory": "1Gi"}, {"cpu": "1", "memory": "4Gi"})
        ]

    def test_bursts_of_equal_pods(self, plugin: Any, nodes: list[Obj], pods: list[Obj]) -> None:
        """Results that were evaluated in advance for a batch equal uncached ones."""
        replay = _replay(plugin, nodes)
        for index, template in enumerate(pods):
            _place(replay, _copies(template, f"burst-{index}"))

    def test_alternating_pods(self, plugin: Any, nodes: list[Obj], pods: list[Obj]) -> None:
        """Results for unchanged nodes stay valid while other pods are placed."""
        replay = _replay(plugin, nodes)
        for group in zip(*(_copies(pod, f"single-{index}") for index, pod in enumerate(pods)), strict=True):
            for pod in group:
                _place(replay, [pod])

    def test_undone_placements(self, plugin: Any, nodes: list[Obj], pods: list[Obj]) -> None:
        """Results stay valid after `unreserve` and `remove_pod`."""
        replay = _replay(plugin, nodes)
        for index, template in enumerate(pods):
            for pod, node_name in _place(replay, _copies(template, f"first-{index}"))[::2]:
                replay.undo(pod, node_name)
            _place(replay, _copies(template, f"second-{index}"))


def _replay(plugin: Any, nodes: Sequence[Obj]) -> Any:
    return load_built_in_part("scheduler-replay", "the conformance suite for scheduler plugins")(plugin, nodes)


def _copies(template: Obj, prefix: str) -> list[Obj]:
    shared = {"namespace": "default", "creationTimestamp": "2025-01-01T00:00:00Z", **template.get("metadata", {})}
    names = (f"{prefix}-{number}" for number in range(COPIES))
    return [{"status": {}, **template, "metadata": {**shared, "name": name, "uid": name}} for name in names]


def _place(replay: Any, pods: Sequence[Obj]) -> list[tuple[Obj, str]]:
    """Place a batch and check each decision. Return the pods that got a node."""
    placed = []
    for pod, (node_name, fresh) in zip(pods, replay.place(pods), strict=True):
        best = [name for name, score in fresh.items() if score >= max(fresh.values()) - SCORE_TOLERANCE]
        assert node_name in (best or [""]), (
            f"pod {pod['metadata']['name']} got {node_name or 'no node'} instead of "
            f"{' or '.join(best) or 'no node'}: {HINT}"
        )
        if node_name:
            placed.append((pod, node_name))
    return placed

"""A replay places tasks where a live cluster with simulated nodes does."""

import random

import pytest

from windlass.plugin.traces import TraceNode, TraceTask, Workload
from windlass.testing.cluster import NodeOptions
from windlass.testing.replay import compare_policies
from windlass_kinds.objects.devices import NUMBER_ANNOTATION
from windlass_replay.traces.objects import GPU, MODEL_LABEL, pod_object

GIB = 2**30
NODES = [
    TraceNode(f"node{number}", cpus * 1000, cpus * 4 * GIB, gpus, model)
    for number, (cpus, gpus, model) in enumerate([(32, 4, "A"), (32, 4, "A"), (24, 2, "B"), (24, 2, "B"), (16, 1, "B")])
]


def generated_tasks():
    generator = random.Random(0)
    for number in range(40):
        gpus, thousandths = generator.choice([(0, 1000), (1, 200), (1, 300), (1, 600), (1, 1000), (2, 1000)])
        models = generator.choice([(), (), ("B",)]) if gpus else ()
        yield TraceTask(f"task{number}", generator.randint(1, 4) * 1000, 2 * GIB, gpus, thousandths, models)


def place(cluster, task):
    """Return the node that the cluster chooses for a task, in a list, or drop the task."""
    cluster.apply(pod_object(task, task.name))
    pod = cluster.wait_for("pods", task.name, lambda pod: pod["status"].get("conditions"))
    if "nodeName" in pod["spec"]:
        assert (NUMBER_ANNOTATION in pod["metadata"].get("annotations", {})) == (task.gpu_thousandths < 1000)
        return [pod["spec"]["nodeName"]]
    cluster.delete("pods", task.name)
    return []


@pytest.mark.parametrize("policy", ["default", pytest.param("best-fit", marks=pytest.mark.long)])
def test_the_placements_equal_those_of_a_live_cluster(windlass_cluster_factory, policy):
    tasks = {task.name: task for task in generated_tasks()}
    results = compare_policies(Workload(NODES, list(tasks.values())), [policy], placements=True)
    replayed = {placement["task"]: placement["nodes"] for placement in results[policy]["runs"][0]["placements"]}
    assert {node for nodes in replayed.values() for node in nodes} == {node.name for node in NODES}
    assert [] in replayed.values()

    nodes = [
        NodeOptions(
            node.name,
            cpu=f"{node.cpu_millis}m",
            memory=str(node.memory_bytes),
            labels={MODEL_LABEL: node.gpu_model},
            devices={GPU: node.gpus},
            taints=["starting:NoSchedule"],  # such nodes are created in order, and their order breaks ties
        )
        for node in NODES
    ]
    enabled = {} if policy == "default" else {policy: {"enabled": True}}
    cluster = windlass_cluster_factory(
        nodes=nodes, config={"windlass-scheduler": {"plugins": enabled}}, virtual_clock=True
    )
    for node in NODES:
        cluster.patch("nodes", node.name, {"spec": {"taints": None}})
    cluster.advance(1)
    assert {name: place(cluster, tasks[name]) for name in replayed} == replayed

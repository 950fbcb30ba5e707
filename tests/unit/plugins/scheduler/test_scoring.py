"""Where pods go when several nodes fit: by resources, balance and images."""

import pytest

from windlass.errors import PluginError
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration
from windlass_scheduler.registrations import REGISTRATIONS

MIB = 1 << 20


def used(build, core, name, **requests):
    core.add(build.pod(f"on-{name}", requests=requests), name)


def fit(**options):
    return {"NodeResourcesFit": options, "NodeResourcesBalancedAllocation": {"enabled": False}}


def shape(*points):
    return [{"utilization": utilization, "score": score} for utilization, score in points]


@pytest.mark.parametrize(
    ("options", "chosen"),
    [
        ({}, "empty"),
        ({"scoring_strategy": "MostAllocated"}, "full"),
        ({"scoring_strategy": "RequestedToCapacityRatio", "shape": shape((0, 0), (100, 10))}, "full"),
        ({"scoring_strategy": "RequestedToCapacityRatio", "shape": shape((0, 0), (50, 10), (100, 0))}, "half"),
    ],
)
def test_scoring_strategies_determine_how_nodes_are_filled(build, options, chosen):
    core = build.core([build.node(name) for name in ("empty", "half", "full")], config=fit(**options))
    used(build, core, "half", cpu="1800m", memory="3Gi")
    used(build, core, "full", cpu="3500m", memory="7Gi")
    assert core.place(build.pod("p", requests={"cpu": "100m", "memory": "100Mi"})) == chosen


def test_an_extended_resource_can_decide(build):
    """Bin-packing of devices: cpu would send the pod elsewhere."""
    nodes = [build.node("n0"), build.node("n1")]
    for node in nodes:
        node["status"]["allocatable"]["example.com/gpu"] = "8"
    packing = fit(scoring_strategy="MostAllocated", resources={"example.com/gpu": 5, "cpu": 1})
    core = build.core(nodes, config=packing)
    core.add(build.pod("devices", requests={"example.com/gpu": "4"}), "n1")
    core.add(build.pod("busy", requests={"cpu": "2"}), "n0")
    assert core.place(build.pod("p", requests={"example.com/gpu": "1"})) == "n1"
    assert core.place(build.pod("q", requests={"cpu": "1"})) == "n0", "who asks for no device is packed by cpu"


def test_three_resources_are_balanced(build):
    nodes = [build.node(name, ephemeral_storage="10Gi") for name in ("n0", "n1")]
    balanced = {
        "NodeResourcesFit": {"weight": 0},
        "NodeResourcesBalancedAllocation": {"resources": ["cpu", "memory", "ephemeral-storage"]},
    }
    core = build.core(nodes, config=balanced)
    used(build, core, "n0", **{"ephemeral-storage": "5Gi"})
    used(build, core, "n1", **{"ephemeral-storage": "1Gi"})
    assert core.place(build.pod("p", requests={"cpu": "2", "memory": "4Gi"})) == "n0"


@pytest.mark.parametrize(
    ("name", "options", "problem"),
    [
        ("NodeResourcesFit", {"scoring_strategy": "Best"}, "must be one of LeastAllocated, MostAllocated"),
        ("NodeResourcesFit", {"scoring_strategy": "RequestedToCapacityRatio"}, "shape is required"),
        ("NodeResourcesFit", {"shape": shape((0, 1))}, "not allowed with other strategies"),
        ("NodeResourcesFit", {"resources": {"cpu": 0}}, "weight must be positive"),
        ("NodeResourcesFit", {"strategy": "x"}, "unknown options: strategy"),
        ("NodePorts", {"x": 1}, "accepts only the options enabled and weight, but got x"),
        ("VolumeBinding", {"timeout": 1}, "unknown options: timeout"),
    ],
)
def test_a_bad_option_names_the_plugin(build, name, options, problem):
    with pytest.raises(PluginError, match=f"{name}.*{problem}"):
        build.core(config={name: options})


def test_a_shape_must_rise(build):
    falling = {"scoring_strategy": "RequestedToCapacityRatio", "shape": shape((50, 1), (10, 2))}
    with pytest.raises(PluginError, match="must increase"):
        build.core(config={"NodeResourcesFit": falling})


# -- images


def with_images(node, *images):
    node["status"]["images"] = [{"names": [name, f"{name}@sha256:0"], "sizeBytes": size} for name, size in images]
    return node


def image_scores(build, nodes, **pod):
    """Return what ImageLocality says of each node for a pod."""
    from windlass_scheduler.framework.cache.view import TableView
    from windlass_scheduler.image_locality import ImageLocality

    core = build.core(nodes)
    parsed = core.parser.parse(build.pod("p", **pod))
    return ImageLocality().score(parsed, TableView(core.table, parsed.requirements))


def test_nodes_that_have_the_image_are_preferred_by_its_size(build):
    """The figures are kube-scheduler's: size times the share of nodes that have it, between 23 and 1000 MiB."""
    nodes = [
        with_images(build.node("n0"), ("i:latest", 40 * MIB)),
        with_images(build.node("n1"), ("i:latest", 300 * MIB)),
        with_images(build.node("n2"), ("other:latest", 900 * MIB)),
    ]
    scores = image_scores(build, nodes)
    assert [int(score) for score in scores] == [int(100 * (max(size, 23) - 23) / 977) for size in (40 * 2 / 3, 200, 0)]


def test_an_image_that_is_pulled_later_is_scored(build):
    """Also by pods of a class whose scores were computed before."""
    core = build.core([build.node("n0"), build.node("n1")], config={"SelectorSpread": {"enabled": False}})
    first = core.place(build.pod("p0"))
    other = "n1" if first == "n0" else "n0"
    core.table.remove_pod("default-p0")
    core.table.set_node(with_images(build.node(other), ("i:latest", 2000 * MIB)))
    assert core.place(build.pod("p1")) == other
    core.table.remove_pod("default-p1")
    core.table.set_node(build.node(other))
    assert core.place(build.pod("p2")) == first


def test_further_pods_of_a_class_need_no_plugin_call(build):
    """What a score plugin said of all nodes with one more pod each serves later batches, too."""
    asked = []

    class Asked:
        def score(self, _pod, nodes):
            asked.append(nodes.size)

    registrations = (*REGISTRATIONS, SchedulerPluginRegistration("Asked", lambda _: Asked()))
    core = build.core([build.node(f"n{index}") for index in range(40)], registrations)
    chosen = [core.place(build.pod(f"p{index}"), more=9 - index) for index in range(10)]
    before = len(asked)
    chosen += [core.place(build.pod(f"q{index}"), more=9 - index) for index in range(10)]
    assert len(set(chosen)) == 20
    assert len(asked) == before

"""Shares of devices: accounting per device, the column for plugins, preemption, and the binding."""

import random
from collections import Counter

import numpy as np
import pytest

from tests.support.scheduler_cluster import running, settle
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration
from windlass_devices.sharing.plugin import register_scheduler_plugins
from windlass_kinds.objects.devices import NUMBER_ANNOTATION, SHARE_ANNOTATION
from windlass_scheduler.framework.cache.view import TableView
from windlass_scheduler.framework.runtime import PluginFailureError
from windlass_scheduler.registrations import REGISTRATIONS

GPU = "example.com/gpu"
SHARING = (*REGISTRATIONS, *register_scheduler_plugins())


def gpus(count):
    return {GPU: str(count)}


def share(thousandths, number=None, **facts):
    annotations = {SHARE_ANNOTATION: f"{GPU}={thousandths}"}
    if number is not None:
        annotations[NUMBER_ANNOTATION] = str(number)
    return {"requests": gpus(1), "metadata": {"annotations": annotations}, **facts}


def free(core, build):
    return TableView(core.table, core.parser.parse(build.pod("any")).requirements).free_shares(GPU).tolist()


def with_plugin(plugin):
    return (*SHARING, SchedulerPluginRegistration("Own", lambda _options: plugin))


def test_shares_are_counted_per_device_not_per_node(build):
    core = build.core([build.node("a", **gpus(2)), build.node("plain")], SHARING)
    assert [core.place(build.pod(name, **share(600))) for name in "xy"] == ["a", "a"]
    assert free(core, build) == [[400, 400], [0, 0]]
    message = core.place(build.pod("z", **share(600)))
    assert f"1 node(s) had no {GPU} with 600 thousandths free" in message
    assert f"1 Insufficient {GPU}" in message
    assert core.place(build.pod("small", **share(400))) == "a"


def test_a_shared_device_is_not_given_whole_until_its_last_pod_is_deleted(build):
    core = build.core([build.node("a", **gpus(1))], SHARING)
    for name in "xy":
        core.place(build.pod(name, **share(100)))
    core.table.remove_pod("default-x")
    assert f"Insufficient {GPU}" in core.place(build.pod("whole", requests=gpus(1)))
    core.table.remove_pod("default-y")
    assert core.place(build.pod("whole", requests=gpus(1))) == "a"
    assert free(core, build) == [[0]]


def test_the_default_choice_keeps_devices_idle(build):
    core = build.core([build.node("a", **gpus(3))], SHARING)
    core.add(build.pod("x", node_name="a", **share(300, 1)), "a")
    core.add(build.pod("y", node_name="a", **share(700, 2)), "a")
    core.place(build.pod("z", **share(200)))
    assert free(core, build) == [[1000, 700, 100]]


def test_without_the_plugin_a_share_is_a_whole_device(build):
    core = build.core([build.node("a", **gpus(1))])
    assert core.place(build.pod("x", **share(100))) == "a"
    assert f"Insufficient {GPU}" in core.place(build.pod("y", **share(100)))


@pytest.mark.parametrize("number", [None, "-1", "64", "first"])
def test_a_pod_that_was_bound_without_a_valid_number_has_a_whole_device(build, number):
    core = build.core([build.node("a", **gpus(2))], SHARING)
    core.add(build.pod("x", node_name="a", **share(100, number)), "a")
    assert free(core, build) == [[0, 1000]]


def test_no_share_is_added_while_a_shared_device_may_be_the_unhealthy_one(build):
    core = build.core([build.node("a", **gpus(2))], SHARING)
    for name in "xy":
        core.place(build.pod(name, **share(600)))
    core.table.set_node(build.node("a", **gpus(1)))
    assert free(core, build) == [[0, 0]]


def test_an_idle_device_is_found_beyond_the_last_column(build):
    core = build.core([build.node("a", **gpus(1000))], SHARING)
    core.place(build.pod("most", requests=gpus(999)))
    assert core.place(build.pod("x", **share(600))) == "a"
    assert sum(free(core, build)[0]) == 400


class Emptiest:
    def choose_device(self, pod, nodes):
        return nodes.free_shares(GPU)[0].argmax()


def test_a_plugin_chooses_before_the_default(build):
    core = build.core([build.node("a", **gpus(2))], with_plugin(Emptiest()))
    for name in "xy":
        core.place(build.pod(name, **share(100)))
    assert free(core, build) == [[900, 900]]


@pytest.mark.parametrize("answer", [0, 7, -1, "1", 1.0])
def test_a_choice_that_does_not_fit_fails_and_places_nothing(build, answer):
    plugin = type("Wrong", (), {"choose_device": lambda *_: answer})()
    core = build.core([build.node("a", **gpus(2))], with_plugin(plugin))
    core.add(build.pod("x", node_name="a", **share(600, 0)), "a")
    with pytest.raises(PluginFailureError, match=r"'Own' failed in choose_device: .* only \[1\] fit"):
        core.place(build.pod("y", **share(600)))
    assert free(core, build) == [[400, 1000]]


def fits_plainly(count, held, thousandths):
    """`held` has (device or None, thousandths) for each pod of a node."""
    shared = Counter()
    for device, amount in held:
        if device is not None:
            shared[device] += amount
    idle = count - len(shared) - sum(amount // 1000 for device, amount in held if device is None)
    assert idle >= 0
    assert all(amount <= 1000 for amount in shared.values())
    return idle * 1000 >= thousandths or any(amount + thousandths <= 1000 for amount in shared.values())


@pytest.mark.parametrize("seed", range(5))
def test_random_arrivals_and_removals_agree_with_plain_accounting(build, seed):
    rng = random.Random(seed)
    counts = {f"n{index}": rng.choice([0, 1, 2, 4]) for index in range(5)}
    core = build.core([build.node(name, **gpus(count)) for name, count in counts.items()], SHARING, seed=seed)
    sizes = {}

    def fits(name, thousandths, without=()):
        pods = [pod for pod in core.table.placements.pods(core.table.rows[name]) if pod not in without]
        return fits_plainly(counts[name], [(pod.device, sizes[pod.uid]) for pod in pods], thousandths)

    for step in range(40):
        size, batch = rng.choice([100, 300, 500, 600, 1000, 2000]), rng.choice([1, 1, 8])
        for index in range(batch):
            pod = build.pod(f"p{step}-{index}", **(share(size) if size < 1000 else {"requests": gpus(size // 1000)}))
            fitting = [name for name in counts if fits(name, size)]
            placed = core.place(pod, more=batch - index - 1)
            assert placed in fitting if fitting else placed not in counts
            sizes[pod["metadata"]["uid"]] = size
        victims = [[p for p in core.table.placements.pods(row) if rng.random() < 0.4] for row in range(len(counts))]
        previews = core.planner.fits_without(core.parser.parse(pod), range(len(counts)), victims)
        assert previews == [fits(name, size, some) for name, some in zip(counts, victims, strict=True)]
        for victim in (victim for some in victims for victim in some):
            core.table.remove_pod(victim.uid)
    for uid in sizes:
        core.table.remove_pod(uid)
    assert np.sum(free(core, build), axis=1).tolist() == [1000 * count for count in counts.values()]


def number_of(cluster, name):
    return cluster.pods.get("default", name)["metadata"]["annotations"][NUMBER_ANNOTATION]


async def test_the_binding_records_the_device_and_a_new_leader_reads_it(cluster):
    cluster.node("a", **gpus(2))
    cluster.pod("x", **share(600))
    cluster.pod("y", **share(700, number=0))  # as in a copy of a running pod
    async with running(cluster, SHARING):
        assert {number_of(cluster, name) for name in "xy"} == {"0", "1"}
    cluster.pod("z", **share(400))
    cluster.pod("late", **share(400, created="2030"))
    async with running(cluster, SHARING) as scheduler:
        assert number_of(cluster, "z") == number_of(cluster, "x")
        assert cluster.where("late") is None
        cluster.pods.remove("y", "default")
        await settle(scheduler, 2)
        assert number_of(cluster, "late") != number_of(cluster, "x")


async def test_preemption_frees_one_device_and_spares_the_other_pods(cluster):
    deleted = []

    async def delete(_resource, name, namespace, uid):
        deleted.append(name)
        cluster.pods.remove(name, namespace)

    cluster.delete = delete
    cluster.node("a", **gpus(2))
    cluster.pod("important", node_name="a", **share(600, 0, priority=9))
    cluster.pod("beside", node_name="a", **share(300, 0))
    cluster.pod("kept", node_name="a", **share(200, 1, priority=1))
    cluster.pod("victim", node_name="a", **share(500, 1))
    cluster.pod("urgent", **share(700, priority=5))
    async with running(cluster, SHARING) as scheduler:
        await settle(scheduler, 2)
        assert deleted == ["victim"]
        assert number_of(cluster, "urgent") == "1"

"""Which victims preemption prefers when disruption budgets have a say."""

from hypothesis import given
from hypothesis import strategies as st

from windlass_scheduler import default_preemption
from windlass_scheduler.default_preemption import Budgets, DefaultPreemption


class Room:
    """A Preview of nodes with so many places, each pod taking one."""

    def __init__(self, nodes, budgets=(), places=2):
        self.nodes, self.budgets, self.places, self.asked = nodes, budgets, places, 0

    def candidates(self):
        return list(self.nodes)

    def total(self):
        return len(self.nodes)

    def pods(self, node_name):
        return self.nodes[node_name]

    def fits_each(self, trials):
        self.asked += 1
        return [len(self.nodes[name]) - len(without) < self.places for name, without in trials]

    def version(self, node_name):
        return len(self.nodes[node_name])

    def disruption_budgets(self):
        return self.budgets


def indexed(budgets):
    index = Budgets()
    index.update(budgets)
    return index


def violating(pods, budgets):
    return indexed(budgets).violating(pods)


def choose_victims(pod, node_names, room):
    return default_preemption.choose_victims(pod, node_names, room, indexed(room.disruption_budgets()))


def budget(app, allowed, **status):
    return {
        "metadata": {"name": app, "namespace": "default"},
        "spec": {"selector": {"matchLabels": {"app": app}}},
        "status": {"disruptionsAllowed": allowed, **status},
    }


def names(pods):
    return sorted(pod.name for pod in pods)


def parsed(build, name, app, priority=1, **facts):
    return build.core().parser.parse(build.pod(name, labels={"app": app}, priority=priority, **facts))


def test_the_pod_without_a_budget_is_preempted_first(build):
    """Though it is the more important one."""
    kept, free = parsed(build, "kept", "db", 1), parsed(build, "free", "web", 5)
    high = parsed(build, "high", "x", 9)
    chosen = choose_victims(high, ["n"], Room({"n": [kept, free]}, [budget("db", 0)]))["n"]
    assert (names(chosen.pods), chosen.violations) == (["free"], 0)
    without = choose_victims(high, ["n"], Room({"n": [kept, free]}))["n"]
    assert names(without.pods) == ["kept"]


def test_the_node_without_a_budget_violation_is_chosen(build):
    """Though its victim is more important; a broken budget is no veto where there is no other way."""
    high = parsed(build, "high", "x", 9)
    nodes = {"a": [parsed(build, "kept", "db", 1)], "b": [parsed(build, "free", "web", 5)]}
    room = Room(nodes, [budget("db", 0)], places=1)
    assert DefaultPreemption().post_filter(high, room).node_name == "b"
    only = Room({"a": nodes["a"]}, [budget("db", 0)], places=1)
    assert names(DefaultPreemption().post_filter(high, only).victims) == ["kept"]


def test_one_search_serves_many_equal_pods(build):
    """Equal pods get the nodes that were as good as the best, as long as these are as they were."""
    nodes = {name: [parsed(build, f"on-{name}", "web", 1 if name in "abc" else 5)] for name in "zcbay"}
    room, plugin = Room(nodes, places=1), DefaultPreemption()
    parse = build.core().parser.parse  # which tells that pods are equal
    high, equal, other = (
        parse(build.pod(name, priority=priority)) for name, priority in (("h", 9), ("e", 9), ("o", 8))
    )
    assert plugin.post_filter(high, room).node_name == "a"
    asked, nodes["b"] = room.asked, [*nodes["b"], *nodes["b"]]
    taken = plugin.post_filter(equal, room)
    assert (taken.node_name, names(taken.victims), room.asked) == ("c", ["on-c"], asked)
    assert plugin.post_filter(other, room).node_name == "a"
    assert room.asked > asked


def test_budgets_are_used_up_in_order(build):
    pods = [parsed(build, f"p{n}", "db") for n in range(3)]
    assert violating(pods, [budget("db", 2)]) == {pods[2].uid}
    granted = budget("db", 0, disruptedPods={"p0": "2026-01-01T00:00:00Z"})
    assert violating(pods, [granted]) == {pods[1].uid, pods[2].uid}
    going = parsed(build, "g", "db", metadata={"deletionTimestamp": "2026-01-01T00:00:00Z"})
    assert violating([going], [budget("db", 0)]) == set()


@given(
    st.lists(st.tuples(st.sampled_from(["db", "web", "none"]), st.integers(0, 8)), min_size=1, max_size=8),
    st.integers(0, 3), st.integers(0, 3), st.integers(1, 8),
)  # fmt: skip
def test_victims_are_needed_and_counted(build, pods, db, web, places):
    """Without any one of the victims the pod would not fit, and a budget is broken only where its pods go anyhow."""
    present = [parsed(build, f"p{n}", app, priority) for n, (app, priority) in enumerate(pods)]
    budgets = [budget("db", db), budget("web", web)]
    room = Room({"n": present}, budgets, places)
    chosen = choose_victims(parsed(build, "high", "x", 9), ["n"], room).get("n")
    if chosen is None:
        assert room.fits_each([("n", [])])[0]
        return
    assert room.fits_each([("n", chosen.pods)])[0]
    for victim in chosen.pods:
        assert not room.fits_each([("n", [other for other in chosen.pods if other is not victim])])[0]
    ordered = sorted(present, key=lambda pod: (-pod.priority, pod.created, pod.uid))
    broken = violating(ordered, budgets)
    assert chosen.violations == max(0, len(chosen.pods) - (len(present) - len(broken)))

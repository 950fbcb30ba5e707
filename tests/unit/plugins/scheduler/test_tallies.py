"""Sums of pods near nodes, against counting them anew."""

from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from windlass.objects import LabelSelector, Selection, from_labels
from windlass_scheduler.framework.cache import tallies
from windlass_scheduler.framework.cache.view import TableView
from windlass_scheduler.pod_selection import IndexedWeigh

ZONE = "zone"
steps = st.lists(
    st.one_of(
        st.tuples(st.just("pod"), st.integers(0, 5), st.sampled_from("abc")),
        st.tuples(st.just("gone"), st.integers(0, 20), st.just("")),
        st.tuples(st.just("node"), st.integers(0, 5), st.sampled_from(["z1", "z2", "z3", ""])),
        st.tuples(st.just("remove"), st.integers(0, 5), st.just("")),
        st.tuples(st.just("ask"), st.just(0), st.sampled_from("abc")),
    ),
    min_size=5, max_size=60,
)  # fmt: skip


def check(core, pods, zones, app):
    """Compare a tally by node and by domain with a count of the pods."""
    view = TableView(core.table, core.parser.parse(core.build.pod("asks")).requirements)

    def weigh(other):
        return 2 * (other.labels.get("app") == app)

    indexed = IndexedWeigh(weigh, [Selection(from_labels({"app": app}))])
    tally = view.tally(app, lambda: weigh if app == "a" else indexed)
    weights = Counter()
    for place, label in pods.values():
        weights[place] += 2 * (label == app)
    near = Counter()
    for place, weight in weights.items():
        near[zones.get(place)] += weight
    by_node, domains = tally.by_node(), tally.by_domain(ZONE)[view.label_codes(ZONE)]
    for name, row in core.table.rows.items():
        assert by_node[row] == weights[name]
        assert domains[row] == (near[zones[name]] if zones.get(name) else 0)
    assert tally.total == sum(weights.values())


@given(steps=steps, log=st.sampled_from([4, 8192]), dense=st.sampled_from([1, 64]))
def test_tallies_equal_a_full_count(build, steps, log, dense):
    """Whatever comes, goes and moves between two questions, and however much of it was missed."""
    core, pods, zones = build.core(), {}, {}
    core.build, before = build, (tallies.CHANGE_LOG_SIZE, tallies.DENSE_SIZE)
    tallies.CHANGE_LOG_SIZE, tallies.DENSE_SIZE = log, dense
    try:
        for number, (what, index, value) in enumerate(steps):
            name = f"n{index}"
            if what == "pod":
                core.add(build.pod(f"p{number}", labels={"app": value}), name)
                pods[f"default-p{number}"] = (name, value)
            elif what == "gone" and pods:
                uid = sorted(pods)[index % len(pods)]
                core.table.remove_pod(uid)
                del pods[uid]
            elif what == "node":
                core.table.set_node(build.node(name, labels={ZONE: value} if value else {}))
                zones[name] = value
            elif what == "remove":
                core.table.remove_node(name)
                zones.pop(name, None)
            elif what == "ask":
                check(core, pods, zones, value)
        for app in "abc":
            check(core, pods, zones, app)
    finally:
        tallies.CHANGE_LOG_SIZE, tallies.DENSE_SIZE = before


def constrained(kind, app):
    term = {"labelSelector": {"matchLabels": {"app": app}}, "topologyKey": "kubernetes.io/hostname"}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": [term]}
    preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "podAffinityTerm": term}]}
    return {
        "affinity": {"affinity": {"podAffinity": required}},
        "anti-affinity": {"affinity": {"podAntiAffinity": required}},
        "preferred": {"affinity": {"podAntiAffinity": preferred}},
        "spread": {"topologySpreadConstraints": [{**term, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]},
    }[kind]


@pytest.mark.parametrize("kind", ["affinity", "anti-affinity", "preferred", "spread"])
def test_selector_evaluations_do_not_grow_with_unrelated_pods(build, monkeypatch, kind):
    """Neither for a new workload, nor for one that grows after others were placed."""
    evaluated, matches = [], LabelSelector.matches
    monkeypatch.setattr(LabelSelector, "matches", lambda *arguments: evaluated.append(1) or matches(*arguments))

    def evaluations(unrelated):
        core = build.core([build.node(f"n{index}") for index in range(4)])
        evaluated.clear()
        for turn in range(3):
            for index in range(unrelated):
                app = f"other{turn}-{index}"
                core.add(build.pod(app, labels={"app": app}, **constrained(kind, app)), f"n{index % 4}")
            placed = core.place(build.pod(f"web{turn}", labels={"app": "web"}, **constrained(kind, "web")))
            assert placed in core.table.rows
        return len(evaluated)

    assert 0 < evaluations(100) <= evaluations(20)

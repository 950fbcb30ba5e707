"""Snapshots of templates: found, made, renumbered, dropped."""

import json

from windlass_controllers.revisions import HASH_LABEL, hash_of, new_revision, plan_revisions, snapshot, template_hash


def owner(image="a:1"):
    template = {"metadata": {"labels": {"app": "x"}}, "spec": {"containers": [{"name": "c", "image": image}]}}
    return {
        "apiVersion": "apps/v1", "kind": "DaemonSet", "spec": {"template": template},
        "metadata": {"name": "agent", "namespace": "default", "uid": "u"},
    }  # fmt: skip


def revision(image, number):
    return new_revision(owner(image), number, 0)


def test_a_stateful_sets_revision_has_its_annotations_and_its_own_hash_label():
    stateful_set = owner() | {"kind": "StatefulSet"}
    stateful_set["metadata"]["annotations"] = {"team": "a"}
    made = new_revision(stateful_set, 1, 0)
    assert made["metadata"]["labels"] == {"app": "x", "controller.kubernetes.io/hash": hash_of(made)}
    assert (made["metadata"]["name"], made["metadata"]["annotations"]) == (f"agent-{hash_of(made)}", {"team": "a"})


def test_the_first_template_is_number_one():
    plan = plan_revisions(owner(), [], set(), 0, 10)
    assert plan.create
    assert plan.current["revision"] == 1
    assert plan.current["data"] == snapshot(owner())
    assert plan.current["metadata"]["name"] == f"agent-{hash_of(plan.current)}"
    assert plan.current["metadata"]["labels"] == {"app": "x", HASH_LABEL: hash_of(plan.current)}


def test_the_same_template_writes_nothing():
    plan = plan_revisions(owner(), [revision("a:1", 1)], set(), 0, 10)
    assert (plan.create, plan.renumber, plan.delete) == (False, False, [])


def test_a_reused_template_takes_the_highest_number():
    plan = plan_revisions(owner("a:1"), [revision("a:1", 1), revision("a:2", 2)], set(), 0, 10)
    assert plan.renumber
    assert plan.current["revision"] == 3


def test_old_revisions_are_deleted_unless_in_use():
    history = [revision(f"a:{n}", n) for n in range(1, 6)]
    plan = plan_revisions(owner("a:5"), history, {hash_of(history[0])}, 0, 2)
    assert [r["revision"] for r in plan.delete] == [2]


def test_a_collision_gives_another_name():
    assert template_hash(owner(), 0) != template_hash(owner(), 1)
    assert template_hash(owner(), 0) == template_hash(owner(), 0)


def test_the_data_has_gos_order_of_keys():
    assert json.dumps(revision("a:1", 1)["data"]) == json.dumps(snapshot(owner()), sort_keys=True)


def test_an_earlier_releases_order_of_keys_starts_no_rollout():
    stored = {**revision("a:1", 1), "data": snapshot(owner())}
    plan = plan_revisions(owner(), [stored], set(), 0, 10)
    assert (plan.current, plan.create, plan.renumber) == (stored, False, False)

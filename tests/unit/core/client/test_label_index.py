"""Label and selector indexes, compared with a scan."""

import random

import pytest

from windlass.apimachinery.meta import namespaced_name
from windlass.client.indexer import Indexer
from windlass.objects import LabelSelector, Selection, from_label_selector, from_labels

KEYS, VALUES, NAMESPACES = "abc", ["x", "y", ""], ["one", "two", "three"]


def random_labels(dice):
    return {key: dice.choice(VALUES) for key in dice.sample(KEYS, dice.randint(0, 3))}


def random_expression(dice):
    operator = dice.choice(["In", "NotIn", "Exists", "DoesNotExist"])
    values = dice.sample(VALUES, dice.randint(1, 2)) if operator.endswith("In") else []
    return {"key": dice.choice(KEYS), "operator": operator, "values": values}


def random_selection(dice):
    expressions = [random_expression(dice) for _ in range(dice.randint(0, 2))]
    labels = dict(list(random_labels(dice).items())[:1])
    selector = None if dice.random() < 0.1 else {"matchLabels": labels, "matchExpressions": expressions}
    namespaces = None if dice.random() < 0.3 else dice.choices(NAMESPACES, k=dice.randint(0, 2))
    return Selection(from_label_selector(selector), namespaces)


def build(namespace, name, labels, selections=()):
    return {"metadata": {"namespace": namespace, "name": name, "labels": labels}, "selections": selections}


def keys(objects):
    return sorted(map(namespaced_name, objects))


@pytest.mark.parametrize("seed", range(20))
def test_indexes_agree_with_a_scan(seed):
    dice, indexer = random.Random(seed), Indexer()
    for step in range(150):
        key = dice.choice(NAMESPACES), f"o{dice.randrange(8)}"
        if dice.random() < 0.25:
            indexer.remove(key)
        else:
            selections = [random_selection(dice) for _ in range(dice.randint(0, 2))]
            indexer.put(key, build(*key, random_labels(dice) or None, selections))
        selection, objects = random_selection(dice), indexer.list()
        scanned = [obj for obj in objects if selection.matches(namespaced_name(obj)[0], obj["metadata"]["labels"])]
        assert keys(indexer.select(selection)) == keys(scanned)
        if step >= 10:
            indexer.add_selector_index("selects", lambda obj: obj["selections"])
            target = dice.choice(NAMESPACES), random_labels(dice)
            scanned = [obj for obj in objects if any(one.matches(*target) for one in obj["selections"])]
            assert keys(indexer.selecting("selects", *target)) == keys(scanned)


@pytest.mark.parametrize("in_one_namespace", [True, False])
def test_a_search_does_not_evaluate_unrelated_objects(monkeypatch, in_one_namespace):
    """Not even if all of them share a label, and differ only in a second one or in their namespace."""
    indexer, evaluated = Indexer(), []
    indexer.add_selector_index("selects", lambda obj: obj["selections"])
    for number in range(300):
        namespace, name = ("one", f"app{number}") if in_one_namespace else (f"ns{number}", "app")
        labels = {"a-shared": "yes", "name": name}
        selection = Selection(from_labels(labels), (namespace,))
        indexer.put((namespace, name), build(namespace, name, labels, [selection]))
    matches = Selection.matches
    monkeypatch.setattr(Selection, "matches", lambda *arguments: evaluated.append(1) or matches(*arguments))
    assert (
        keys(indexer.select(selection)) == keys(indexer.selecting("selects", namespace, labels)) == [(namespace, name)]
    )
    assert len(evaluated) <= 4


def test_an_invalid_selector_selects_nothing():
    indexer = Indexer()
    indexer.add_selector_index("selects", lambda obj: [Selection(from_label_selector(obj["selections"]))])
    indexer.put(("one", "a"), build("one", "a", {}, {}))
    assert keys(indexer.selecting("selects", "one", {})) == [("one", "a")]
    indexer.put(("one", "a"), build("one", "a", {}, {"matchExpressions": [{"key": "a", "operator": "Near"}]}))
    assert indexer.selecting("selects", "one", {}) == []
    assert keys(indexer.select(Selection(LabelSelector()))) == [("one", "a")]

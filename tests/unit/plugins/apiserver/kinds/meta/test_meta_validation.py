import pytest

from windlass.apimachinery.decoding.decode import decode
from windlass.apis.meta.v1 import LabelSelector, ObjectMeta
from windlass.apis.meta.validation import validate_label_selector
from windlass.registry.generic.objectmeta import validate_metadata
from windlass_kinds.core.v1.configmap import KINDS

OWNER = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": "1"}


def fields(errors):
    return [(error.field, error.reason) for error in errors]


def check(**meta):
    decoded = decode(KINDS[0].schema, {"metadata": {"name": "web", **meta}})
    return decoded.errors + validate_metadata(KINDS[0], decoded.obj)


def test_good_metadata():
    assert (
        check(
            labels={"app": "web", "example.com/x": ""},
            annotations={"note": "any text"},
            ownerReferences=[OWNER],
            finalizers=["orphan", "example.com/x"],
        )
        == []
    )


@pytest.mark.parametrize(
    ("meta", "expected"),
    [
        ({"name": ""}, ("metadata.name", "FieldValueRequired")),
        ({"name": "A"}, ("metadata.name", "FieldValueInvalid")),
        ({"name": "a" * 254}, ("metadata.name", "FieldValueInvalid")),
        ({"name": "../x"}, ("metadata.name", "FieldValueInvalid")),
        ({"labels": {"a": "b c"}}, ("metadata.labels", "FieldValueInvalid")),
        ({"labels": {"a/b/c": ""}}, ("metadata.labels", "FieldValueInvalid")),
        ({"annotations": {" ": ""}}, ("metadata.annotations", "FieldValueInvalid")),
        ({"annotations": {"a": "x" * 262144}}, ("metadata.annotations", "FieldValueTooLong")),
        ({"ownerReferences": [{**OWNER, "uid": ""}]}, ("metadata.ownerReferences[0].uid", "FieldValueRequired")),
        (
            {"ownerReferences": [{**OWNER, "controller": True}, {**OWNER, "uid": "2", "controller": True}]},
            ("metadata.ownerReferences", "FieldValueInvalid"),
        ),
        (
            {"ownerReferences": [{**OWNER, "apiVersion": "v1", "kind": "Event"}]},
            ("metadata.ownerReferences[0]", "FieldValueInvalid"),
        ),
        ({"finalizers": ["unqualified"]}, ("metadata.finalizers", "FieldValueInvalid")),
        ({"finalizers": ["orphan", "foregroundDeletion"]}, ("metadata.finalizers", "FieldValueInvalid")),
    ],
)
def test_rules(meta, expected):
    """Names that could lead elsewhere are refused before anything is stored."""
    assert expected in fields(check(**meta))


@pytest.mark.parametrize(("prefix", "good"), [("web-", True), ("web", True), ("-", False), ("Web-", False)])
def test_a_prefix_may_end_in_a_dash(prefix, good):
    assert (check(generateName=prefix) == []) is good


def expression(operator, values=(), key="app"):
    return {"matchExpressions": [{"key": key, "operator": operator, "values": list(values)}]}


@pytest.mark.parametrize(
    ("selector", "expected"),
    [
        (None, []),
        ({}, []),
        (expression("In", ["a"]), []),
        (expression("Exists"), []),
        (expression("In"), [("s.matchExpressions[0].values", "FieldValueRequired")]),
        (expression("Exists", ["a"]), [("s.matchExpressions[0].values", "FieldValueForbidden")]),
        (expression("Near"), [("s.matchExpressions[0].operator", "FieldValueNotSupported")]),
        (expression("Exists", key=""), [("s.matchExpressions[0].key", "FieldValueInvalid")] * 2),
        ({"matchLabels": {"a": "b c"}}, [("s.matchLabels", "FieldValueInvalid")]),
    ],
)
def test_label_selectors(selector, expected):
    found = fields(validate_label_selector(selector, "s"))
    assert set(found) == set(expected)


def test_the_schemas_carry_these_rules():
    assert fields(decode(ObjectMeta, {"labels": {"a": "b c"}}).errors) == [("labels", "FieldValueInvalid")]
    assert fields(decode(LabelSelector, {"matchLabels": {"a": "b c"}}).errors) == [
        (".matchLabels", "FieldValueInvalid")
    ]
    assert fields(decode(ObjectMeta, {"finalizers": ["x y"]}).errors) == [("finalizers[0]", "FieldValueInvalid")]

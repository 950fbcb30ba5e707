"""The compiled decoder and marshmallow's `load` are separate implementations. They must give the same results."""

import copy
import random

import marshmallow
import pytest

from windlass.apimachinery import schema as declared
from windlass.apimachinery.decoding.decode import decode_as_sent
from windlass.testing.kinds import builtin_scheme

ODD = [
    None,
    True,
    0,
    -1,
    2**31,
    2**63,
    1.5,
    "",
    "-",
    "80",
    "true",
    "x" * 300,
    [],
    [None],
    [1],
    {},
    {"a": None},
    {"-": "a"},
]
SAMPLES = (
    (declared.Bytes, ["YQ==", "YQ=\n=", "YQ"]),
    (
        declared.Time | declared.MicroTime,
        ["2024-01-02T03:04:05Z", "2024-01-02t03:04:05.5+02:00", "2024-13-02T03:04:05Z"],
    ),
    (declared.Quantity, ["1024Mi", 5, 0.5, " 1 "]),
    (declared.IntOrString, [80, "http", "25%"]),
    (declared.Bool, [True, False]),
    (declared.Float, [1, 0.5]),
    (declared.AnyValue, [{"a": [None, 1]}]),
)


def value_of(field, rng, depth):
    """Return a value that is usually valid, and often on the edge of a limit."""
    if rng.random() < 0.08:
        return copy.deepcopy(rng.choice(ODD))
    if isinstance(field, declared.Either):
        field = field.nested
    if isinstance(field, type | declared.Nested):
        return object_of(field if isinstance(field, type) else field.nested_schema, rng, depth + 1)
    if isinstance(field, declared.ListOf):
        return [value_of(field.item, rng, depth + 1) for _ in range(rng.choice([0, 1, 1, 2] if depth < 4 else [0]))]
    if isinstance(field, declared.MapOf):
        return {"a": value_of(field.value, rng, depth + 1)}
    for cls, samples in SAMPLES:
        if isinstance(field, cls):
            return rng.choice(samples)
    if isinstance(field, declared.Int):
        return rng.choice([(field.minimum or 0) + 1, field.minimum or 0, field.maximum or 1])
    return rng.choice(field.enum or ["a", "a", "a" * (field.max_length or 2)])


def object_of(schema, rng, depth=0):
    fields = schema.wire_fields()
    chance = min(0.6, 3 / (len(fields) + 1)) / (depth + 1)
    obj = {
        name: value_of(field, rng, depth) for name, field in fields.items() if field.required or rng.random() < chance
    }
    return {**obj, "unknown": 1} if rng.random() < 0.1 else obj


def reachable(item, found):
    """Collect a schema and all that it refers to."""
    if not isinstance(item, type):
        for name in ("nested_schema", "nested", "item", "value"):
            if hasattr(item, name):
                reachable(getattr(item, name), found)
    elif item not in found:
        found[item] = None
        for field in item.wire_fields().values():
            reachable(field, found)
    return found


def is_accepted_by_both(instance, raw):
    schema = type(instance)
    before = copy.deepcopy(raw)
    decoded = decode_as_sent(schema, raw)
    try:
        loaded = instance.load(raw)
    except marshmallow.ValidationError as error:
        loaded = None
        assert decoded.errors, (schema, raw, error.messages)  # noqa: PT017 - either outcome is fine if they agree
    else:
        assert (loaded, []) == (decoded.obj, decoded.errors), (schema, raw)
    assert raw == before
    return loaded is not None


def test_decoding_agrees_with_marshmallow(spec_schema):
    rng, instance = random.Random(1), spec_schema()
    accepted = sum(is_accepted_by_both(instance, object_of(spec_schema, rng)) for _ in range(500))
    assert 100 < accepted < 450


def test_decoding_agrees_with_marshmallow_for_every_built_in_type():
    rng, schemas = random.Random(1), {}
    for kind in builtin_scheme():
        reachable(kind.schema, schemas)
    instances = [schema() for schema in schemas]
    results = [is_accepted_by_both(one, object_of(type(one), rng)) for one in instances for _ in range(4)]
    assert 0.3 < sum(results) / len(results) < 0.95


class Inner(declared.ObjectSchema):
    """Keeps unknown fields."""

    keeps_unknown = True
    size = declared.Int("Size.", default=1)


class Outer(declared.ObjectSchema):
    """Has an object as a default."""

    inner = declared.Nested("Inner.", Inner, default={})
    time = declared.Time("Time.")


@pytest.mark.parametrize(
    ("schema", "raw", "expected"),
    [
        (Outer, {}, {"inner": {"size": 1}}),
        (Inner, {"other": [1]}, {"other": [1], "size": 1}),
        (Outer, {"time": "2024-01-02t03:04:05Z"}, {"inner": {"size": 1}, "time": "2024-01-02T03:04:05Z"}),
    ],
    ids=["defaults of a default", "unknown fields", "lower-case separator"],
)
def test_both_give_the_expected_object(schema, raw, expected):
    assert schema().load(raw) == decode_as_sent(schema, raw).obj == expected

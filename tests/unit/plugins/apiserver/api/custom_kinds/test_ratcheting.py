"""What a stricter schema finds wrong in an object is forgiven, value by value, while that value stays (KEP-4008)."""

import copy

import pytest

MERGE = {"content-type": "application/merge-patch+json"}
PORT = {"type": "object", "required": ["port"], "properties": {"port": {"type": "integer"}, "name": {"type": "string"}}}
SPEC = {
    "type": "object",
    "properties": {
        "name": {"type": "string"}, "other": {"type": "string"}, "count": {"type": "integer"},
        "inner": {"type": "object", "properties": {"a": {"type": "string"}, "b": {"type": "string"}}},
        "labels": {"type": "object", "additionalProperties": {"type": "string"}},
        "keyed": {"type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["port"], "items": PORT},
        "plain": {"type": "array", "items": copy.deepcopy(PORT)},
    },
}  # fmt: skip
STATUS = {"type": "object", "properties": {"replicas": {"type": "integer"}}}
LONG, NEW = {"port": 1, "name": "long"}, {"port": 2, "name": "a"}
STORED = {"name": "long", "count": 1, "inner": {"a": "long"}, "labels": {"a": "long"}, "keyed": [LONG], "plain": [LONG]}


def rule(text):
    return {"x-kubernetes-validations": [{"rule": text}]}


@pytest.fixture
async def stricter(api, custom):
    """Stores an object; then adds keywords to the nodes of its schema, which are named by their paths."""
    schema = {"type": "object", "properties": {"spec": copy.deepcopy(SPEC), "status": STATUS}}
    await custom.declare(custom.definition(schema=schema))
    await api.ok("POST", custom.collection, {"metadata": {"name": "one"}, "spec": STORED})

    async def tighten(changes):
        for path, keywords in changes.items():
            node = schema
            for step in path.split():
                node = node.get(step) or node["properties"][step]
            node.update(keywords)
        path = f"{custom.definitions}/certificates.certs.example.org"
        await api.patch(path, {"spec": {"versions": custom.definition(schema=schema)["spec"]["versions"]}})
        await api.get(path)  # what a read has shown is obeyed

    return tighten


@pytest.fixture
def refused(api, custom):
    """Patches the spec; returns the fields that the patch is refused for."""

    async def patch(**spec):
        answer = await api.call("PATCH", f"{custom.collection}/one", {"spec": spec}, headers=MERGE)
        assert answer.status in (200, 422), answer
        return [] if answer.status == 200 else [cause["field"] for cause in answer.json["details"]["causes"]]

    return patch


@pytest.mark.parametrize(
    "short", [{"maxLength": 2}, {"enum": ["a"]}, {"allOf": [{"pattern": "^a$"}]}, rule("size(self) < 3")]
)
async def test_values_are_ratcheted_until_they_change(stricter, refused, short):
    places = ("name", "inner a", "labels additionalProperties", "keyed items name", "plain items name")
    await stricter({f"spec {place}": short for place in places})
    assert await refused(other="x", inner={"b": "x"}, labels={"b": "a"}, keyed=[NEW, LONG]) == []
    assert await refused(name="longer") == ["spec.name"]
    assert await refused(labels={"b": "long"}) == ["spec.labels.b"]
    assert await refused(keyed=[LONG, {**LONG, "port": 3}]) == ["spec.keyed[1].name"]
    assert await refused(plain=[LONG, NEW]) == ["spec.plain[0].name"]
    assert await refused(name="a") == []
    assert await refused(name="long") == ["spec.name"]


@pytest.mark.parametrize(
    ("keywords", "field"),
    [({"required": ["b"]}, "spec.inner.b"), (rule("has(self.b)"), "spec.inner"), (rule("self.b != ''"), "spec.inner")],
)
async def test_an_object_is_validated_when_any_of_its_fields_changes(stricter, refused, keywords, field):
    await stricter({"spec inner": keywords})
    assert await refused(other="x") == []
    assert await refused(inner={"a": "x"}) == [field]


async def test_ratcheting_disables_no_rule(stricter, refused):
    await stricter(
        {"spec name": {"maxLength": 2}, "spec count": rule("self == oldSelf"), "spec other": rule("self != 'bad'")}
    )
    assert await refused(count=2) == ["spec.count"]
    assert await refused(other="bad") == ["spec.other"]


async def test_transition_rules_are_not_ratcheted(stricter, refused):
    await stricter({"spec count": rule("self > oldSelf")})
    assert await refused(other="x") == ["spec.count"]


async def test_a_rule_on_a_ratcheted_type_fails_as_a_rule(stricter, refused):
    await stricter(
        {"spec count": {"type": "string", "format": "date-time"}, "spec": rule("self.count.getFullYear() > 0")}
    )
    assert await refused(other="x") == ["spec"]


async def test_true_is_not_one(stricter, refused):
    await stricter({})
    assert await refused(count=True, other="x") == ["spec.count"]


async def test_a_metadata_change_does_not_revalidate_the_root(api, custom, stricter, refused):
    await stricter({"": rule("has(self.spec.other)")})
    await api.patch(f"{custom.collection}/one", {"metadata": {"labels": {"a": "b"}}})
    assert len(await refused(count=2)) == 1


async def test_a_status_update_does_not_revalidate_the_root(api, custom, stricter, refused):
    await stricter(
        {"": {"required": ["more"], "properties": {"spec": SPEC, "status": STATUS, "more": {"type": "string"}}}}
    )
    await api.patch(f"{custom.collection}/one/status", {"status": {"replicas": 1}})
    assert await refused(count=2) == ["more"]

"""Ordinary marshmallow fields, validators and hooks work in a plugin's kind."""

import json
import re
from contextlib import asynccontextmanager
from importlib import metadata

import marshmallow
import orjson
import pytest
from falcon.testing import ASGIConductor
from marshmallow import fields

from tests.support.repository import ROOT
from windlass.apimachinery.decoding.decode import decode
from windlass.apimachinery.plain.schemas import translate
from windlass.apimachinery.resource import Resource
from windlass.apiserver.composition import compose
from windlass.apiserver.options import ServerOptions
from windlass.auth.pki import CertificateAuthority
from windlass.client import Client, InProcessTransport
from windlass.clock import SystemClock
from windlass.errors import InvalidError
from windlass.kinds import ApiObject, Int, Nested, ObjectSchema
from windlass.plugin.loading.manager import GROUP, PluginManager
from windlass.store.memory import MemoryStore
from windlass.testing.cluster.parts import chosen_plugins
from windlass_kinds.core.v1.pods.pod import Pod

POOLS, NOTES = (Resource("example.org", "v1", plural, namespaced=False) for plural in ("pools", "notes"))
PAGE = ROOT / "docs/extend/operators.md"
PLUGIN = """
import dataclasses, enum
import marshmallow
from marshmallow import Schema, ValidationError, fields, validate
from windlass.kinds import ApiObject, Int, KindDefinition, Nested, ObjectSchema, Str

@dataclasses.dataclass
class Period:
    starts_at: object
    hours: int

class Window(Schema):
    starts_at = fields.DateTime(required=True)
    hours = fields.Integer(load_default=1, validate=validate.Range(1, 24))

    @marshmallow.post_load
    def build(self, data, **_):
        return Period(**data)

class Tree(Schema):
    size = fields.Integer()
    children = fields.Nested("plug_pools.Tree", many=True, validate=validate.Length(max=1))

class PoolSpec(ObjectSchema):
    min_size = Int("", default=0)
    max_size = Int("", default=10)
    zone = Str("", validate=validate.Length(max=5))
    contact = fields.Email(required=True, metadata={"description": "Who is paged."})
    tier = fields.Enum(enum.Enum("Tier", "gold silver"))
    tags = fields.List(fields.String(validate=validate.Regexp("[a-z]+$")), validate=validate.Length(max=2))
    weights = fields.Dict(fields.String(validate=validate.Length(min=2)), fields.Float())
    window = fields.Nested(Window)
    tree = fields.Nested(Tree)
    note = fields.String(load_default=None)

    @marshmallow.pre_load
    def rename(self, data, **_):
        if "size" in data:
            data["maxSize"] = data.pop("size")
        return data

    @marshmallow.validates("max_size")
    def not_13(self, value, **_):
        if value == 13:
            raise ValidationError("is unlucky")

    @marshmallow.validates_schema
    def ordered(self, data, **_):
        if data["min_size"] > data["maxSize"]:
            raise ValidationError("exceeds maxSize", "min_size")
        if "window" in data and data["window"].starts_at.year < 2000:
            raise ValidationError({"window": {"starts_at": ["is too early"]}})
        if data["note"] == "bug":
            raise KeyError("oops")

    @marshmallow.post_load
    def lower(self, data, **_):
        return {**data, "contact": data["contact"].lower()}

class PoolStatus(Schema):
    ready = fields.Integer(validate=validate.Range(min=0))

class Pool(ApiObject):
    spec = Nested("", PoolSpec)
    status = Nested("", PoolStatus)

    @marshmallow.validates_schema
    def fits(self, data, **_):
        if "spec" in data and data.get("status", {}).get("ready", 0) > data["spec"]["max_size"]:
            raise ValidationError({"status": {"ready": ["exceeds maxSize"]}})

class Note(Schema):
    reply_to = fields.Email(required=True)

@hookimpl
def register_kinds():
    return [
        KindDefinition("example.org", "v1", "Pool", "pools", "pool", False, Pool, subresources=("status",)),
        KindDefinition("example.org", "v1", "Note", "notes", "note", False, Note),
    ]
"""
CONTACT = {"contact": "a@example.org"}
INVALID = [
    ({"contact": "nobody"}, "spec.contact", "Not a valid email"),
    ({"contact": 7}, "spec.contact", "Not a valid"),
    ({"contact": None}, "spec.contact", "Required value"),
    ({"minSize": 11}, "spec.minSize", "exceeds maxSize"),
    ({"maxSize": 13}, "spec.maxSize", "is unlucky"),
    ({"size": 13}, "spec.maxSize", "is unlucky"),
    ({"zone": "too long"}, "spec.zone", "Longer than"),
    ({"tier": "tin"}, "spec.tier", "Must be one of"),
    ({"tags": ["a", "B"]}, "spec.tags[1]", "does not match"),
    ({"tags": ["a", None]}, "spec.tags[1]", "may not be null"),
    ({"tags": ["a", "b", "c"]}, "spec.tags", "Longer than"),
    ({"tags": "a"}, "spec.tags", "Not a valid list"),
    ({"weights": {"ab": "heavy"}}, "spec.weights[ab]", "Not a valid number"),
    ({"weights": {"a": 1}}, "spec.weights[a]", "Shorter than"),
    ({"window": "never"}, "spec.window", "Invalid input type"),
    ({"window": {"hours": 2}}, "spec.window.starts_at", "Required value"),
    ({"window": {"starts_at": "1999-01-01T00:00:00Z"}}, "spec.window.starts_at", "is too early"),
    ({"tree": {"children": [{"children": [{"size": "x"}]}]}}, "spec.tree.children[0].children[0].size", "integer"),
    ({"tree": {"children": [{"children": [{}, {}]}]}}, "spec.tree.children[0].children", "Longer than"),
    ({"note": "bug"}, "spec", "PoolSpec.ordered raised KeyError"),
]


def pool(name="one", **spec):
    return {"metadata": {"name": name}, "spec": CONTACT | spec}


@pytest.fixture
def served(make_plugin, tmp_path):
    """Return a function that serves the plugin, over a store with the pool `old` if a spec is given."""
    module = make_plugin("pools", PLUGIN).module

    @asynccontextmanager
    async def serve(spec=None):
        CertificateAuthority(tmp_path / "pki")
        plugins, store = PluginManager(probes_imports=False), MemoryStore()
        plugins.load([*chosen_plugins(()), metadata.EntryPoint("pools", module, GROUP)])
        plugins.driver = lambda *_: store
        if spec is not None:
            old = {"apiVersion": "example.org/v1", "kind": "Pool", "metadata": {"name": "old", "uid": "u1"}}
            await store.create("example.org/pools/_/old", orjson.dumps(old | {"spec": spec}))
        app = compose(ServerOptions(tmp_path, "memory://", ("127.0.0.1:6443",)), plugins, SystemClock())
        assert plugins.mistakes() == []
        async with ASGIConductor(app):
            yield Client(InProcessTransport(app, user="admin", groups=("system:masters",)))

    return serve


async def causes(write):
    with pytest.raises(InvalidError) as raised:
        await write
    return {cause.field: cause.message for cause in raised.value.details.causes}


async def test_every_write_names_the_invalid_field(served):
    async with served() as client:
        await client.create(POOLS, pool())
        for spec, path, message in INVALID:
            writes = [
                lambda spec: client.create(POOLS, pool("new", **spec)),
                lambda spec: client.apply(POOLS, pool("new", **spec), field_manager="test"),
                lambda spec: client.update(POOLS, pool(**spec)),
                lambda spec: client.patch(POOLS, "one", {"spec": spec}),
                lambda spec: client.apply(POOLS, pool(**spec), field_manager="test"),
            ]
            for index, write in enumerate(writes):
                found = await causes(write(spec))
                assert list(found) == [path], (index, spec, found)
                assert message in found[path], (index, spec)


async def test_what_is_loaded_is_stored_as_json(served):
    window = {"starts_at": "2030-01-01T00:00:00Z"}
    sent = pool(contact="A@Example.org", size=4, tier="gold", window=window, tree={"size": "3", "typo": 1})
    wanted = {"minSize": 0, "maxSize": 4, "tier": "gold", "window": window | {"hours": 1}, "tree": {"size": 3}}
    async with served() as client:
        created = await client.create(POOLS, sent)
        assert created["spec"] == CONTACT | wanted
        assert await client.update(POOLS, created) == created
        partial = {"metadata": {"name": "one"}, "spec": {"size": 5, "window": {"hours": 3}}}
        applied = await client.apply(POOLS, partial, field_manager="test")
        assert applied["spec"] == created["spec"] | {"maxSize": 5, "window": window | {"hours": 3}}


async def test_the_status_is_validated_against_the_stored_spec(served):
    async with served() as client:
        await client.create(POOLS, pool())
        for ready in (-1, 11):
            status = {"metadata": {"name": "one"}, "status": {"ready": ready}}
            assert list(await causes(client.update(POOLS, status, subresource="status"))) == ["status.ready"]
            assert list(await causes(client.patch(POOLS, "one", status, subresource="status"))) == ["status.ready"]
        written = await client.update(POOLS, status | {"status": {"ready": 2}}, subresource="status")
        assert (written["status"], written["spec"]["contact"]) == ({"ready": 2}, CONTACT["contact"])


@pytest.mark.parametrize("spec", [{"minSize": 9, "maxSize": 1}, {"contact": "nobody", "note": "bug", "tags": 1}])
async def test_an_object_that_was_stored_unvalidated_stays_usable(served, spec):
    async with served(spec) as client:
        old = await client.patch(POOLS, "old", {"metadata": {"labels": {"a": "1"}}})
        await client.update(POOLS, old | {"spec": dict(reversed(old["spec"].items()))})
        await client.apply(POOLS, {"metadata": {"name": "old", "labels": {"b": "2"}}}, field_manager="test")
        written = await client.patch(POOLS, "old", {"status": {"ready": 1}}, subresource="status")
        assert written["spec"].items() >= spec.items()
        assert "spec.minSize" in await causes(client.patch(POOLS, "old", {"spec": {"minSize": 20}}))
        await client.update(POOLS, pool("old"))


async def test_a_plain_schema_is_a_kind_and_all_fields_are_published(served):
    async with served() as client:
        assert list(await causes(client.create(NOTES, {"metadata": {"name": "a"}, "reply_to": "x"}))) == ["reply_to"]
        assert (await client.create(NOTES, {"metadata": {"name": "a"}, "reply_to": "a@b.org"}))["reply_to"] == "a@b.org"
        document = orjson.loads((await client.raw("GET", "/openapi/v3/apis/example.org/v1")).body)
        accept = {"Accept": "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"}
        assert b"Who is paged." in (await client.raw("GET", "/openapi/v2", headers=accept)).body
    schemas = document["components"]["schemas"]
    spec = schemas["plug_pools.PoolSpec"]
    assert spec["required"] == ["contact"]
    assert spec["properties"]["contact"] == {"type": "string", "format": "email", "description": "Who is paged."}
    assert spec["properties"]["tier"]["enum"] == ["gold", "silver"]
    assert spec["properties"]["tags"]["items"] == {"type": "string", "pattern": "^(?:[a-z]+$)"}
    assert spec["properties"]["tags"]["maxItems"] == 2
    hours = {"type": "integer", "minimum": 1, "maximum": 24, "default": 1, "description": ""}
    assert schemas["plug_pools.Window"]["properties"]["hours"] == hours
    assert set(schemas["org.example.v1.Note"]["properties"]) == {"apiVersion", "kind", "metadata", "reply_to"}


def test_the_documented_kind():
    module = {}
    exec(re.search(r"```python\n(.*?)```", PAGE.read_text(), re.DOTALL)[1], module)
    (kind,) = module["register_kinds"]()
    assert (kind.resource, kind.kind, kind.singular) == (module["POOLS"], "Pool", "pool")
    errors = decode(translate(kind.schema, ApiObject).schema, {"spec": {"maxSize": 0}}).errors
    assert [error.field for error in errors] == ["spec.minSize"]


class CommaSeparated(fields.Field):
    def _deserialize(self, value, *_, **__):
        return value.split(",")


@pytest.mark.parametrize(
    ("field", "sent", "stored"),
    [
        (fields.Boolean(), "yes", True),
        (fields.Boolean(), False, False),
        (fields.Decimal(), "0.10000000000000000001", "0.10000000000000000001"),
        (fields.TimeDelta(), 90, 90.0),
        (fields.IPv4(), "10.0.0.1", "10.0.0.1"),
        (fields.Tuple((fields.Date(), fields.Integer())), ["2030-01-01", 2], ["2030-01-01", 2]),
        (fields.Dict(), {"a": {"b": [None]}}, {"a": {"b": [None]}}),
        (fields.List(fields.String(), load_default=list), None, []),
        (fields.Constant("x"), None, "x"),
        (fields.Nested({"a": fields.Integer(), "b": fields.Integer()}, only=["a"]), {"a": 1, "b": 2}, {"a": 1}),
        (fields.Nested({"a": fields.Integer()}, unknown=marshmallow.INCLUDE), {"b": 2}, {"b": 2}),
        (CommaSeparated(), "a,b", "a,b"),
    ],
)
def test_a_stored_value_loads_again(field, sent, stored):
    schema = translate(marshmallow.Schema.from_dict({"value": field}), ApiObject).schema
    decoded = decode(schema, {"value": sent})
    assert (decoded.obj, decoded.errors) == ({"value": stored}, [])
    assert decode(schema, decoded.obj).obj == decoded.obj


def test_an_explicit_raise_rejects_unknown_fields():
    spec = fields.Nested({"a": fields.Integer()}, unknown=marshmallow.RAISE)
    schema = translate(marshmallow.Schema.from_dict({"spec": spec}), ApiObject).schema
    decoded = decode(schema, {"spec": {"b": 1}})
    assert [error.field for error in decode(schema, decoded.obj).errors] == ["spec.b"]


def test_a_schema_without_marshmallow_features_is_not_translated():
    class Spec(ObjectSchema):
        size = Int("")

    class Plain(ApiObject):
        spec = Nested("", Spec)

    assert translate(Plain, ApiObject) == (Plain, [])
    assert translate(Pod, ApiObject) == (Pod, [])


def test_a_hook_gets_a_dict_whose_methods_accept_wire_names():
    class Sizes(ObjectSchema):
        min_size = Int("")
        max_size = Int("")
        old_size = Int("")
        summary = fields.String()

        @marshmallow.post_load
        def summarize(self, data, **_):
            data = data.copy()
            data.update(maxSize=data.pop("oldSize") + data.get("maxSize"))
            data.setdefault("minSize", 9)
            return data | {"summary": json.dumps(data)}

    decoded = decode(translate(Sizes, ApiObject).schema, {"minSize": 1, "maxSize": 2, "oldSize": 3})
    assert decoded.errors == []
    assert decoded.obj == {"minSize": 1, "maxSize": 5, "summary": '{"min_size": 1, "max_size": 5}'}

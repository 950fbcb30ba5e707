"""Generating the types of a plugin's own kinds."""

import subprocess
import sys
from pathlib import Path
from typing import get_type_hints

import pytest
from marshmallow import INCLUDE, Schema, fields, validate

from windlass import KindDefinition, Resource
from windlass.kinds import ApiObject, Condition, Int, IntOrString, ListOf, MapOf, Nested, ObjectSchema, Str
from windlass.typed import generate_types, mutable_copy


class Rule(ObjectSchema):
    from_ = Str("A keyword.")
    children = ListOf("Itself.", Nested("", lambda: Rule))


class Open(Schema):
    class Meta:
        unknown = INCLUDE


class PoolSpec(ObjectSchema):
    min_size = Int('A "quoted" \\ text"', default=1)
    max_size = Int("Most members.", required=True)
    port = IntOrString("A port.")
    mode = Str("A choice.", enum=("A", "B"), required=True)
    weights = MapOf("Weights.", Int("A weight."))
    rule = Nested("A rule.", Rule)
    contact = fields.Email()
    tier = fields.String(load_default="low", validate=validate.OneOf(["low", "high"]))
    notes = fields.List(fields.String(allow_none=True))
    extra = fields.Nested(Open)


class PoolStatus(ObjectSchema):
    conditions = ListOf("Conditions.", Condition)


class Pool(ApiObject):
    spec = Nested("Desired state.", PoolSpec, required=True)
    status = Nested("Observed state.", PoolStatus, default={})


@pytest.mark.parametrize(
    "line",
    [
        "minSize: ReadOnly[int]",
        "maxSize: ReadOnly[int]",
        "port: ReadOnly[NotRequired[int | str]]",
        'mode: ReadOnly[Literal["A", "B"]]',
        "weights: ReadOnly[NotRequired[Mapping[str, int]]]",
        '"from": ReadOnly[NotRequired[str]],',
        '"children": ReadOnly[NotRequired[Sequence["Rule"]]],',
        "contact: ReadOnly[NotRequired[str]]",
        'tier: ReadOnly[Literal["low", "high"]]',
        "notes: ReadOnly[NotRequired[Sequence[str | None]]]",
        "extra: ReadOnly[NotRequired[Mapping[str, Any]]]",
        "conditions: ReadOnly[NotRequired[Sequence[Condition]]]",
        "metadata: ReadOnly[StoredObjectMeta]",
        "spec: ReadOnly[PoolSpec]",
        "status: ReadOnly[NotRequired[PoolStatus]]",
    ],
)
def test_a_field_gets_its_type(line):
    assert f"    {line}" in generate_types(Pool).splitlines()


def test_the_module_runs():
    names = {}
    exec(generate_types(Pool), names)
    assert names["PoolSpec"].__required_keys__ == {"minSize", "maxSize", "mode", "tier"}
    assert get_type_hints(names["Pool"])["spec"] is names["PoolSpec"]


@pytest.mark.parametrize(("namespaced", "meta"), [(True, "NamespacedObjectMeta"), (False, "StoredObjectMeta")])
def test_a_definition_tells_whether_objects_have_a_namespace(namespaced, meta):
    kind = KindDefinition.of(Resource("example.org", "v1", "pools", namespaced), Pool)
    assert f"metadata: ReadOnly[{meta}]" in generate_types(kind)


def test_a_plain_schema_gets_metadata():
    plain = type("NoteSchema", (Schema,), {"text": fields.String(required=True)})
    source = generate_types(plain)
    assert "class Note(TypedDict):" in source
    assert "metadata: ReadOnly[StoredObjectMeta]" in source


def test_schemas_of_the_same_name_get_distinct_types():
    other = type("Pool", (ApiObject,), {"size": Int("Members.")})
    assert "class Pool2(TypedDict):" in generate_types(Pool, other)


def run_command(reference, output):
    command = [sys.executable, "-m", "windlass.typed", reference, "-o", output]
    return subprocess.run(command, cwd=Path(__file__).parent, capture_output=True, text=True, check=False)


@pytest.mark.long
def test_the_command_writes_a_file(tmp_path):
    assert run_command("test_plugin_types:Pool", tmp_path / "objects.py").returncode == 0
    assert (tmp_path / "objects.py").read_text() == generate_types(Pool)


@pytest.mark.long
@pytest.mark.parametrize(
    ("reference", "message"),
    [
        ("no_such_module:Pool", "cannot import no_such_module:Pool"),
        ("windlass.kinds:Pool", "cannot import windlass.kinds:Pool"),
        ("windlass.kinds", "is not a schema class or a KindDefinition"),
    ],
)
def test_a_wrong_reference_leaves_the_file_alone(tmp_path, reference, message):
    output = tmp_path / "objects.py"
    output.write_text("kept")
    done = run_command(reference, output)
    assert (done.returncode, output.read_text()) == (1, "kept")
    assert message in done.stderr


def test_a_mutable_copy_shares_nothing():
    cached = {"metadata": {"labels": {"app": "web"}}}
    mutable_copy(cached)["metadata"]["labels"]["app"] = "other"
    assert cached == {"metadata": {"labels": {"app": "web"}}}

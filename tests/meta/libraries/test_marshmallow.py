"""`windlass.schema_hooks` and `windlass.apimachinery` read marshmallow's private tables of fields and hooks."""

import marshmallow
import pytest
from marshmallow import fields
from marshmallow.error_store import ErrorStore

from windlass.schema_hooks import InheritingSchema


class Parent(InheritingSchema):
    name = fields.String()

    @marshmallow.post_load
    def mark(self, data, **_):
        return data | {"marked": True}


class Child(Parent):
    size = fields.Integer()


def test_declared_fields_include_the_inherited_ones():
    assert list(Child._declared_fields) == ["name", "size"]


def test_declared_fields_can_be_assigned_later():
    schema = type("Late", (marshmallow.Schema,), {})
    schema._declared_fields = {"size": fields.Integer()}
    assert schema().load({"size": "1"}) == {"size": 1}


@pytest.mark.parametrize("tag", ["pre_load", "post_load", "pre_dump", "post_dump", "validates_schema"])
def test_a_decorator_tags_its_method_with_its_name(tag):
    assert set(getattr(marshmallow, tag)(lambda: None).__marshmallow_hook__) == {tag}


def test_a_subclass_shares_the_table_of_hooks():
    assert Child._hooks is Parent._hooks
    assert [name for name, *_ in Child._hooks["post_load"]] == ["mark"]
    assert Child().load({}) == {"marked": True}


@pytest.mark.parametrize("container", [fields.Nested, fields.List, fields.Mapping])
def test_each_container_loads_in_its_own_deserialize(container):
    assert container._deserialize is not fields.Field._deserialize


def test_a_field_serializes_a_value_without_its_object():
    assert fields.Integer(as_string=True)._serialize(1, None, None) == "1"


def test_the_error_store_merges_messages_by_field():
    store = ErrorStore()
    store.store_error(["first"], "name")
    store.store_error({"name": ["second"]})
    assert store.errors == {"name": ["first", "second"]}

"""A schema that shares its base's hook methods has the ones that marshmallow would find."""

import marshmallow
from marshmallow.schema import SchemaMeta

from windlass.apimachinery.schema import ObjectSchema, Str
from windlass_kinds.core.v1.pods.pod import Pod


class Plain(ObjectSchema):
    name = Str("A name.")


class Adding(Plain):
    @marshmallow.post_load
    def finish(self, data, **_):
        return data


class Inheriting(Adding):
    other = Str("Another name.")


class Removing(Adding):
    finish = None


class Mixin:
    @marshmallow.pre_load
    def prepare(self, data, **_):
        return data


class Mixed(Plain, Mixin):
    pass


def test_hooks_equal_marshmallows():
    for schema in (Pod, Plain, Adding, Inheriting, Removing, Mixed):
        hooks = {tag: methods for tag, methods in schema._hooks.items() if methods}
        assert hooks == SchemaMeta.resolve_hooks(schema), schema
    assert Inheriting._hooks is Adding._hooks

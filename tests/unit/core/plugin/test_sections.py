"""A plugin's section of the configuration file."""

import pytest
from marshmallow import Schema, fields, validate

from windlass.errors import ConfigError
from windlass.plugin.loading.config import validate_section


class ToySchema(Schema):
    name = fields.Str(validate=[validate.Length(min=2, error="Too short."), validate.Regexp("[a-z]", error="No word.")])
    ports = fields.List(fields.Int())
    size = fields.Int(required=True)


def test_all_that_is_wrong_is_told_at_once():
    section = {"isolate": "yes", "name": "1", "ports": [80, "http"], "sise": 1}
    with pytest.raises(ConfigError) as refused:
        validate_section("toy", {"section": "toy", "schema": ToySchema}, {"toy": section})
    assert str(refused.value) == (
        "[plugins.config.toy] isolate must be true or false; name: Too short; name: No word; ports.1: Not a valid integer; "
        "sise: Unknown field; size: Missing data for required field (plugin toy; valid keys: name, ports, size)"
    )

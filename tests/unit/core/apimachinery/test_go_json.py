"""JSON is read by the rules of Go's encoding/json."""

import re

import pytest

from windlass.apimachinery.parsing.go_json import MapOf, decode

SHAPE = {"User": str, "size": int, "Env": [str], "auths": MapOf({"auth": str}), "config": {"a": str, "k": bool}}


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ('{"user": "1", "SIZE": 2, "other": [1]}', {"User": "1", "size": 2}),
        ('{"User": "1", "user": "2"}', {"User": "2"}),
        ('{"U\u017fer": "1", "config": {"\u212a": true}, "s\u0131ze": 1}', {"User": "1", "config": {"k": True}}),
        ('{"User": "1", "User": null, "config": {"a": "x"}, "config": null}', {"User": "1", "config": {"a": "x"}}),
        ('{"Env": ["a"], "env": null, "auths": {"a": {}}, "auths": null}', {}),
        ('{"Env": ["a", "b"], "env": [null]}', {"Env": [""]}),
        ('{"config": {"a": "x"}, "Config": {"K": false}}', {"config": {"a": "x", "k": False}}),
        ('{"auths": {"A": {"AUTH": "x"}}, "Auths": {"a": null}}', {"auths": {"A": {"auth": "x"}, "a": {}}}),
        ('{"auths": {"a": {"auth": "x"}, "a": {}}}', {"auths": {"a": {}}}),
        (b'{"User": "\xff\\ud800\\ud83d\\ude00"}', {"User": "\ufffd\ufffd\U0001f600"}),
        (" null ", {}),
    ],
)
def test_document_is_decoded_as_in_go(text, expected):
    assert decode(text, SHAPE) == expected


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('{"user": 1000}', "`User` must be a string, but is an integer"),
        ('{"size": 1.0}', "`size` must be an integer, but is a number"),
        ('{"size": true}', "`size` must be an integer, but is a boolean"),
        ('{"Env": ["a", {}]}', "`Env[1]` must be a string, but is an object"),
        ('{"auths": {"host": {"auth": []}}}', "`auths[*].auth` must be a string, but is a list"),
        ("[]", "the document must be an object, but is a list"),
        ('{"other": NaN}', "NaN is not valid JSON"),
        ("{} {}", "Extra data"),
        (b"\xef\xbb\xbf{}", "Expecting value"),
        pytest.param("[" * 500_000, "nested too deeply", id="deep"),
    ],
)
def test_invalid_document_is_rejected(text, message):
    with pytest.raises(ValueError, match=re.escape(message)):
        decode(text, SHAPE)


def test_trailing_data_can_be_ignored():
    assert decode('\n{"user": "1"} x', SHAPE, allow_trailing=True) == {"User": "1"}

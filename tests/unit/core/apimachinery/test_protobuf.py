"""Protobuf bodies as kubectl's typed commands send them (captured shapes, built here by a small encoder)."""

import base64
from functools import reduce

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.go_client import envelope, field, message, varint
from windlass.apimachinery.protobuf import decode_object
from windlass.apimachinery.protobuf.wire import read_varint, signed
from windlass.errors import BadRequestError


def metadata(name, **labels):
    pairs = [(11, message((1, key), (2, value))) for key, value in labels.items()]
    # An unset creationTimestamp is always sent, as an empty message.
    return message((1, name), (2, ""), (8, b""), *pairs)


def definition(schema):
    version = field(4, field(1, schema))
    return envelope("apiextensions.k8s.io/v1", "CustomResourceDefinition", field(2, field(7, version)))


def test_a_config_map():
    data = message(
        (1, metadata("c", app="web")), (2, message((1, "k"), (2, "v"))), (3, message((1, "b"), (2, b"\xff"))), (4, 0)
    )
    assert decode_object(envelope("v1", "ConfigMap", data)) == {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "c", "labels": {"app": "web"}},
        "data": {"k": "v"},
        "binaryData": {"b": base64.b64encode(b"\xff").decode()},
        "immutable": False,
    }


def test_nested_lists_quantities_and_inlined_parts():
    quantity = message((1, "100m"))
    resources = message((1, message((1, "cpu"), (2, quantity))))
    container = message((1, "main"), (2, "busybox"), (3, "sh"), (3, "-c"), (8, resources))
    volume = message((1, "tmp"), (2, message((2, b""))))
    spec = message((1, volume), (2, container), (4, 0))
    pod = decode_object(envelope("v1", "Pod", message((1, metadata("p")), (2, spec))))
    assert pod["spec"]["containers"] == [
        {"name": "main", "image": "busybox", "command": ["sh", "-c"], "resources": {"limits": {"cpu": "100m"}}}
    ]
    assert pod["spec"]["volumes"] == [{"name": "tmp", "emptyDir": {}}]
    assert pod["spec"]["terminationGracePeriodSeconds"] == 0


def test_unset_fields_are_absent_as_in_json():
    """Go sends plain numbers and booleans always, pointers only when they are set: a zero among those means zero."""
    port = message((1, ""), (2, 0), (3, 80), (4, ""), (5, ""))
    security = message((7, 0))
    container = message((1, "main"), (6, port), (15, security), (16, 0), (17, 0), (18, 0))
    spec = message((2, container), (11, 0), (12, 0), (13, 0))
    template = message((1, message((1, ""), (7, 0))), (2, spec))
    deployment = decode_object(
        envelope("apps/v1", "Deployment", message((1, metadata("d")), (2, message((1, 0), (3, template), (5, 0)))))
    )
    assert deployment["spec"] == {
        "replicas": 0,
        "template": {
            "metadata": {},
            "spec": {"containers": [{
                "name": "main", "ports": [{"containerPort": 80}], "securityContext": {"allowPrivilegeEscalation": False},
            }]},
        },
    }  # fmt: skip


@pytest.mark.parametrize(
    ("target", "expected"),
    [((0, 8080, ""), {"targetPort": 8080}), ((1, 0, "http"), {"targetPort": "http"}), ((0, 0, ""), {"targetPort": 0})],
)
def test_int_or_string(target, expected):
    port = message((2, "TCP"), (3, 80), (4, message((1, target[0]), (2, target[1]), (3, target[2]))))
    service = decode_object(envelope("v1", "Service", message((1, metadata("s")), (2, message((1, port))))))
    assert service["spec"]["ports"] == [{"protocol": "TCP", "port": 80, **expected}]


def test_times_and_grouped_kinds():
    spec = message((1, "me"), (2, 40), (4, message((1, 1_700_000_000), (2, 123_456_000))))
    lease = decode_object(envelope("coordination.k8s.io/v1", "Lease", message((1, metadata("l")), (2, spec))))
    assert lease["spec"]["renewTime"] == "2023-11-14T22:13:20.123456Z"
    options = decode_object(envelope("v1", "DeleteOptions", message((1, 0), (4, "Foreground"))))
    assert (options["gracePeriodSeconds"], options["propagationPolicy"]) == (0, "Foreground")


def test_negative_numbers():
    assert signed(read_varint(varint(-5), 0)[0]) == -5


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        (b"{}", "magic"),
        (b"k8s\x00" + b"\x0a\xff", "cut off|does not end"),
        (envelope("v1", "ConfigMap", field(1, 7)), "must have a length"),
        (envelope("v1", "ConfigMap", field(1, field(1, b"\xff"))), "not UTF-8"),
        (envelope("v1", "ConfigMap", b"\x0b"), "wire type"),
        (definition(field(9, b"\x00")), "maximum must be a finite double"),
        (definition(field(9, float("inf"))), "maximum must be a finite double"),
        (definition(field(8, field(1, "{"))), "not JSON"),
        (definition(reduce(lambda inner, _: field(28, inner), range(200), b"")), "levels deep"),
    ],
)
def test_errors_are_named(body, expected):
    with pytest.raises(BadRequestError, match=expected):
        decode_object(body)


@given(st.binary(max_size=300))
def test_random_bytes_are_rejected_or_read_and_nothing_else(raw):
    """No input ends in anything but an object or a 400."""
    for kind in ("Pod", "Deployment", "DeleteOptions"):
        try:
            assert isinstance(decode_object(envelope("apps/v1" if kind == "Deployment" else "v1", kind, raw)), dict)
        except BadRequestError:
            continue

"""Absent, null and zero values in built-in kinds follow their Go types. Other kinds keep what was sent."""

import pytest

from windlass.apimachinery.decoding.decode import decode, decode_as_sent, struct_of
from windlass.apimachinery.decoding.gotypes import json_fields, object_struct
from windlass.apimachinery.schema import Either, ListOf, MapOf, Nested
from windlass.kinds import ApiObject, Bool, Condition, Int, Str
from windlass.objects import normal_status
from windlass.testing.kinds import builtin_scheme
from windlass_kinds.core.v1.containers.container import Container
from windlass_kinds.core.v1.pods.spec import PodSpec

BUILT_IN = [kind for kind in builtin_scheme() if struct_of(kind.schema)]
CONTAINER = {"name": "a", "image": "b"}
CONDITION = {"type": "Ready", "status": "True", "reason": "Done", "lastTransitionTime": "2024-01-01T00:00:00Z"}


def decoded(schema, raw):
    result = decode(schema, raw)
    assert result.errors == []
    return result.obj


def test_every_declared_field_has_a_go_field():
    pending, seen = [(kind.schema, struct_of(kind.schema)) for kind in BUILT_IN], set()
    while pending:
        schema, struct = pair = pending.pop()
        if pair in seen:
            continue
        seen.add(pair)
        fields, go_fields = schema.wire_fields(), json_fields(struct)
        assert fields.keys() - {"apiVersion", "kind"} == go_fields.keys() - {"apiVersion", "kind"}, struct
        for name, go in go_fields.items():
            field = fields[name]
            inner = field.item if isinstance(field, ListOf) else field.value if isinstance(field, MapOf) else field
            inner = inner.nested if isinstance(inner, Either) else inner
            inner = inner.nested_schema if isinstance(inner, Nested) else inner
            if isinstance(inner, type):
                pending.append((inner, object_struct(go.type.lstrip("[{"))))
    assert len(seen) > 350


@pytest.mark.parametrize("kind", BUILT_IN, ids=lambda kind: kind.kind)
def test_an_empty_status_is_valid(kind):
    """Typed clients send one with every new object."""
    assert [error for error in decode(kind.schema, {}).errors if error.field.startswith("status")] == []


def test_zeros_are_dropped_unless_the_field_is_a_pointer():
    zeros = {"hostNetwork": False, "hostname": "", "tolerations": [], "nodeSelector": {}, "dnsPolicy": ""}
    pointers = {"automountServiceAccountToken": False, "terminationGracePeriodSeconds": 0, "affinity": {}}
    plain = decoded(PodSpec, {"containers": [CONTAINER]})
    assert decoded(PodSpec, {"containers": [CONTAINER], **zeros, **pointers}) == plain | pointers
    assert plain["dnsPolicy"] == "ClusterFirst"


def test_a_zero_gets_the_default():
    container = decoded(
        Container, {**CONTAINER, "livenessProbe": {"periodSeconds": 0, "httpGet": {"path": "", "port": 80}}}
    )
    assert (container["livenessProbe"]["periodSeconds"], container["livenessProbe"]["httpGet"]["path"]) == (10, "/")


def test_structs_and_fields_without_omitempty_are_always_there():
    source = {"resourceFieldRef": {"resource": "limits.cpu"}}
    container = decoded(Container, {**CONTAINER, "env": [{"name": "A", "valueFrom": source}]})
    assert container["resources"] == {}
    assert container["env"][0]["valueFrom"]["resourceFieldRef"]["divisor"] == "0"
    assert decoded(Condition, CONDITION)["message"] == ""


def test_null_items_and_values_are_zero_values():
    container = decoded(Container, {**CONTAINER, "args": [None], "resources": {"limits": {"cpu": None}}})
    assert (container["args"], container["resources"]) == ([""], {"limits": {"cpu": "0"}})


def test_a_null_peer_of_a_network_policy_is_rejected():
    """Without the item, the rule would allow every source."""
    kind = builtin_scheme().by_kind("networking.k8s.io/v1", "NetworkPolicy")
    policy, _, errors = decode(kind.schema, {"spec": {"ingress": [{"from": [None]}]}})
    assert [error.field for error in errors or kind.strategy.validate(policy)] == ["spec.ingress[0].from[0]"]


@pytest.mark.parametrize("name", [{}, {"name": None}, {"name": ""}])
def test_an_empty_string_is_as_missing_as_none(name):
    assert [error.field for error in decode(Container, {"image": "b", **name}).errors] == ["name"]


@pytest.mark.parametrize("wrong", [{"stdin": 0}, {"workingDir": False}, {"args": {}}, {"name": 0}, {"resources": []}])
def test_a_zero_of_another_type_is_one_type_error(wrong):
    assert [error.reason for error in decode(Container, CONTAINER | wrong).errors] == ["FieldValueTypeInvalid"]


def test_an_applied_configuration_keeps_its_zeros():
    assert decode_as_sent(Container, {**CONTAINER, "stdin": False}).obj["stdin"] is False


def test_a_kind_of_a_plugin_keeps_what_was_sent():
    class Pod(ApiObject):
        openapi_prefix = "io.k8s.api.core.v1"
        on = Bool("On.")
        count = Int("Count.", default=3)
        note = Str("Note.", required=True)
        conditions = ListOf("Conditions.", Condition)

    sent = {"metadata": {"labels": {}}, "on": False, "count": 0, "note": "", "conditions": []}
    assert decoded(Pod, sent) == sent
    assert [error.field for error in decode(Pod, {**sent, "conditions": [CONDITION]}).errors] == [
        "conditions[0].message"
    ]


def test_the_status_that_a_controller_compares():
    status = {"replicas": 0, "readyReplicas": 0, "conditions": [], "collisionCount": 0}
    stored = {"replicas": 0, "availableReplicas": 0, "collisionCount": 0}
    assert normal_status({"apiVersion": "apps/v1", "kind": "StatefulSet"}, status) == stored
    assert normal_status({"apiVersion": "apps.example.com/v1", "kind": "StatefulSet"}, status) == status

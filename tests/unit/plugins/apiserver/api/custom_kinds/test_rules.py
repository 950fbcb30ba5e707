"""Validation rules in CEL: refused with the place when they are bad, obeyed when they are good."""

import pytest

from windlass_kinds.cel import rule_validation

SPEC = "spec.versions[0].schema.openAPIV3Schema.properties[spec]"


def ruled(custom, *rules, at=(), list_type="map"):
    """A kind whose spec, or something below it, has rules."""
    spec = {
        "type": "object",
        "properties": {
            "min": {"type": "integer"}, "max": {"type": "integer"}, "name": {"type": "string"},
            "ports": {
                "type": "array", "maxItems": 200, "x-kubernetes-list-type": list_type,
                **({"x-kubernetes-list-map-keys": ["port"]} if list_type == "map" else {}),
                "items": {"type": "object", "required": ["port"],
                          "properties": {"port": {"type": "integer"}, "name": {"type": "string", "maxLength": 15}}},
            },
        },
    }  # fmt: skip
    node = spec
    for step in at:
        node = node["items"] if step == "items" else node["properties"][step]
    node["x-kubernetes-validations"] = list(rules)
    return custom.definition(schema={"type": "object", "properties": {"spec": spec}})


def thing(**spec):
    return {"apiVersion": "certs.example.org/v1", "kind": "Certificate", "metadata": {"name": "one"}, "spec": spec}


def causes(answer):
    assert answer.status == 422, answer
    return {cause["field"]: cause["message"] for cause in answer.json["details"]["causes"]}


async def put(api, custom, **spec):
    path = f"{custom.collection}/one"
    one = await api.get(path)
    return await api.call("PUT", path, {**one, "spec": spec})


async def test_a_rule_is_obeyed(api, custom):
    await custom.declare(ruled(
        custom,
        {"rule": "!has(self.min) || !has(self.max) || self.min <= self.max", "message": "min may not be above max"},
        {"rule": "!has(self.name) || self.name != 'bad'", "fieldPath": ".name", "reason": "FieldValueForbidden",
         "messageExpression": "'not ' + self.name"},
        {"rule": "self.max < 100"},
    ))  # fmt: skip
    answer = await api.call("POST", custom.collection, thing(min=3, max=2, name="bad"))
    assert causes(answer) == {
        "spec": 'Invalid value: "object": min may not be above max',
        "spec.name": "Forbidden: not bad",
    }
    assert causes(await api.call("POST", custom.collection, thing(min=3))) == {
        "spec": 'Invalid value: "object": no such key: max evaluating rule: self.max < 100'
    }
    assert causes(await api.call("POST", custom.collection, thing(max=100))) == {
        "spec": 'Invalid value: "object": failed rule: self.max < 100'
    }
    assert (await api.call("POST", custom.collection, thing(min=1, max=2))).status == 201


async def test_transition_rules(api, custom):
    await custom.declare(ruled(custom, {"rule": "self == oldSelf", "message": "is immutable"}, at=("name",)))
    assert (await api.call("POST", custom.collection, thing())).status == 201
    assert (await put(api, custom, name="a")).status == 200
    assert causes(await put(api, custom, name="b")) == {"spec.name": 'Invalid value: "string": is immutable'}
    assert (await put(api, custom)).status == 200


async def test_what_has_the_wrong_type_is_not_compared(api, custom):
    await custom.declare(ruled(custom, {"rule": "self == oldSelf + 1"}, at=("min",)))
    assert (await api.call("POST", custom.collection, thing(min=1))).status == 201
    assert list(causes(await put(api, custom, min="x"))) == ["spec.min"]
    assert "must be of type integer" in str(causes(await put(api, custom, min="x")))


async def test_items_are_compared_by_their_keys(api, custom):
    await custom.declare(ruled(custom, {"rule": "self.name == oldSelf.name"}, at=("ports", "items")))
    assert (await api.call("POST", custom.collection, thing(ports=[{"port": 1, "name": "a"}]))).status == 201
    assert (await put(api, custom, ports=[{"port": 2, "name": "b"}, {"port": 1, "name": "a"}])).status == 200
    found = causes(await put(api, custom, ports=[{"port": 2, "name": "c"}]))
    assert found == {"spec.ports[0]": 'Invalid value: "object": failed rule: self.name == oldSelf.name'}


async def test_a_rule_can_detect_a_missing_old_value(api, custom):
    rule = {"rule": "oldSelf.hasValue() || self == 'first'", "optionalOldSelf": True}
    await custom.declare(ruled(custom, rule, at=("name",)))
    assert "spec.name" in causes(await api.call("POST", custom.collection, thing(name="other")))
    assert (await api.call("POST", custom.collection, thing(name="first"))).status == 201
    assert (await put(api, custom, name="other")).status == 200


BAD = {
    "self.missing > 1": "compilation failed: ERROR: <input>:1:5: undefined field 'missing'",
    "self.min + 'a' == 'a'": "compilation failed: ERROR: <input>:1:10: found no matching overload for '_+_'",
    "self.min +": "compilation failed: ERROR: <input>:1:11: Syntax error",
    "self.min": "cel expression must evaluate to a bool",
}


@pytest.mark.parametrize("rule", BAD)
async def test_a_bad_rule_is_rejected_with_its_path(api, custom, rule):
    found = causes(await api.call("POST", custom.definitions, ruled(custom, {"rule": rule})))
    ((place, message),) = found.items()
    assert place == f"{SPEC}.x-kubernetes-validations[0].rule"
    assert BAD[rule] in message


async def test_uncorrelatable_items_are_not_compared(api, custom):
    one = ruled(custom, {"rule": "self == oldSelf"}, at=("ports", "items"), list_type="atomic")
    assert "uncorrelatable portion" in str(causes(await api.call("POST", custom.definitions, one)))


@pytest.mark.parametrize(
    "rule",
    [{"rule": "self != 'a'"}, {"rule": "self != oldSelf"}, {"rule": "oldSelf.hasValue()", "optionalOldSelf": True}],
)
async def test_a_default_must_pass_the_rules_of_its_fields(api, custom, rule):
    definition = ruled(custom, rule, at=("name",))
    spec_of(definition)["default"] = {"name": "a"}
    assert list(causes(await api.call("POST", custom.definitions, definition))) == [f"{SPEC}.default.name"]


CUBIC = "self.ports.all(a, self.ports.all(b, self.ports.all(c, a != b || b != c || true)))"


async def test_a_rule_that_can_cost_too_much_is_rejected(api, custom):
    found = causes(await api.call("POST", custom.definitions, ruled(custom, {"rule": CUBIC})))
    ((place, message),) = found.items()
    assert place == f"{SPEC}.x-kubernetes-validations[0].rule"
    assert message.startswith("Forbidden: estimated rule cost exceeds budget by factor of 5.6x (try simplifying")


async def test_the_rules_of_a_schema_share_a_cost_limit(api, custom):
    rules = [{"rule": f"self.ports.all(a, self.name.contains('{letter}') || true)"} for letter in "ab"]
    definition = ruled(custom, *rules * 6)
    spec_of(definition)["properties"]["name"]["maxLength"] = 110_000
    found = causes(await api.call("POST", custom.definitions, definition))
    assert "total for entire OpenAPIv3 schema exceeds budget by factor of 1.056" in found.pop(SPEC.rpartition(".")[0])
    assert [message.split()[1] for message in found.values()] == ["contributed"] * 4


def spec_of(definition):
    return definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]


@pytest.fixture
def stored_earlier(custom, monkeypatch):
    """Store a definition as a release did that neither checked all types nor estimated costs, and return its path."""

    async def store(definition):
        with monkeypatch.context() as patch:
            patch.setattr(rule_validation, "validate_rules", lambda *_: [])
            await custom.declare(definition)
        return f"{custom.definitions}/{definition['metadata']['name']}"

    return store


async def test_a_stored_rule_that_costs_too_much_is_cut_off(api, custom, stored_earlier):
    await stored_earlier(ruled(custom, {"rule": CUBIC}))
    ports = [{"port": number} for number in range(200)]
    ((place, message),) = causes(await api.call("POST", custom.collection, thing(ports=ports))).items()
    assert place == "spec"
    assert "actual cost limit exceeded" in message
    assert message.endswith(f"exceeds limit for rule: {CUBIC}")


async def test_stored_rules_are_obeyed_and_may_stay_in_an_update(api, custom, stored_earlier):
    path = await stored_earlier(ruled(custom, {"rule": CUBIC}, {"rule": "self.min == 1.0"}))
    assert (await api.call("POST", custom.collection, thing(min=1, ports=[]))).status == 201
    assert "failed rule: self.min == 1.0" in causes(await put(api, custom, min=2, ports=[]))["spec"]

    async def update(change):
        definition = await api.get(path)
        change(spec_of(definition))
        return await api.call("PUT", path, definition)

    rules = "x-kubernetes-validations"
    assert (await update(lambda spec: spec["properties"]["ports"].update(maxItems=300))).status == 200
    assert (await update(lambda spec: spec[rules][1].update(message="must be 1"))).status == 200
    assert (await update(lambda spec: spec[rules].insert(0, {"rule": "self.min > 0"}))).status == 200
    for change, problem in (
        (lambda spec: spec[rules].append({"rule": f"{CUBIC} && true"}), "exceeds budget"),
        (lambda spec: spec[rules].append({"rule": "self.max == 1.0"}), "no matching overload"),
        (lambda spec: spec["properties"].pop("ports"), "undefined field"),
    ):
        assert problem in str(causes(await update(change)))

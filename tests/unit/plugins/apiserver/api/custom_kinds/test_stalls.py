"""Large definitions and costly rules do not block the event loop."""

import threading

from windlass_api.crds import custom_kinds
from windlass_kinds.cel import rule_validation, rules

TABLE = {"accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}


def last_thread(monkeypatch, owner, name):
    """Return a list that holds the thread of the function's last call."""
    original, threads = getattr(owner, name), []

    def recorded(*args, **keywords):
        threads[:] = [threading.get_ident()]
        return original(*args, **keywords)

    monkeypatch.setattr(owner, name, recorded)
    return threads


async def test_a_costly_rule_is_evaluated_in_a_thread(api, custom, monkeypatch):
    numbers = {"type": "array", "maxItems": 200, "items": {"type": "integer"}}
    rule = {"rule": "self.n.all(a, self.n.all(b, a + b >= 0))", "message": "a sum is negative"}
    spec = {"type": "object", "properties": {"n": numbers}, "x-kubernetes-validations": [rule]}
    await custom.declare(custom.definition(schema={"type": "object", "properties": {"spec": spec}}))
    threads = last_thread(monkeypatch, rules, "evaluate_rules")

    async def create(*values):
        body = {"metadata": {"name": "one"}, "spec": {"n": values}}
        response = await api.call("POST", f"{custom.collection}?dryRun=All", body)
        return response.status, b"a sum is negative" in response.body, threads == [threading.get_ident()]

    assert await create(1, 2) == (201, False, True)
    assert await create(*range(100)) == (201, False, False)
    assert await create(*range(1, 100), -1) == (422, True, False)


async def test_a_large_definition_is_compiled_in_a_thread(api, custom, monkeypatch):
    threads = last_thread(monkeypatch, custom_kinds, "kinds_of")
    spec = {"type": "object", "properties": {f"f{i}": {"type": "integer", "default": i} for i in range(600)}}
    await custom.declare(custom.definition(schema={"type": "object", "properties": {"spec": spec}}))
    made = await api.ok("POST", custom.collection, {"metadata": {"name": "one"}, "spec": {}})
    assert made["spec"]["f599"] == 599
    assert threads[0] != threading.get_ident()


async def test_many_rules_are_checked_in_a_thread(custom, monkeypatch):
    threads = last_thread(monkeypatch, rule_validation, "validate_rules")
    spec = {"type": "integer", "x-kubernetes-validations": [{"rule": f"self != {number}"} for number in range(40)]}
    await custom.declare(custom.definition(schema={"type": "object", "properties": {"spec": spec}}))
    assert threads[0] != threading.get_ident()


async def test_a_column_can_read_the_managed_fields(api, custom):
    definition = custom.definition()
    column = {"name": "Manager", "type": "string", "jsonPath": ".metadata.managedFields[0].manager"}
    definition["spec"]["versions"][0]["additionalPrinterColumns"] = [column]
    await custom.declare(definition)
    await api.ok("POST", f"{custom.collection}?fieldManager=me", custom.certificate())
    assert (await api.get(custom.collection, headers=TABLE))["rows"][0]["cells"] == ["web", "me"]

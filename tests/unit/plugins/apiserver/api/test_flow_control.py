"""FlowSchemas and PriorityLevelConfigurations: their verbs, defaults, validation and columns."""

import pytest

GROUP = "/apis/flowcontrol.apiserver.k8s.io/v1"
SCHEMAS, LEVELS = f"{GROUP}/flowschemas", f"{GROUP}/prioritylevelconfigurations"
RULE = {"subjects": [{"kind": "Group", "group": {"name": "system:authenticated"}}],
        "resourceRules": [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"]}]}  # fmt: skip
SCHEMA = {
    "spec": {"matchingPrecedence": 9000, "priorityLevelConfiguration": {"name": "global-default"}, "rules": [RULE]}
}
LEVEL = {
    "spec": {
        "type": "Limited",
        "limited": {"nominalConcurrencyShares": 2, "limitResponse": {"type": "Queue", "queuing": {}}},
    }
}
BODIES = {SCHEMAS: SCHEMA, LEVELS: LEVEL}


@pytest.mark.parametrize("where", BODIES, ids=("FlowSchema", "PriorityLevelConfiguration"))
async def test_every_verb(api, where):
    """C001, C002."""
    assert "flowcontrol.apiserver.k8s.io/v1" in [
        group["preferredVersion"]["groupVersion"] for group in (await api.get("/apis"))["groups"]
    ]
    plural = where.rpartition("/")[2]
    assert {plural, f"{plural}/status"} <= {one["name"] for one in (await api.get(GROUP))["resources"]}
    assert await api.live(where, BODIES[where]) == []


async def test_borrowing_gets_a_warning(api):
    spec = {"type": "Limited", "limited": {**LEVEL["spec"]["limited"], "borrowingLimitPercent": 50}}
    (warning,) = (await api.call("POST", LEVELS, {"metadata": {"name": "one"}, "spec": spec})).warnings
    assert "borrowingLimitPercent: has no effect" in warning


@pytest.mark.parametrize("where", BODIES, ids=("FlowSchema", "PriorityLevelConfiguration"))
async def test_a_status_of_its_own(api, where):
    """C001, C002: PATCH and PUT of the status change nothing else."""
    await api.ok("POST", where, {**BODIES[where], "metadata": {"name": "one"}})
    condition = {"type": "Dangling", "status": "False"}
    patched = await api.patch(f"{where}/one/status", {"status": {"conditions": [condition]}, "spec": None})
    assert patched["status"] == {"conditions": [{**condition, "lastTransitionTime": None}]}
    put = await api.ok("PUT", f"{where}/one/status", {**patched, "status": {"conditions": []}})
    assert (put["status"], put["spec"]) == ({}, patched["spec"])


async def test_defaults(api):
    level = await api.ok("POST", LEVELS, {**LEVEL, "metadata": {"name": "one"}})
    assert level["spec"]["limited"] == {
        "lendablePercent": 0, "nominalConcurrencyShares": 2,
        "limitResponse": {"type": "Queue", "queuing": {"handSize": 8, "queueLengthLimit": 50, "queues": 64}},
    }  # fmt: skip
    free = await api.ok("POST", LEVELS, {"metadata": {"name": "exempt"}, "spec": {"type": "Exempt"}})
    assert free["spec"]["exempt"] == {"lendablePercent": 0, "nominalConcurrencyShares": 0}


@pytest.mark.parametrize(
    ("where", "spec", "field"),
    [
        (SCHEMAS, None, "spec.priorityLevelConfiguration.name"),
        (SCHEMAS, {"matchingPrecedence": 5}, "spec.priorityLevelConfiguration.name"),
        (SCHEMAS, {**SCHEMA["spec"], "matchingPrecedence": 1}, "spec.matchingPrecedence"),
        (SCHEMAS, {**SCHEMA["spec"], "matchingPrecedence": 10_001}, "spec.matchingPrecedence"),
        (SCHEMAS, {**SCHEMA["spec"], "rules": [{"subjects": RULE["subjects"]}]}, "spec.rules[0]"),
        (SCHEMAS, {**SCHEMA["spec"], "rules": [{**RULE, "subjects": []}]}, "spec.rules[0].subjects"),
        (SCHEMAS, {**SCHEMA["spec"], "rules": [{**RULE, "subjects": [{"kind": "User"}]}]}, "spec.rules[0].subjects[0].user"),
        (SCHEMAS, {**SCHEMA["spec"], "rules": [{**RULE, "resourceRules": [{**RULE["resourceRules"][0], "namespaces": []}]}]},
         "spec.rules[0].resourceRules[0].namespaces"),
        (SCHEMAS, {**SCHEMA["spec"], "rules": [{**RULE, "resourceRules": [{**RULE["resourceRules"][0], "verbs": ["*", "get"]}]}]},
         "spec.rules[0].resourceRules[0].verbs"),
        (LEVELS, None, "spec.type"),
        (LEVELS, {"type": "Limited"}, "spec.limited"),
        (LEVELS, {"type": "Exempt"}, "spec.type"),
        (LEVELS, {**LEVEL["spec"], "exempt": {}}, "spec.exempt"),
        (LEVELS, {"type": "Limited", "limited": {"lendablePercent": 101, "limitResponse": {"type": "Reject"}}}, "spec.limited.lendablePercent"),
        (LEVELS, {"type": "Limited", "limited": {"limitResponse": {"type": "Reject", "queuing": {}}}}, "spec.limited.limitResponse.queuing"),
    ],
)  # fmt: skip
async def test_rejections_name_the_field(api, where, spec, field):
    answer = await api.call("POST", where, {"metadata": {"name": "one"}, "spec": spec})
    assert answer.status == 422
    assert [cause["field"] for cause in answer.json["details"]["causes"]] == [field]


@pytest.mark.parametrize(
    ("where", "heads", "cells"),
    [
        (
            SCHEMAS,
            "Name PriorityLevel MatchingPrecedence DistinguisherMethod Age MissingPL",
            ["one", "global-default", 9000, "<none>"],
        ),
        (
            LEVELS,
            "Name Type NominalConcurrencyShares Queues HandSize QueueLengthLimit Age",
            ["one", "Limited", 2, 64, 8, 50],
        ),
    ],
)
async def test_columns(api, where, heads, cells):
    await api.ok("POST", where, {**BODIES[where], "metadata": {"name": "one"}})
    table = await api.get(where, headers={"accept": "application/json;as=Table;v=v1;g=meta.k8s.io"})
    assert [column["name"] for column in table["columnDefinitions"]] == heads.split()
    assert table["rows"][0]["cells"][: len(cells)] == cells

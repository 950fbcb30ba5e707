"""ValidatingAdmissionPolicies: served like any kind, and obeyed once they are bound."""

import threading

import pytest

from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import UserInfo
from windlass_api.policies.enforcement.compiled_policy import CompiledPolicy
from windlass_api.policies.enforcement.policies import ValidatingAdmissionPolicies
from windlass_kinds.cel.admission import Environment

ROOT = "/apis/admissionregistration.k8s.io/v1"
POLICIES, BINDINGS = f"{ROOT}/validatingadmissionpolicies", f"{ROOT}/validatingadmissionpolicybindings"
CONFIGS = "/api/v1/namespaces/default/configmaps"
META = {"apiVersion": "admissionregistration.k8s.io/v1"}
RULE = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"], "resources": ["configmaps"]}


def policy(*validations, name="p", **spec):
    match = {"resourceRules": [RULE]}
    return {**META, "kind": "ValidatingAdmissionPolicy", "metadata": {"name": name},
            "spec": {"matchConstraints": match, "validations": list(validations), **spec}}  # fmt: skip


def binding(*actions, name="b", **spec):
    return {**META, "kind": "ValidatingAdmissionPolicyBinding", "metadata": {"name": name},
            "spec": {"policyName": "p", "validationActions": list(actions) or ["Deny"], **spec}}  # fmt: skip


async def bind(api, one, bound):
    """Declare and bind a policy, and read both: what a read has shown is obeyed."""
    await api.ok("POST", POLICIES, one)
    await api.ok("POST", BINDINGS, bound)
    await api.get(BINDINGS)


async def test_both_kinds_are_served(api):
    """C085, C086"""
    listed = {one["name"]: one for one in (await api.get(ROOT))["resources"]}
    assert {
        "validatingadmissionpolicies",
        "validatingadmissionpolicies/status",
        "validatingadmissionpolicybindings",
    } <= set(listed)
    for collection, obj in ((POLICIES, policy({"expression": "true"})), (BINDINGS, binding())):
        async with api.watch(f"{collection}?watch=1") as events:
            made = await api.ok("POST", collection, obj)
            path = f"{collection}/{made['metadata']['name']}"
            assert (await api.get(collection))["items"][0]["metadata"]["uid"] == made["metadata"]["uid"]
            await api.ok("PUT", path, {**made, "metadata": {**made["metadata"], "annotations": {"a": "1"}}})
            await api.patch(path, {"metadata": {"annotations": {"a": "2"}}})
            await api.ok("DELETE", path)
            await api.ok("POST", collection, obj)
            await api.ok("DELETE", collection)
            types = [event["type"] for event in await events.take(6)]
            assert types == ["ADDED", "MODIFIED", "MODIFIED", "DELETED", "ADDED", "DELETED"]


async def test_a_policys_status_has_an_endpoint(api):
    """C085"""
    await api.ok("POST", POLICIES, policy({"expression": "true"}))
    one = await api.get(f"{POLICIES}/p/status")
    await api.ok("PUT", f"{POLICIES}/p/status", {**one, "status": {"observedGeneration": 1}})
    condition = {
        "type": "X",
        "status": "True",
        "reason": "R",
        "message": "",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    }
    patched = await api.patch(f"{POLICIES}/p/status", {"status": {"conditions": [condition]}})
    assert patched["status"] == {"observedGeneration": 1, "conditions": [condition]}


async def test_a_bound_policy_denies(api, make):
    rule = {"expression": "variables.count <= 1", "messageExpression": "'too many: ' + string(variables.count)"}
    await api.ok("POST", POLICIES, policy(rule, variables=[{"name": "count", "expression": "object.data.size()"}]))
    big = {**make.config_map("big"), "data": {"a": "1", "b": "2"}}
    assert (await api.call("POST", CONFIGS, big)).status == 201
    await api.ok("POST", BINDINGS, binding())
    await api.get(BINDINGS)
    answer = await api.call("POST", CONFIGS, {**big, "metadata": {"name": "other"}})
    assert (answer.status, answer.json["reason"]) == (422, "Invalid")
    assert answer.json["message"] == (
        "configmaps \"other\" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied request: too many: 2"
    )
    assert (await api.call("POST", CONFIGS, make.config_map("small"))).status == 201
    await api.ok("DELETE", f"{BINDINGS}/b")
    await api.get(BINDINGS)
    assert (await api.call("POST", CONFIGS, {**big, "metadata": {"name": "other"}})).status == 201


async def test_a_policy_warns(api, make):
    await bind(
        api, policy({"expression": "request.userInfo.username == 'x'", "message": "only x"}), binding("Warn", "Audit")
    )
    answer = await api.call("POST", CONFIGS, make.config_map())
    assert answer.status == 201
    (warning,) = answer.warnings
    assert "Validation failed for ValidatingAdmissionPolicy 'p' with binding 'b': only x" in warning


async def test_parameters_selectors_and_conditions(api, make):
    limits = policy(
        {"expression": "object.data.size() <= int(params.data.most)", "reason": "Forbidden"},
        paramKind={"apiVersion": "v1", "kind": "ConfigMap"},
        matchConditions=[{"name": "not-itself", "expression": "object.metadata.name != 'limits'"}],
    )
    await api.ok("POST", CONFIGS, {**make.config_map("limits"), "data": {"most": "0"}})
    reference = {"name": "limits", "namespace": "default", "parameterNotFoundAction": "Deny"}
    selector = {"objectSelector": {"matchLabels": {"checked": "yes"}}}
    await bind(api, limits, binding(paramRef=reference, matchResources=selector))
    checked = make.config_map("one", labels={"checked": "yes"})
    assert (await api.call("POST", CONFIGS, make.config_map("free"))).status == 201
    assert (await api.call("POST", CONFIGS, checked)).status == 403
    await api.patch(f"{CONFIGS}/limits", {"data": {"most": "1"}})
    await api.get(CONFIGS)
    assert (await api.call("POST", CONFIGS, checked)).status == 201
    await api.ok("DELETE", f"{CONFIGS}/limits")
    await api.get(CONFIGS)
    refused = await api.call("POST", CONFIGS, make.config_map("two", labels={"checked": "yes"}))
    assert "no params found" in refused.json["message"]


@pytest.mark.parametrize(("policy_says", "status"), [("Fail", 422), ("Ignore", 201)])
async def test_an_expression_that_fails(api, make, policy_says, status):
    await bind(api, policy({"expression": "object.nothing == 1"}, failurePolicy=policy_says), binding())
    answer = await api.call("POST", CONFIGS, make.config_map())
    assert answer.status == status
    assert status == 201 or "resulted in error: no such key: nothing" in answer.json["message"]


async def test_a_write_is_rejected_although_its_message_costs_too_much(api, make):
    """The rule has been found broken by then: `Ignore` is about expressions that fail, not about messages."""
    letters = "object.data.key.split('')"
    dear = f"{letters}.map(a, {letters}.map(b, a + b)).size() > 0 ? 'dear' : ''"
    rule = {"expression": "false", "messageExpression": dear, "message": "plain"}
    await bind(api, policy(rule, failurePolicy="Ignore"), binding())
    answer = await api.call("POST", CONFIGS, {**make.config_map(), "data": {"key": "x" * 1500}})
    assert (answer.status, answer.json["message"].rpartition(": ")[2]) == (422, "plain")


def test_deleted_policies_are_evicted_from_the_cache():
    class Reader:
        def list(self, _resource):
            return [{**binding(), "spec": {"policyName": self.policy["metadata"]["name"]}}]

        def get(self, _resource, _namespace, name):
            return self.policy if name == self.policy["metadata"]["name"] else None

    reader, plugin, user = Reader(), ValidatingAdmissionPolicies(), UserInfo("ann")
    for number in range(3):
        made = policy({"expression": "true"}, name=f"p{number}")
        reader.policy = {**made, "metadata": {**made["metadata"], "resourceVersion": "1"}}
        plugin.validate(
            AdmissionRequest(
                "CREATE", "", "v1", "ConfigMap", "configmaps", "", "", "one", {}, None, user, False, reader, []
            )
        )
    assert list(plugin._compiled) == ["p2"]


async def test_a_stored_policy_with_a_type_error_is_obeyed_and_can_be_updated(api, monkeypatch):
    mixed = {"expression": "object.metadata.name in [request.namespace, object.kind, 'ok']"}
    assert (await api.call("POST", POLICIES, policy(mixed))).status == 422
    with monkeypatch.context() as patch:  # as an earlier release, which inferred fewer types
        patch.setattr(Environment, "validate", lambda *_, **__: ())
        await bind(api, policy(mixed), binding())
    assert [(await api.call("POST", CONFIGS, {"metadata": {"name": name}})).status for name in ("ok", "no")] == [
        201,
        422,
    ]
    stored = await api.get(f"{POLICIES}/p")
    stored["spec"]["validations"].insert(0, {"expression": "true"})
    await api.ok("PUT", f"{POLICIES}/p", stored)


async def test_variables_can_be_tested_for_and_selected_optionally(api):
    variables = [
        {"name": "name", "expression": "object.metadata.name"},
        {"name": "bad", "expression": "object.nothing"},
    ]
    rule = {"expression": "has(variables.name) && variables.?name.orValue('') == 'ok'"}
    await bind(api, policy(rule, variables=variables), binding())
    assert [(await api.call("POST", CONFIGS, {"metadata": {"name": name}})).status for name in ("ok", "no")] == [
        201,
        422,
    ]


async def test_a_bad_expression_is_rejected(api):
    answer = await api.call("POST", POLICIES, policy({"expression": "object.spec >"}))
    assert answer.status == 422
    (cause,) = answer.json["details"]["causes"]
    assert cause["field"] == "spec.validations[0].expression"
    assert "compilation failed" in cause["message"]


@pytest.mark.parametrize(
    ("check", "allowed"),
    [
        ("requestResource.check('create')", True),
        ("requestResource.check('delete')", False),
        ("group('').resource('configmaps').namespace('default').name('a').check('create')", True),
        ("group('').resource('configmaps').namespace('other').check('create')", False),
        ("group('').resource('configmaps').subresource('a').namespace('default').check('create')", False),
        ("path('/metrics').check('get')", False),
        (
            "serviceAccount('default', 'robot').group('').resource('configmaps').namespace('default').check('create')",
            True,
        ),
        (
            "serviceAccount('other', 'robot').group('').resource('configmaps').namespace('default').check('create')",
            False,
        ),
    ],
)
async def test_expressions_query_the_authorizers(api, check, allowed):
    rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default"
    rules = [{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["create"]}]
    subjects = [{"kind": "User", "name": "ann"}, {"kind": "ServiceAccount", "name": "robot"}]
    await api.ok("POST", f"{rbac}/roles", {"metadata": {"name": "r"}, "rules": rules})
    granted = {"metadata": {"name": "r"}, "roleRef": {"kind": "Role", "name": "r"}, "subjects": subjects}
    await api.ok("POST", f"{rbac}/rolebindings", granted)
    await bind(api, policy({"expression": f"authorizer.{check}.allowed()", "message": "not allowed"}), binding())
    answer = await api.call("POST", CONFIGS, {"metadata": {"name": "a"}}, user="ann", groups=())
    assert (answer.status, answer.json.get("message", "")[-11:]) == ((201, "") if allowed else (422, "not allowed"))


async def test_a_costly_policy_moves_to_a_thread_and_warns_once(api, make, monkeypatch):
    costly = "object.data.all(a, object.data.all(b, a != ''))"
    allowed = "authorizer.group('').resource('pods').check('get').allowed()"
    await bind(api, policy({"expression": "false"}, {"expression": costly}, {"expression": allowed}), binding("Warn"))
    violations, threads = CompiledPolicy.violations, []
    monkeypatch.setattr(
        CompiledPolicy, "violations", lambda *args: threads.append(threading.get_ident()) or violations(*args)
    )
    made = await api.call("POST", CONFIGS, make.config_map() | {"data": {f"k{number}": "" for number in range(100)}})
    assert made.status == 201
    assert [warning.rpartition(": ")[2] for warning in made.warnings] == ['false"']
    assert [thread == threading.get_ident() for thread in threads] == [True, False]

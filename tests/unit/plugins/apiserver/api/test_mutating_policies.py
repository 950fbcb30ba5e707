"""MutatingAdmissionPolicies change what is written once they are bound."""

import pytest
import yaml

from tests.support import manual
from windlass_api.webhooks import dispatcher
from windlass_api.webhooks.review import Response

ROOT = "/apis/admissionregistration.k8s.io/v1"
POLICIES = f"{ROOT}/mutatingadmissionpolicies"
BINDINGS = f"{ROOT}/mutatingadmissionpolicybindings"
TEMPLATES = "/api/v1/namespaces/default/podtemplates"
RULE = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["*"], "resources": ["podtemplates"]}
TEMPLATE = {
    "metadata": {"name": "web", "labels": {"trace": "0"}},
    "template": {"spec": {"containers": [{"name": "app", "image": "app:1"}]}},
}


def mutation(expression):
    if expression.startswith("["):
        return {"patchType": "JSONPatch", "jsonPatch": {"expression": expression}}
    return {"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": expression}}


def policy(*expressions, name="p", **spec):
    defaults = {"matchConstraints": {"resourceRules": [RULE]}, "reinvocationPolicy": "Never"}
    return {"metadata": {"name": name}, "spec": {**defaults, "mutations": list(map(mutation, expressions)), **spec}}


async def bind(api, declared, **spec):
    name = declared["metadata"]["name"]
    await api.ok("POST", POLICIES, declared)
    await api.ok("POST", BINDINGS, {"metadata": {"name": name}, "spec": {"policyName": name, **spec}})
    await api.get(BINDINGS)


def labelling(labels):
    return "Object{metadata: Object.metadata{labels: " + labels + "}}"


def tracing(suffix):
    return labelling("{'trace': object.metadata.labels.trace + " + suffix + "}")


def with_container(fields):
    container = "Object.template.spec.containers{" + fields + "}"
    return "Object{template: Object.template{spec: Object.template.spec{containers: [" + container + "]}}}"


async def created_labels(api):
    return (await api.ok("POST", TEMPLATES, TEMPLATE))["metadata"]["labels"]


@pytest.mark.parametrize(
    ("expression", "labels"),
    [
        (labelling("{'a': namespaceObject.metadata.name}"), {"trace": "0", "a": "default"}),
        ("Object{?metadata: optional.none()}", {"trace": "0"}),
        (
            "[JSONPatch{op: 'add', path: '/metadata/labels/' + jsonpatch.escapeKey('a/b'), value: 'c'}]",
            {"trace": "0", "a/b": "c"},
        ),
        ("[JSONPatch{op: 'move', from: '/metadata/labels/trace', path: '/metadata/labels/a'}]", {"a": "0"}),
        ("[JSONPatch{op: 'add', path: '/metadata/labels', value: Object.metadata.labels{a: 'b'}}]", {"a": "b"}),
        (
            "[JSONPatch{op: 'remove', path: '/metadata/labels'}, JSONPatch{op: 'test', path: '/kind', value: ''}]",
            {"trace": "0"},
        ),
    ],
)
async def test_a_mutation_is_stored(api, expression, labels):
    await bind(api, policy(expression))
    assert await created_labels(api) == labels
    assert (await api.ok("DELETE", f"{TEMPLATES}/web"))["metadata"]["labels"] == labels


async def test_lists_merge_by_key_and_later_mutations_see_defaults(api):
    variable = {"name": "pulls", "expression": "object.template.spec.containers.map(c, c.imagePullPolicy).join('')"}
    steps = [with_container("name: 'side', image: 'side'"), with_container("name: 'app', tty: true")]
    await bind(api, policy(tracing("variables.pulls"), *steps, tracing("variables.pulls"), variables=[variable]))
    created = await api.ok("POST", TEMPLATES, TEMPLATE)
    containers = created["template"]["spec"]["containers"]
    assert [(one["image"], one.get("tty")) for one in containers] == [("app:1", True), ("side", None)]
    assert created["metadata"]["labels"] == {"trace": "0IfNotPresentIfNotPresentAlways"}


@pytest.mark.parametrize(
    ("expression", "problem"),
    [
        (tracing("object.absent"), "no such key: absent"),
        (
            with_container("name: 'app', args: ['a']"),
            "atomic arrays, maps or structs: .template.spec.containers[0].args",
        ),
        (with_container("name: 'app', colour: 'red'"), "field not declared in schema"),
        (with_container("name: 'app', tty: 'yes'"), "tty"),
        (with_container("image: 'other'"), "containers"),
        ("Object{metadata: Object.spec{}}", 'unexpected type name "Object.spec"'),
        ("Object{metadata: Object.metadata{namespace: 'other'}}", "cannot change metadata.namespace"),
        (labelling("{'trace': null}"), "null does not remove a field"),
        (labelling("{1: 'a'}"), "must be strings"),
        ("[JSONPatch{op: 'remove', path: '/absent'}]", "JSON Patch"),
        ("[JSONPatch{op: 'add', path: '/colour', value: 1}]", "field not declared in schema"),
    ],
)
async def test_a_failed_mutation_denies_the_write(api, expression, problem):
    await bind(api, policy(expression))
    denied = await api.call("POST", TEMPLATES, TEMPLATE)
    assert denied.status == 403, denied
    assert denied.json["message"].startswith("policy 'p' with binding 'p' denied request: ")
    assert problem in denied.json["message"]


async def test_an_ignored_failure_skips_only_that_mutation(api):
    await bind(api, policy(tracing("'a'"), tracing("object.absent"), tracing("'b'"), failurePolicy="Ignore"))
    assert await created_labels(api) == {"trace": "0ab"}


async def test_the_result_is_validated(api):
    await bind(api, policy(with_container("name: 'app', imagePullPolicy: 'Sometimes'")))
    assert (await api.call("POST", TEMPLATES, TEMPLATE)).status == 422


async def test_a_false_condition_outweighs_a_failed_one(api):
    conditions = [{"name": "fails", "expression": "object.absent == 1"}, {"name": "no", "expression": "false"}]
    await bind(api, policy(tracing("'a'"), matchConditions=conditions))
    assert await created_labels(api) == {"trace": "0"}


async def test_a_policy_runs_for_each_parameter_object(api):
    declared = policy(labelling("params.data"), paramKind={"apiVersion": "v1", "kind": "ConfigMap"})
    await bind(api, declared, paramRef={"selector": {"matchLabels": {"for": "p"}}, "parameterNotFoundAction": "Deny"})
    assert "no params found" in (await api.call("POST", TEMPLATES, TEMPLATE)).json["message"]
    for name in "ab":
        settings = {"metadata": {"name": name, "labels": {"for": "p"}}, "data": {name: "1"}}
        await api.ok("POST", "/api/v1/namespaces/default/configmaps", settings)
    await api.get(BINDINGS)
    assert await created_labels(api) == {"trace": "0", "a": "1", "b": "1"}


async def test_reinvocation(api):
    await bind(api, policy(tracing("'a'"), reinvocationPolicy="IfNeeded"))
    assert await created_labels(api) == {"trace": "0aa"}


async def test_policies_run_before_webhooks_in_both_passes(api, monkeypatch):
    async def call(_webhook, request):
        trace = request.obj["metadata"]["labels"]["trace"]
        patch = [{"op": "add", "path": "/metadata/labels/trace", "value": f"{trace}w"}]
        return Response(allowed=True, status={}, warnings=[], patch=patch)

    monkeypatch.setattr(dispatcher, "_call", call)
    webhook = {
        "name": "hook.example.org",
        "clientConfig": {"service": {"namespace": "default", "name": "absent"}},
        "rules": [RULE],
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
        "reinvocationPolicy": "IfNeeded",
    }
    await api.ok("POST", f"{ROOT}/mutatingwebhookconfigurations", {"metadata": {"name": "w"}, "webhooks": [webhook]})
    await bind(api, policy(tracing("'b'"), name="b"))
    await bind(api, policy(tracing("'a'"), name="a", reinvocationPolicy="IfNeeded"))
    assert await created_labels(api) == {"trace": "0abwaw"}


async def test_updates_of_a_deployment_are_mutated(api):
    deployments = "/apis/apps/v1/namespaces/default/deployments"
    rule = {**RULE, "apiGroups": ["apps"], "resources": ["deployments"]}
    doubling = "Object{spec: Object.spec{replicas: object.spec.replicas * 2}}"
    await bind(api, policy(doubling, matchConstraints={"resourceRules": [rule]}))
    template = {"metadata": {"labels": {"a": "b"}}, **TEMPLATE["template"]}
    spec = {"selector": {"matchLabels": {"a": "b"}}, "template": template}
    created = await api.ok("POST", deployments, {"metadata": {"generateName": "web-"}, "spec": spec})
    updated = await api.ok("PUT", f"{deployments}/{created['metadata']['name']}", created)
    assert (created["spec"]["replicas"], updated["spec"]["replicas"]) == (2, 4)


async def test_a_custom_resource_merges_by_its_schema(api):
    tags = {"type": "array", "items": {"type": "string"}, "x-kubernetes-list-type": "set"}
    spec = {"type": "object", "required": ["size"], "properties": {"tags": tags, "size": {"type": "integer"}}}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
    definition = {
        "group": "example.org",
        "scope": "Cluster",
        "names": {"plural": "boxes", "kind": "Box"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }
    await api.ok(
        "POST",
        "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
        {"metadata": {"name": "boxes.example.org"}, "spec": definition},
    )
    rule = {**RULE, "apiGroups": ["example.org"], "resources": ["boxes"]}
    await bind(
        api, policy("Object{spec: Object.spec{tags: ['b'], size: 1}}", matchConstraints={"resourceRules": [rule]})
    )
    box = {"apiVersion": "example.org/v1", "kind": "Box", "metadata": {"name": "one"}, "spec": {"tags": ["a"]}}
    assert (await api.ok("POST", "/apis/example.org/v1/boxes", box))["spec"] == {"tags": ["a", "b"], "size": 1}


@pytest.mark.parametrize(
    ("declared", "field"),
    [
        (policy(), "spec.mutations"),
        (policy("Object.spec{}"), "spec.mutations[0].applyConfiguration.expression"),
        (policy("[JSONPatch{op: 1}]"), "spec.mutations[0].jsonPatch.expression"),
        (policy("[{'op': 'add'}]"), "spec.mutations[0].jsonPatch.expression"),
        (policy(mutations=[{"patchType": "JSONPatch"}]), "spec.mutations[0].jsonPatch"),
        (policy("Object{}", reinvocationPolicy=None), "spec.reinvocationPolicy"),
        (policy("Object{}", variables=[{"name": "a", "expression": "Object{}"}]), "spec.variables[0].expression"),
        (
            policy("Object{}", matchConstraints={"resourceRules": [{**RULE, "operations": ["DELETE"]}]}),
            "spec.matchConstraints.resourceRules.operations",
        ),
    ],
)
async def test_an_invalid_policy_is_rejected(api, declared, field):
    rejected = await api.call("POST", POLICIES, declared)
    assert [cause["field"] for cause in rejected.json["details"]["causes"]] == [field]


async def test_the_example_in_the_manual(api):
    section = manual.sections("reference/security.md")["Set defaults with a policy"]
    declared, binding = yaml.safe_load_all(section.split("```")[1].removeprefix("yaml"))
    await bind(api, declared, **binding["spec"])
    pod = await api.ok("POST", "/api/v1/namespaces/default/pods", {"metadata": {"name": "a"}, **TEMPLATE["template"]})
    assert pod["spec"]["securityContext"] == {"seccompProfile": {"type": "RuntimeDefault"}}


async def test_a_mutation_that_repeats_a_large_value_is_rejected_before_it_is_copied(api):
    variable = "Object.template.spec.containers.env{name: 'A' + string(n), value: object.metadata.annotations.large}"
    await bind(api, policy(with_container(f"name: 'app', env: {list(range(40))}.map(n, {variable})")))
    large = {**TEMPLATE, "metadata": {"name": "web", "annotations": {"large": "x" * 100_000}}}
    answer = await api.call("POST", TEMPLATES, large)
    assert answer.status == 403
    assert "the mutation exceeds 3145728 bytes" in answer.json["message"]

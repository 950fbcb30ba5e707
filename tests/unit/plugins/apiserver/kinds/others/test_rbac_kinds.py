"""Roles and bindings are refused in Kubernetes' words."""

import pytest

from windlass.apimachinery.decoding.decode import decode
from windlass_auth.rbac.v1 import GROUP, KINDS

KIND = {kind.kind: kind for kind in KINDS}
RULE = {"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}


def said(kind, **body):
    """Everything wrong with an object, as `field: message`."""
    decoded = decode(KIND[kind].schema, {"metadata": {"name": "x"}, **body})
    assert decoded.errors == []
    strategy = KIND[kind].strategy
    if "roleRef" in body:
        strategy.default(decoded.obj)
    return [f"{error.field}: {error.message}" for error in strategy.validate(decoded.obj)]


@pytest.mark.parametrize("kind", ["Role", "ClusterRole"])
def test_rules(kind):
    assert said(kind, rules=[RULE]) == []
    assert said(kind, rules=[{}]) == [
        "rules[0].verbs: Required value: verbs must contain at least one value",
        "rules[0].apiGroups: Required value: resource rules must supply at least one api group",
        "rules[0].resources: Required value: resource rules must supply at least one resource",
    ]
    both = "rules cannot apply to both regular resources and non-resource URLs"
    assert (
        said(kind, rules=[{**RULE, "nonResourceURLs": ["/a"]}])[-1]
        == f'rules[0].nonResourceURLs: Invalid value: ["/a"]: {both}'
    )


def test_paths_are_for_cluster_roles():
    paths = {"nonResourceURLs": ["/healthz"], "verbs": ["get"]}
    assert said("ClusterRole", rules=[paths]) == []
    assert said("Role", rules=[paths]) == [
        'rules[0].nonResourceURLs: Invalid value: ["/healthz"]: namespaced rules cannot apply to non-resource URLs'
    ]


def test_aggregation_selects_something():
    assert said("ClusterRole", aggregationRule={}) == [
        "aggregationRule.clusterRoleSelectors: Required value: at least one clusterRoleSelector required if aggregationRule is non-nil"
    ]
    assert said("ClusterRole", aggregationRule={"clusterRoleSelectors": [{"matchLabels": {"a": "b"}}]}) == []


def test_groups_that_go_without_saying():
    body = {"metadata": {"name": "x"}, "roleRef": {"kind": "Role", "name": "r"},
            "subjects": [{"kind": kind, "name": "s"} for kind in ("User", "Group", "ServiceAccount")]}  # fmt: skip
    obj = decode(KIND["RoleBinding"].schema, body).obj
    KIND["RoleBinding"].strategy.default(obj)
    assert obj["roleRef"]["apiGroup"] == GROUP
    assert [subject.get("apiGroup", "") for subject in obj["subjects"]] == [GROUP, GROUP, ""]


@pytest.mark.parametrize(
    ("kind", "reference", "subject", "wrong"),
    [
        ("RoleBinding", {}, {}, []),
        ("ClusterRoleBinding", {"kind": "ClusterRole"}, {}, []),
        ("ClusterRoleBinding", {}, {}, ['roleRef.kind: Unsupported value: "Role": supported values: "ClusterRole"']),
        ("RoleBinding", {"kind": "Rule"}, {}, ['roleRef.kind: Unsupported value: "Rule": supported values: "ClusterRole", "Role"']),
        ("RoleBinding", {"apiGroup": "x"}, {}, [f'roleRef.apiGroup: Unsupported value: "x": supported values: "{GROUP}"']),
        ("RoleBinding", {"name": ""}, {}, ["roleRef.name: Required value"]),
        ("RoleBinding", {"name": "a/b"}, {}, ["roleRef.name: Invalid value: \"a/b\": may not contain '/'"]),
        ("RoleBinding", {}, {"name": ""}, ["subjects[0].name: Required value"]),
        ("RoleBinding", {}, {"kind": "Robot"},
         ['subjects[0].kind: Unsupported value: "Robot": supported values: "Group", "ServiceAccount", "User"']),
        ("RoleBinding", {}, {"apiGroup": "x"}, [f'subjects[0].apiGroup: Unsupported value: "x": supported values: "{GROUP}"']),
        ("RoleBinding", {}, {"kind": "ServiceAccount"}, []),
        ("RoleBinding", {}, {"kind": "ServiceAccount", "apiGroup": GROUP},
         [f'subjects[0].apiGroup: Unsupported value: "{GROUP}": supported values: ""']),
        ("ClusterRoleBinding", {"kind": "ClusterRole"}, {"kind": "ServiceAccount"}, ["subjects[0].namespace: Required value"]),
    ],
)  # fmt: skip
def test_bindings(kind, reference, subject, wrong):
    body = {
        "roleRef": {"kind": "Role", "name": "r", **reference},
        "subjects": [{"kind": "User", "name": "ann", **subject}],
    }
    assert said(kind, **body) == wrong


def test_a_binding_keeps_its_role():
    old = {"roleRef": {"apiGroup": GROUP, "kind": "Role", "name": "r"}}
    strategy = KIND["RoleBinding"].strategy
    assert strategy.validate_update(old, old) == []
    (found,) = strategy.validate_update({"roleRef": {**old["roleRef"], "name": "s"}}, old)
    assert (found.field, found.message.endswith("cannot change roleRef")) == ("roleRef", True)


@pytest.mark.parametrize(
    ("name", "fine"), [("system:a:B_c", True), ("a/b", False), ("a%b", False), ("..", False), ("a\nb", False)]
)
def test_names_fit_into_a_path(name, fine):
    assert (KIND["Role"].strategy.check_name(name) == []) is fine

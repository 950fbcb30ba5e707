"""The roles that every cluster begins with, and what a start of the server does to changed ones."""

import copy

from windlass.apimachinery.decoding.decode import decode
from windlass_auth.rbac.builders import AUTOUPDATE, account, store_key
from windlass_auth.rbac.component_roles import component_policy
from windlass_auth.rbac.defaults import default_policy, repaired
from windlass_auth.rbac.rules import RuleSet
from windlass_auth.rbac.v1 import KINDS
from windlass_kinds.rules.role_aggregation import aggregated_rules

POLICY = dict(default_policy()) | {store_key(obj): obj for obj in component_policy()}
ROLES = {obj["metadata"]["name"]: obj for obj in POLICY.values() if obj["kind"] == "ClusterRole"}


def can(rules, verb, resource, group=""):
    return any(verb in verbs for verbs in rules.verbs(group, resource, None))


def test_every_default_is_valid():
    kinds = {kind.kind: kind for kind in KINDS}
    for key, obj in POLICY.items():
        kind = kinds[obj["kind"]]
        assert key == kind.key(obj["metadata"].get("namespace"), obj["metadata"]["name"])
        decoded = decode(kind.schema, obj)
        assert (decoded.errors, decoded.unknown, kind.strategy.validate(decoded.obj)) == ([], [], []), key


def test_admin_includes_edit_and_edit_includes_view():
    view, edit, admin = (RuleSet(ROLES[name]["rules"]) for name in ("view", "edit", "admin"))
    assert [can(one, "list", "pods") for one in (view, edit, admin)] == [True, True, True]
    assert [can(one, "get", "secrets") for one in (view, edit, admin)] == [False, True, True]
    assert [can(one, "create", "roles", "rbac.authorization.k8s.io") for one in (view, edit, admin)] == [
        False,
        False,
        True,
    ]


def test_the_controller_finds_nothing_to_do():
    for name in ("view", "edit", "admin"):
        assert ROLES[name]["rules"] == aggregated_rules(ROLES[name], ROLES.values())


def test_removed_rules_are_restored_and_added_ones_kept():
    default = POLICY["rbac.authorization.k8s.io/clusterroles/_/system:basic-user"]
    assert repaired(copy.deepcopy(default), default) is None
    extra = {"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}
    changed = {**default, "rules": [default["rules"][0], extra]}
    found = repaired(changed, default)
    assert found["rules"][:2] == changed["rules"]
    assert [rule["resources"] for rule in found["rules"][2:]] == [
        ["selfsubjectaccessreviews"],
        ["selfsubjectrulesreviews"],
    ]
    assert repaired(found, default) is None
    kept = {**changed, "metadata": {**default["metadata"], "annotations": {AUTOUPDATE: "false"}}}
    assert repaired(kept, default) is None


def test_subjects_and_labels_are_restored():
    default = POLICY["rbac.authorization.k8s.io/clusterrolebindings/_/system:public-info-viewer"]
    ours = {"kind": "User", "name": "ann"}
    found = repaired({**default, "metadata": {"name": "x", "labels": {"a": "b"}}, "subjects": [ours]}, default)
    assert found["subjects"] == [ours, *default["subjects"]]
    assert found["metadata"]["labels"] == {"a": "b", "kubernetes.io/bootstrapping": "rbac-defaults"}


def test_no_role_of_a_user_writes_endpoints():
    """An endpoint could name any address of a node, and Services pass the node's firewall."""
    for name in ("view", "edit", "admin"):
        rules = RuleSet(ROLES[name]["rules"])
        for verb in ("create", "update", "patch"):
            assert not can(rules, verb, "endpoints")
            assert not can(rules, verb, "endpointslices", "discovery.k8s.io")


def test_an_aggregated_role_keeps_the_rules_from_its_controller():
    assert repaired({**ROLES["view"], "rules": []}, ROLES["view"]) is None


def test_every_binding_has_its_role_and_no_default_needs_repair():
    for key, obj in POLICY.items():
        assert repaired(copy.deepcopy(obj), obj) is None, key
        if "roleRef" in obj:
            metadata = {**obj["metadata"], "name": obj["roleRef"]["name"]}
            assert store_key({"kind": obj["roleRef"]["kind"], "metadata": metadata}) in POLICY


def test_a_users_binding_with_a_default_name_keeps_its_role():
    default = POLICY["rbac.authorization.k8s.io/clusterrolebindings/_/system:kube-dns"]
    theirs = {**default, "metadata": {"name": "system:kube-dns"}, "roleRef": {**default["roleRef"], "name": "view"}}
    assert repaired(theirs, default) is None


def test_an_account_of_another_namespace_does_not_replace_the_default_subject():
    default = POLICY["rbac.authorization.k8s.io/clusterrolebindings/_/system:kube-dns"]
    other = {**account("kube-dns"), "namespace": "dns"}
    assert repaired({**default, "subjects": [other]}, default)["subjects"] == [other, account("kube-dns")]

"""What was revoked after a backup stays revoked."""

from base64 import b64encode

import pytest

from tests.support.restores import has, item, planned
from windlass.apis import resources as api
from windlass_api.node_revocation.restoring import RECORDS
from windlass_auth.rbac.builders import BOOTSTRAPPING
from windlass_cluster.restoring.wording import describe_plan
from windlass_queues.members import MEMBER
from windlass_queues.names import QUEUES

ENFORCE = "pod-security.kubernetes.io/enforce"
ANN = {"kind": "User", "name": "ann"}
BOB = {"kind": "User", "name": "bob"}


def secret(path, type_, **data):
    encoded = {key.replace("_", "-"): b64encode(text.encode()).decode() for key, text in data.items()}
    return item(api.SECRETS, path, type=type_, data=encoded)


def user(digest):
    return secret("kube-system/windlass-user-ann", "windlass.dev/user", digest=digest)


def binding(role, *subjects, path="shop/team", kind="ClusterRole"):
    resource = api.ROLEBINDINGS if "/" in path else api.CLUSTERROLEBINDINGS
    return item(resource, path, roleRef={"kind": kind, "name": role}, subjects=list(subjects))


def role(*verbs, path="shop/reader", **fields):
    rules = [{"apiGroups": [""], "resources": ["pods"], "verbs": list(verbs)}]
    return item(api.ROLES if "/" in path else api.CLUSTERROLES, path, rules=rules, **fields)


def level(name):
    return item(api.NAMESPACES, "shop", meta={"labels": {ENFORCE: name} if name else {}})


def policy(name, meta=None, **spec):
    return item(api.NETWORKPOLICIES, f"shop/{name}", meta=meta, spec=spec)


JOIN_TOKEN = secret("kube-system/bootstrap-token-abc", "bootstrap.kubernetes.io/token", token_id="abc")
ACCOUNT_TOKEN = secret("shop/ci", "kubernetes.io/service-account-token", token="old")
CREDENTIALS = {
    "user ann, with": user("old"),
    "join token abc": JOIN_TOKEN,
    "the token in Secret shop/ci": ACCOUNT_TOKEN,
    "node stolen": item(api.NODES, "stolen", spec={}),
    "user ann, as edit in namespace shop": binding("edit", ANN),
    "user ann, as admin in the whole cluster": binding("admin", ANN, path="team"),
    "serviceaccount shop/ci, as edit": binding("edit", {"kind": "ServiceAccount", "name": "ci"}),
}
REDUCED = [
    (binding("edit", ANN, BOB), binding("edit", ANN)),
    (role("get", "delete"), role("get")),
    (role("get", path="reader", meta={"labels": {"aggregate": "true"}}), role("get", path="reader")),
    (level("baseline"), level("restricted")),
    (level("privileged"), level("baseline")),
    (level(""), item(api.NAMESPACES, "shop", meta={"labels": {MEMBER: "true"}})),
    (level(""), level("baseline")),
    (level("privileged"), level("")),
    (item(QUEUES, "gpu", spec={"namespaces": ["*"]}), item(QUEUES, "gpu", spec={"namespaces": ["shop"]})),
]
REPLACED = [
    (user("old"), user("new")),
    (binding("admin", ANN), binding("view", ANN)),
    (role(path="all", aggregationRule={"clusterRoleSelectors": [{}]}), role(path="all")),
    (item(api.SERVICEACCOUNTS, "shop/ci"), item(api.SERVICEACCOUNTS, "shop/ci", meta={"uid": "new"})),
    (policy("db", ingress=[{}]), policy("db")),
    tuple(
        item(api.VALIDATINGADMISSIONPOLICYBINDINGS, "p", spec={"validationActions": [one]}) for one in ("Warn", "Deny")
    ),
    tuple(item(api.MUTATINGADMISSIONPOLICIES, "p", spec={"failurePolicy": one}) for one in ("Ignore", "Fail")),
]


@pytest.mark.parametrize("line", CREDENTIALS)
def test_a_deleted_credential_returns_only_on_request_or_with_a_report(line):
    credential = CREDENTIALS[line]
    restore = planned([credential], [])
    assert restore.objects.of(credential[0]) == restore.access == []
    assert "--allow-revoked-access" in restore.notes[0]
    for restore in (planned([credential], [], allows_revoked_access=True), planned([credential], None)):
        assert has(restore, credential)
        (reported,) = restore.access
        assert reported.startswith(line)
    unchanged = planned([credential], [credential])
    assert has(unchanged, credential)
    assert unchanged.notes == unchanged.access == []


@pytest.mark.parametrize(("then", "now"), REDUCED + REPLACED)
def test_reduced_access_is_not_widened(then, now):
    restore = planned([then], [now])
    assert has(restore, now)
    assert "--allow-revoked-access" in restore.notes[0]
    assert has(planned([then], [now], allows_revoked_access=True), then)


@pytest.mark.parametrize(("now", "then"), REDUCED)
def test_a_mistaken_grant_is_undone(then, now):
    restore = planned([then], [now, user("newer")])
    assert has(restore, then)
    assert restore.objects.of(api.SECRETS) == restore.access == []


def test_a_binding_keeps_the_newer_role_to_which_it_was_reduced():
    now = [binding("reader", ANN, kind="Role"), role("get")]
    assert has(planned([binding("admin", ANN)], now), *now)


def test_a_deleted_namespace_works_again_without_its_earlier_credentials():
    own = binding("reader", {"kind": "ServiceAccount", "name": "app"}, path="lab/app", kind="Role")
    returning = [item(api.NAMESPACES, "lab"), own, role("get", path="lab/reader")]
    restore = planned([*returning, item(api.SERVICEACCOUNTS, "lab/app"), binding("edit", ANN, path="lab/ann")], [])
    assert has(restore, *returning)
    assert restore.objects.get(api.ROLEBINDINGS, "ann", "lab") is None
    assert restore.objects.get(api.SERVICEACCOUNTS, "app", "lab")["metadata"]["uid"] != "uid-app"


def test_a_network_policy_goes_back_only_to_restrict_or_with_its_workload():
    allowing = policy("web", ingress=[{}])
    assert has(planned([allowing], []), allowing)
    generated = policy("app", {"labels": {"compose.windlass.dev/project": "shop"}}, ingress=[{}])
    restore = planned([allowing, generated, policy("db")], [policy("deny")])
    assert {one["metadata"]["name"] for one in restore.objects.of(api.NETWORKPOLICIES)} == {"app", "db", "deny"}


def test_a_node_keeps_its_keys_and_its_fence_and_gets_its_labels_back():
    def node(key, disk, *taints):
        meta = {"annotations": {"windlass.dev/join-key": key}, "labels": {"disk": disk}}
        return item(api.NODES, "one", meta=meta, spec={"taints": [{"key": taint} for taint in taints]})

    fence = "node.kubernetes.io/out-of-service"
    newer = [item(api.NODES, "two"), item(api.CSINODES, "two"), item(RECORDS, "three")]
    restore = planned([node("old", "ssd", "gpu")], [node("new", "typo", fence, "typo"), *newer])
    assert has(restore, node("new", "ssd", fence, "gpu"), *newer)


def test_a_returning_node_does_not_share_a_pod_range():
    spec = {"podCIDR": "10.244.1.0/24"}
    restore = planned([item(api.NODES, "a", spec=spec)], [item(api.NODES, "b", spec=spec)], allows_revoked_access=True)
    assert [node["spec"] for node in restore.objects.of(api.NODES)] == [{}, spec]


def published(value):
    names = ("kube-system/kube-root-ca.crt", "shop/kube-root-ca.crt", "kube-public/cluster-info")
    names += ("kube-system/extension-apiserver-authentication",)
    return [item(api.NAMESPACES, "kube-public"), *(item(api.CONFIGMAPS, name, data={"ca": value}) for name in names)]


def test_the_published_ca_matches_the_keys_and_the_network_stays_encrypted():
    encrypted = item(api.CONFIGMAPS, "kube-system/windlass-encryption")
    now = [*published("new"), encrypted]
    assert has(planned(published("old"), now), *now)
    assert has(planned(published("old"), now, allows_old_keys=True), *published("old"), encrypted)


def test_what_a_rotation_revokes_stays_revoked_without_the_store():
    approved = {"conditions": [{"type": "Approved"}]}
    request = item(api.CERTIFICATESIGNINGREQUESTS, "ann", spec={"signerName": "kubernetes.io/x"}, status=approved)
    restore = planned([*published("old"), JOIN_TOKEN, ACCOUNT_TOKEN, request], None, has_newer_keys=True)
    assert restore.objects.of(api.CONFIGMAPS) == restore.objects.of(request[0]) == restore.access == []
    assert [one["data"] for one in restore.objects.of(api.SECRETS)] == [{}]


def test_a_name_cannot_add_lines_to_the_plan():
    restore = planned([binding("edit", {"kind": "User", "name": "a\n\x1b[2J"})], None)
    assert describe_plan(restore)[1:] == [r"  user a\n\x1b[2J, as edit in namespace shop"]


def test_a_role_that_gets_its_earlier_rules_is_reported():
    restore = planned([role("get", "delete")], [role("get")], allows_revoked_access=True)
    assert restore.access == ["the holders of the role shop/reader, with its earlier rules"]


def test_only_the_added_subjects_of_a_default_binding_are_reported():
    default = binding("cluster-admin", {"kind": "Group", "name": "system:masters"}, ANN, path="cluster-admin")
    default[1]["metadata"]["labels"] = {BOOTSTRAPPING: "rbac-defaults"}
    assert planned([default], None).access == ["user ann, as cluster-admin in the whole cluster"]


def test_only_the_tokens_of_replaced_accounts_are_reported():
    unchanged = item(api.SERVICEACCOUNTS, "shop/web")
    restore = planned([unchanged, item(api.SERVICEACCOUNTS, "shop/ci")], [unchanged], allows_revoked_access=True)
    assert restore.access == ["the tokens of serviceaccount shop/ci"]


def test_a_newer_grant_that_stays_is_reported():
    (warning,) = planned([binding("edit", ANN)], [binding("edit", BOB)]).warnings
    assert warning.startswith("rolebinding shop/team also keeps what was granted after the backup")
    assert planned([binding("edit", ANN, BOB)], [binding("edit", BOB)]).warnings == []


def test_an_account_that_comes_back_without_its_role_is_reported():
    account = item(api.SERVICEACCOUNTS, "shop/app")
    grant = binding("edit", {"kind": "ServiceAccount", "name": "app"})
    (warning,) = planned([account, grant], []).warnings
    assert warning.startswith("serviceaccount shop/app comes back without the role edit")
    assert planned([account, grant], [account]).warnings == planned([account, grant], [grant]).warnings == []


def test_a_lost_plugin_is_reported():
    plugins = [
        {"name": "policy", "state": "loaded", "distribution": "file"},
        {"name": "blocked", "state": "blocked", "distribution": "file"},
        {"name": "shared", "state": "loaded", "distribution": "shared", "fromCluster": True},
        {"name": "built-in", "state": "loaded"},
    ]
    report = item(api.PLUGINREPORTS, "one", spec={"process": "apiserver", "plugins": plugins})
    (warning,) = planned([report], None, node_name="new").warnings
    assert warning.startswith("the cluster had the plugin policy")

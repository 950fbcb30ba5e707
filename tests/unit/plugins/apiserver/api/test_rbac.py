"""Roles and bindings, as those who have them meet them, and that nobody gives more than he has."""

import base64

import pytest

from windlass.apiserver.lifespan import prepare_store
from windlass.auth.pki import CertificateAuthority, signing_request

RBAC = "/apis/rbac.authorization.k8s.io/v1"
ROLES = f"{RBAC}/namespaces/default/roles"
BINDINGS = f"{RBAC}/namespaces/default/rolebindings"
RULES = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews"
MAPS = "/api/v1/namespaces/default/configmaps"
CSRS = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
APPROVED = {"status": {"conditions": [{"type": "Approved", "status": "True", "reason": "T", "message": ""}]}}
ANN = {"user": "ann", "groups": ("team",)}
EVE = {"user": "eve", "groups": ()}
MERGE = {"content-type": "application/merge-patch+json"}


def rule(verbs, resources, group="", **more):
    return {"apiGroups": [group], "resources": resources.split(), "verbs": verbs.split(), **more}


def role(name, *rules, **more):
    return {"metadata": {"name": name}, "rules": list(rules), **more}


def binding(name, reference, *subjects):
    kind, _, target = reference.partition("/")
    named = [dict(zip(("kind", "name", "namespace"), subject.split("/"), strict=False)) for subject in subjects]
    return {"metadata": {"name": name}, "roleRef": {"kind": kind, "name": target}, "subjects": named}


@pytest.fixture
def grant(api):
    """Give somebody a role of some rules, in the namespace default or everywhere."""

    async def give(subject, *rules, everywhere=False):
        name = subject.replace("/", "-").lower()
        roles, bindings = (f"{RBAC}/clusterroles", f"{RBAC}/clusterrolebindings") if everywhere else (ROLES, BINDINGS)
        await api.ok("POST", roles, role(name, *rules))
        await api.ok("POST", bindings, binding(name, f"{'Cluster' if everywhere else ''}Role/{name}", subject))
        await api.get(f"{bindings}/{name}")  # what a read has shown is obeyed

    return give


async def test_every_verb_on_every_kind(api):
    for where in (ROLES, f"{RBAC}/clusterroles"):
        await api.live(where, role("x", rule("get", "pods")))
    await api.live(BINDINGS, binding("x", "Role/x", "User/ann"))
    await api.live(f"{RBAC}/clusterrolebindings", binding("x", "ClusterRole/view", "Group/team"))


async def test_a_role_grants_exactly_its_rules(api, grant):
    await api.ok("POST", MAPS, {"metadata": {"name": "one"}})
    await grant("User/ann", rule("get list", "configmaps"), rule("update", "configmaps", resourceNames=["one"]))
    met = {
        (method, path): (await api.call(method, path, body, **ANN)).status
        for method, path, body in (
            ("GET", MAPS, None), ("GET", f"{MAPS}/one", None), ("PUT", f"{MAPS}/one", {"metadata": {"name": "one"}}),
            ("PUT", f"{MAPS}/two", {"metadata": {"name": "two"}}), ("POST", MAPS, {"metadata": {"name": "two"}}),
            ("DELETE", f"{MAPS}/one", None), ("GET", "/api/v1/configmaps", None), ("GET", "/api/v1/namespaces/default/secrets", None),
        )
    }  # fmt: skip
    assert list(met.values()) == [200, 200, 200, 403, 403, 403, 403, 403]
    assert (await api.call("GET", MAPS, **EVE)).status == 403


async def test_deleting_a_binding_revokes_its_permissions(api, grant):
    await grant("Group/team", rule("list", "pods"))
    pods = "/api/v1/namespaces/default/pods"
    assert (await api.call("GET", pods, **ANN)).status == 200
    await api.ok("DELETE", f"{BINDINGS}/group-team")
    assert (await api.call("GET", BINDINGS)).json["items"] == []
    assert (await api.call("GET", pods, **ANN)).status == 403


async def test_the_reason_names_the_binding_and_the_list_the_rules(api, grant):
    await grant("User/ann", rule("get", "pods"))
    asked = {"spec": {"resourceAttributes": {"verb": "get", "resource": "pods", "namespace": "default"}}}
    status = (await api.ok("POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", asked, **ANN))["status"]
    reason = 'RBAC: allowed by RoleBinding "user-ann/default" of Role "user-ann" to User "ann"'
    assert status == {"allowed": True, "reason": reason}
    found = (await api.ok("POST", RULES, {"spec": {"namespace": "default"}}, **ANN))["status"]
    assert rule("get", "pods") in found["resourceRules"]
    assert "/apis/*" in [path for paths in found["nonResourceRules"] for path in paths["nonResourceURLs"]]
    elsewhere = (await api.ok("POST", RULES, {"spec": {"namespace": "kube-system"}}, **ANN))["status"]
    assert rule("get", "pods") not in elsewhere["resourceRules"]


async def test_a_missing_role_is_the_reason(api):
    await api.ok("POST", BINDINGS, binding("x", "Role/lost", "User/ann"))
    await api.get(BINDINGS)
    refused = await api.call("GET", MAPS, **ANN)
    assert 'RBAC: roles.rbac.authorization.k8s.io "lost" not found' in refused.json["message"]
    found = (await api.ok("POST", RULES, {"spec": {"namespace": "default"}}, **ANN))["status"]
    assert found["incomplete"] is True


async def test_view_edit_and_admin_work_in_a_namespace(api):
    secrets = "/api/v1/namespaces/default/secrets"
    for name in ("view", "edit", "admin"):
        await api.ok("POST", BINDINGS, binding(name, f"ClusterRole/{name}", f"User/{name}"))
    await api.get(BINDINGS)
    see = {name: (await api.call("GET", secrets, user=name, groups=())).status for name in ("view", "edit", "admin")}
    assert see == {"view": 403, "edit": 200, "admin": 200}
    made = role("x", rule("get", "pods"))
    give = {
        name: (await api.call("POST", ROLES, made, user=name, groups=())).status for name in ("view", "edit", "admin")
    }
    assert give == {"view": 403, "edit": 403, "admin": 201}
    assert (await api.call("GET", "/api/v1/namespaces/default", user="view", groups=())).status == 200
    assert (await api.call("GET", "/api/v1/namespaces/kube-system", user="view", groups=())).status == 403


async def test_a_role_cannot_exceed_its_creators_permissions(api, grant):
    await grant("User/ann", rule("create update patch", "roles", "rbac.authorization.k8s.io"), rule("get", "pods"))
    assert (await api.call("POST", ROLES, role("fine", rule("get", "pods")), **ANN)).status == 201
    refused = await api.call("POST", ROLES, role("more", rule("get list", "pods"), rule("get", "secrets")), **ANN)
    assert refused.status == 403
    assert refused.json["message"] == (
        'roles.rbac.authorization.k8s.io "more" is forbidden: user "ann" (groups=["team" "system:authenticated"]) is '
        "attempting to grant RBAC permissions not currently held:\n"
        '{APIGroups:[""], Resources:["pods"], Verbs:["list"]}\n'
        '{APIGroups:[""], Resources:["secrets"], Verbs:["get"]}'
    )
    changed = role("fine", rule("*", "pods"))
    assert (await api.call("PUT", f"{ROLES}/fine", changed, **ANN)).status == 403
    assert (await api.call("PATCH", f"{ROLES}/fine", changed, headers=MERGE, **ANN)).status == 403
    assert (await api.call("PUT", f"{ROLES}/new", role("new", rule("*", "pods")), **ANN)).status == 403
    await api.ok("POST", ROLES, role("strong", rule("*", "*")))
    labelled = {"metadata": {"labels": {"a": "b"}}}
    assert (await api.call("PATCH", f"{ROLES}/strong", labelled, headers=MERGE, **ANN)).status == 403
    collected = {"metadata": {"finalizers": ["example.org/x"]}}
    assert (await api.call("PATCH", f"{ROLES}/strong", collected, headers=MERGE, **ANN)).status == 200


async def test_escalate_and_bind_are_rights_of_their_own(api, grant):
    group = "rbac.authorization.k8s.io"
    await grant("User/ann", rule("create escalate", "roles", group))
    assert (await api.call("POST", ROLES, role("any", rule("*", "*")), **ANN)).status == 201
    everything = binding("x", "ClusterRole/cluster-admin", "User/ann")
    refused = await api.call("POST", BINDINGS, everything, **ANN)
    assert refused.status == 403
    await grant(
        "User/bob", rule("create", "rolebindings", group), rule("bind", "clusterroles", group, resourceNames=["view"])
    )
    bob = {"user": "bob", "groups": ()}
    assert (await api.call("POST", BINDINGS, binding("seen", "ClusterRole/view", "User/eve"), **bob)).status == 201
    refused = await api.call("POST", BINDINGS, everything, **bob)
    assert (refused.status, "attempting to grant" in refused.json["message"]) == (403, True)
    absent = await api.call("POST", BINDINGS, binding("y", "Role/nothing", "User/bob"), **bob)
    assert (absent.status, absent.json["details"]["name"]) == (404, "nothing")


async def test_only_administrators_may_set_an_aggregation_rule(api, grant):
    """Aggregation labels and selectors."""
    await grant(
        "User/ann", rule("create update patch get", "clusterroles", "rbac.authorization.k8s.io"), everywhere=True
    )
    selecting = {"aggregationRule": {"clusterRoleSelectors": [{"matchLabels": {"a": "b"}}]}}
    refused = await api.call("POST", f"{RBAC}/clusterroles", role("x", **selecting), **ANN)
    assert (refused.status, "must have cluster-admin privileges" in refused.json["message"]) == (403, True)
    labelled = {"metadata": {"labels": {"rbac.authorization.k8s.io/aggregate-to-view": "true"}}}
    assert (await api.call("PATCH", f"{RBAC}/clusterroles/edit", labelled, headers=MERGE, **ANN)).status == 403


async def test_too_many_combinations_are_rejected(api, grant):
    await grant("User/ann", rule("create", "roles", "rbac.authorization.k8s.io"))
    many = [str(number) for number in range(200)]
    vast = {"apiGroups": many, "resources": many, "verbs": ["get"]}
    refused = await api.call("POST", ROLES, role("vast", vast), **ANN)
    assert (refused.status, "split it into several roles" in refused.json["message"]) == (403, True)


async def test_a_put_that_creates_needs_the_right_to_create(api, grant):
    await grant("User/ann", rule("update", "events"))
    event = {"metadata": {"name": "x"}, "involvedObject": {"namespace": "default"}}
    refused = await api.call("PUT", "/api/v1/namespaces/default/events/x", event, **ANN)
    assert (refused.status, "cannot create resource" in refused.json["message"]) == (403, True)


async def test_approval_requires_permission_for_the_signer(api, grant, tmp_path):
    """Who may write a decision may not therefore make one."""
    group, signer = "certificates.k8s.io", "example.org/any"
    request = base64.b64encode(signing_request(tmp_path, "x")).decode()
    await api.ok(
        "POST", CSRS, {"metadata": {"name": "x"}, "spec": {"request": request, "signerName": signer, "usages": ["any"]}}
    )
    await grant(
        "User/ann",
        rule("patch", f"{CSRS.rsplit('/', 1)[1]}/approval {CSRS.rsplit('/', 1)[1]}/status", group),
        everywhere=True,
    )
    refused = await api.call("PATCH", f"{CSRS}/x/approval", APPROVED, headers=MERGE, **ANN)
    assert (refused.status, "not permitted to approve" in refused.json["message"]) == (403, True)
    refused = await api.call("PATCH", f"{CSRS}/x/status", APPROVED, headers=MERGE, **ANN)
    assert (refused.status, "through the approval subresource" in refused.json["message"]) == (422, True)
    issued = {"certificate": base64.b64encode(CertificateAuthority(tmp_path).certificate_path.read_bytes()).decode()}
    signed = await api.call("PATCH", f"{CSRS}/x/status", {"status": issued}, headers=MERGE, **ANN)
    assert (signed.status, "not permitted to sign" in signed.json["message"]) == (403, True)
    await grant("Group/team", rule("approve", "signers", group, resourceNames=["example.org/*"]), everywhere=True)
    assert (await api.call("PATCH", f"{CSRS}/x/approval", APPROVED, headers=MERGE, **ANN)).status == 200


async def test_the_tables_are_those_of_kubectl(api):
    await api.ok("POST", BINDINGS, binding("b", "Role/r", "User/ann", "Group/team", "ServiceAccount/web/shop"))
    await api.ok("POST", ROLES, role("r", rule("get", "pods")))
    accept = {"accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
    roles = (await api.call("GET", ROLES, headers=accept)).json
    assert [column["name"] for column in roles["columnDefinitions"]] == ["Name", "Created At"]
    bindings = (await api.call("GET", BINDINGS, headers=accept)).json
    wide = ["Name", "Role", "Age", "Users", "Groups", "ServiceAccounts"]
    assert [column["name"] for column in bindings["columnDefinitions"]] == wide
    assert [cell for cell in bindings["rows"][0]["cells"] if cell != "0s"] == ["b", "Role/r", "ann", "team", "shop/web"]


async def test_a_start_repairs_the_default_roles(api):
    """Unless their annotation says that they are somebody's own."""
    roles, bindings = f"{RBAC}/clusterroles", f"{RBAC}/clusterrolebindings"
    await api.ok("DELETE", f"{roles}/system:basic-user")
    before = await api.ok("POST", roles, role("system:basic-user", rule("get", "nodes")))
    own = {"metadata": {"annotations": {"rbac.authorization.kubernetes.io/autoupdate": "false"}}, "rules": []}
    await api.patch(f"{roles}/system:discovery", own)
    await api.ok("DELETE", f"{bindings}/system:basic-user")
    await prepare_store(api.server)
    after = await api.get(f"{roles}/system:basic-user")
    assert [one["resources"][0] for one in after["rules"]][:2] == ["nodes", "selfsubjectreviews"]
    assert after["metadata"]["managedFields"] == before["metadata"]["managedFields"]
    assert (await api.get(f"{roles}/system:discovery"))["rules"] is None
    assert (await api.get(f"{bindings}/system:basic-user"))["subjects"][0]["name"] == "system:authenticated"
    revision = after["metadata"]["resourceVersion"]
    await prepare_store(api.server)
    assert (await api.get(f"{roles}/system:basic-user"))["metadata"]["resourceVersion"] == revision

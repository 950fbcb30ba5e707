"""Acting as somebody else: `kubectl --as`."""

import pytest

from windlass.api.filters.impersonation import complete
from windlass.plugin.interfaces.authn import UserInfo

WHO = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
REVIEW = "/apis/authorization.k8s.io/v1/subjectaccessreviews"
ACCOUNT = "system:serviceaccount:default:builder"


async def who(api, **headers):
    answer = await api.ok("POST", WHO, {}, headers={name.replace("_", "-"): value for name, value in headers.items()})
    return answer["status"]["userInfo"]


async def test_an_administrator_can_impersonate_any_user(api):
    assert await who(api, impersonate_user="ann") == {"username": "ann", "groups": ["system:authenticated"]}
    found = await who(
        api, impersonate_user="ann", impersonate_group="team", impersonate_uid="7", **{"impersonate-extra-a%2fb": "x"}
    )
    assert found == {"username": "ann", "groups": ["team", "system:authenticated"], "uid": "7", "extra": {"a/b": ["x"]}}
    assert (await who(api, impersonate_user=ACCOUNT))["groups"] == [
        "system:serviceaccounts", "system:serviceaccounts:default", "system:authenticated",
    ]  # fmt: skip


@pytest.mark.parametrize(("user", "group", "groups"), [
    ("ann", "system:unauthenticated", ["system:unauthenticated"]),
    ("ann", "system:authenticated", ["system:authenticated"]),
    ("system:anonymous", "team", ["team", "system:unauthenticated"]),
])  # fmt: skip
def test_an_impersonated_user_gets_its_implicit_group(user, group, groups):
    """As in Kubernetes; groups are what discovery and health are open to."""
    assert list(complete(UserInfo(user, (group,))).groups) == groups


async def test_impersonation_grants_only_that_users_permissions(api):
    """C157: what a review says of a service account is what a client that impersonates it meets."""
    for verb, method, path, code in (("list", "GET", "pods", 403), ("create", "POST", "configmaps", 403)):
        asked = {"verb": verb, "resource": path, "namespace": "default"}
        review = await api.ok("POST", REVIEW, {"spec": {"resourceAttributes": asked, "user": ACCOUNT}})
        local = "/apis/authorization.k8s.io/v1/namespaces/default/localsubjectaccessreviews"
        there = await api.ok("POST", local, {"spec": {"resourceAttributes": asked, "user": ACCOUNT}})
        assert review["status"]["allowed"] is there["status"]["allowed"] is (code < 400)
        met = await api.call(method, f"/api/v1/namespaces/default/{path}", {}, headers={"impersonate-user": ACCOUNT})
        assert met.status == code, met
    masters = {"impersonate-user": "ann", "impersonate-group": "system:masters"}
    assert (await api.call("GET", "/api/v1/namespaces/default/pods", headers=masters)).status == 200


@pytest.mark.parametrize(
    ("user", "groups"), [("eve", ("team",)), ("system:node:one", ("system:nodes",)), (ACCOUNT, ())]
)
@pytest.mark.parametrize("wanted", ["admin", "system:node:two", ACCOUNT])
async def test_other_users_cannot_impersonate(api, user, groups, wanted):
    headers = {"impersonate-user": wanted, "impersonate-group": "system:masters"}
    refused = await api.call("GET", "/api/v1/namespaces", user=user, groups=groups, headers=headers)
    assert refused.status == 403
    assert f'"{user}" cannot impersonate resource' in refused.json["message"] or "node" in refused.json["message"]


async def test_a_group_without_a_user_is_rejected(api):
    refused = await api.call("GET", "/api/v1/namespaces", headers={"impersonate-group": "team"})
    assert (refused.status, "Impersonate-User" in refused.json["message"]) == (400, True)
    assert (await api.call("GET", "/livez", user="", headers={"impersonate-user": "admin"})).status == 403

"""Impersonation that is limited to certain identities and requests."""

from types import SimpleNamespace

import pytest

from windlass.api.filters.auth import Authentication, Authorization
from windlass.api.filters.constrained_impersonation import NODE_OF_TOKEN, modes
from windlass.api.http.context import PARENT, ApiContext
from windlass.auth.chain import AuthorizerChain
from windlass.errors import ForbiddenError
from windlass.plugin.interfaces.authn import Attributes, Decision, UserInfo
from windlass_auth.rbac.rules import RuleSet, missing

RBAC = "/apis/rbac.authorization.k8s.io/v1"
WHO = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
ACCOUNT = "system:serviceaccount:default:builder"
NODE = "system:node:one"
ON_NODE = {NODE_OF_TOKEN: ["one"]}


@pytest.mark.parametrize(
    ("wanted", "expected"),
    [
        (UserInfo("ann", ("team",), "7", {"example.org/a": ["b"]}), ["user-info"]),
        (UserInfo("ann", ("system:masters",)), []),
        (UserInfo("ann", ("",)), []),
        (UserInfo("ann", extra={"plain": ["b"]}), []),
        (UserInfo("ann", extra={"/a": ["b"]}), []),
        (UserInfo("ann", extra={"example.org/A": ["b"]}), []),
        (UserInfo("ann", extra={"example.org/a": [""]}), []),
        (UserInfo(ACCOUNT), ["serviceaccount"]),
        (UserInfo(ACCOUNT, ("team",)), []),
        (UserInfo(ACCOUNT, extra=ON_NODE), []),
        (UserInfo("system:serviceaccount::builder"), []),
        (UserInfo(NODE), ["associated-node", "arbitrary-node"]),
        (UserInfo("system:node:two"), ["arbitrary-node"]),
        (UserInfo("system:node:"), []),
        (UserInfo(NODE, uid="7"), []),
    ],
)
def test_modes_of_an_identity(wanted, expected):
    assert [mode.name for mode in modes(UserInfo(ACCOUNT, extra=ON_NODE), wanted)] == expected


def test_only_a_service_account_has_an_associated_node():
    assert [mode.name for mode in modes(UserInfo("oidc:ann", extra=ON_NODE), UserInfo(NODE))] == ["arbitrary-node"]


@pytest.mark.parametrize(
    ("mode", "resource", "user", "group"),
    [
        ("user-info", "users", "ann", "system:authenticated"),
        ("serviceaccount", "serviceaccounts", ACCOUNT, "system:serviceaccounts"),
        ("arbitrary-node", "nodes", NODE, "system:nodes"),
    ],
)
async def test_the_identity_and_the_request_must_both_be_granted(api, mode, resource, user, group):
    groups = ["authentication.k8s.io"]
    name = user.rpartition(":")[2]
    rules = [
        {"apiGroups": groups, "resources": [resource], "resourceNames": [name], "verbs": [f"impersonate:{mode}"]},
        {"apiGroups": groups, "resources": ["selfsubjectreviews"], "verbs": [f"impersonate-on:{mode}:create"]},
        {"apiGroups": [""], "resources": ["secrets"], "verbs": [f"impersonate-on:{mode}:list"]},
    ]
    named = {"metadata": {"name": "deputy"}}
    binding = {"roleRef": {"kind": "ClusterRole", "name": "deputy"}, "subjects": [{"kind": "User", "name": "deputy"}]}
    await api.ok("POST", f"{RBAC}/clusterroles", {**named, "rules": rules})
    await api.ok("POST", f"{RBAC}/clusterrolebindings", {**named, **binding})
    await api.get(f"{RBAC}/clusterrolebindings/deputy")

    async def call(method, path, **identity):
        headers = {f"impersonate-{key}": value for key, value in identity.items()}
        return (await api.call(method, path, {}, user="deputy", groups=(), headers=headers)).json

    found = (await call("POST", WHO, user=user))["status"]["userInfo"]
    assert (found["username"], found["groups"][0]) == (user, group)
    assert (await call("POST", WHO, user=f"{user}2"))["code"] == 403
    assert (await call("POST", WHO, user=user, group="team"))["code"] == 403
    assert f'"deputy" cannot impersonate-on:{mode}:get' in (await call("GET", "/api", user=user))["message"]
    assert f'"{user}" cannot list' in (await call("GET", "/api/v1/secrets", user=user))["message"]


@pytest.mark.parametrize(
    ("group", "resource", "verbs", "is_allowed"),
    [
        ("authentication.k8s.io", "*", ["*"], False),
        ("*", "nodes", ["*"], False),
        ("*", "nodes", ["*", "impersonate:arbitrary-node"], True),
        ("*", "*", ["*"], True),
    ],
)
def test_a_wildcard_gives_no_identity_unless_it_gives_everything(group, resource, verbs, is_allowed):
    held = RuleSet([{"apiGroups": [group], "resources": [resource], "verbs": verbs}])
    request = Attributes(UserInfo("ann"), "impersonate:arbitrary-node", "authentication.k8s.io", "v1", "nodes")
    assert held.allows(request, "one") is is_allowed
    assert held.allows(request._replace(verb="impersonate-on:arbitrary-node:get"), "one")
    wanted = {"apiGroups": [request.group], "resources": ["nodes"], "verbs": [request.verb]}
    assert list(missing(held, [wanted])) == ([] if is_allowed else [wanted])


class Deputies:
    """`deputy` may only read as others, and `root` may impersonate without limits. The token is the user's name."""

    def authenticate(self, credentials):
        return UserInfo(credentials.bearer_token)

    def authorize(self, attributes, _reader):
        verbs = {"root": ["impersonate"], "deputy": ["impersonate:user-info", "impersonate-on:user-info:get"]}
        return Decision(attributes.verb in verbs.get(attributes.user.name, ()))


async def authenticated(verb, *, sender="", parent=None, wanted=""):
    headers = [(b"impersonate-user", wanted.encode())] if wanted else []
    request = SimpleNamespace(
        context=ApiContext(),
        scope={"headers": headers, PARENT: parent},
        header=lambda _name: f"Bearer {sender}",
        has_header_with=lambda _prefix: bool(wanted),
        is_websocket=False,
        malformed=None,
    )
    request.context.verb = verb
    authorization = Authorization(AuthorizerChain([Deputies()], None))
    await Authentication([Deputies()], authorization).process_request(request, None)
    return request.context


async def test_subrequests_keep_the_constraint():
    outer = await authenticated("get", sender="deputy", wanted="root")
    inner = await authenticated("get", parent=outer)
    assert (inner.user.name, inner.impersonator.name) == ("root", "deputy")
    with pytest.raises(ForbiddenError, match="impersonate-on:user-info:delete"):
        await authenticated("delete", parent=inner)
    with pytest.raises(ForbiddenError, match="cannot impersonate another user"):
        await authenticated("get", parent=outer, wanted="ann")


async def test_a_subrequest_cannot_add_a_constrained_impersonation_to_another():
    outer = await authenticated("get", sender="root", wanted="deputy")
    with pytest.raises(ForbiddenError, match="cannot impersonate resource"):
        await authenticated("get", parent=outer, wanted="ann")

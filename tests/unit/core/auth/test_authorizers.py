"""The authorizers for administrators and for health checks."""

from windlass.auth.authorizers import AdminAuthorizer, HealthAuthorizer
from windlass.plugin.interfaces.authn import ANONYMOUS, Attributes, Rules, UserInfo

ADMIN, BOB = UserInfo("admin", ("system:masters",)), UserInfo("bob", ("system:authenticated",))


def ask(authorizer, user, verb, **attributes):
    return authorizer.authorize(Attributes(user, verb, **attributes), None).allowed


def test_only_administrators_have_all_permissions():
    assert ask(AdminAuthorizer(), ADMIN, "delete", resource="secrets") is True
    assert ask(AdminAuthorizer(), BOB, "get", resource="pods") is None
    assert AdminAuthorizer().rules(ADMIN, "", None) == Rules(
        [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}], [{"verbs": ["*"], "nonResourceURLs": ["*"]}]
    )
    assert AdminAuthorizer().rules(BOB, "", None) == Rules()


def test_anonymous_gets_health_and_nothing_more():
    health = HealthAuthorizer()
    for user in (ANONYMOUS, BOB):
        for path in ("/healthz", "/livez", "/readyz", "/livez/store"):
            assert ask(health, user, "get", path=path) is True
        assert ask(health, user, "post", path="/readyz") is None
        for path in ("/api", "/apis", "/version", "/openapi/v3", "/metrics", "/livezz"):
            assert ask(health, user, "get", path=path) is None
        assert ask(health, user, "get", resource="pods", path="/readyz") is None
        card = {"resource": "configmaps", "namespace": "kube-public", "name": "cluster-info"}
        assert [ask(health, user, verb, **card) for verb in ("get", "update")] == [True, None]
        for change in ({"resource": "secrets"}, {"namespace": "default"}, {"name": "other"}):
            assert ask(health, user, "get", **card | change) is None

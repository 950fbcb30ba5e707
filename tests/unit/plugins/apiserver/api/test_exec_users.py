"""Who may act in a container as another user."""

import pytest

from tests.unit.plugins.apiserver.api.test_streaming import PODS, Socket, agents, ready, stream_backend  # noqa: F401
from windlass.plugin.interfaces.exec_extras import ARCHIVE_COMMAND, AS_USER_COMMAND

ARCHIVE = f"command={ARCHIVE_COMMAND}&command=/etc"
ACCEPTED = 101


def as_user(user):
    return f"command={AS_USER_COMMAND}&command={user}&command=id"


async def status_of(api, query, **who):
    socket = Socket(api, f"{PODS}/web/exec?{query}&stdout=true", **who)
    message = await socket.hear()
    socket.inbox.put_nowait({"type": "websocket.disconnect", "code": 1000})
    await socket.ended()
    return ACCEPTED if message["type"] == "websocket.accept" else message["status"]


async def test_only_a_valid_user_reaches_the_node(api, make, agents):  # noqa: F811
    await ready(api, make)
    for user in ("", "-1", "4294967296", "1:2147483648", "a:b:c"):
        assert await status_of(api, as_user(user)) == 400
    assert await status_of(api, f"command={AS_USER_COMMAND}") == 400
    for query in (as_user("root"), ARCHIVE, "command=id"):
        assert await status_of(api, query) == ACCEPTED
    assert [path[0] for _, path, _, _ in agents.asked] == ["execAs", "execAs", "exec"]


async def test_run_as_non_root_allows_only_other_numbers(api, make):
    await ready(api, make, securityContext={"runAsNonRoot": True})
    for query in (ARCHIVE, *map(as_user, ("0", "00:5", "root", "app"))):
        assert await status_of(api, query) == 403
    assert await status_of(api, as_user("1000")) == ACCEPTED


async def test_pod_security_applies_to_a_pod_that_is_older_than_the_level(api, make):
    await ready(api, make)
    namespace = await api.get("/api/v1/namespaces/default")
    namespace["metadata"]["labels"]["pod-security.kubernetes.io/enforce"] = "restricted"
    await api.ok("PUT", "/api/v1/namespaces/default", namespace)
    assert await status_of(api, as_user("0")) == 403
    assert await status_of(api, "command=id") == ACCEPTED


@pytest.mark.parametrize(("resources", "expected"), [(["pods/exec"], 403), (["pods/exec", "pods"], ACCEPTED)])
async def test_the_permission_to_exec_is_not_enough(api, make, resources, expected):
    await ready(api, make)
    root = "/apis/rbac.authorization.k8s.io/v1/namespaces/default"
    named = {"metadata": {"name": "support"}}
    rule = {"apiGroups": [""], "resources": resources, "verbs": ["create"]}
    binding = {"roleRef": {"kind": "Role", "name": "support"}, "subjects": [{"kind": "User", "name": "support"}]}
    await api.ok("POST", f"{root}/roles", named | {"rules": [rule]})
    await api.ok("POST", f"{root}/rolebindings", named | binding)
    await api.get(f"{root}/rolebindings")
    assert await status_of(api, "command=id", user="support", groups=()) == ACCEPTED
    for query in (as_user("1000"), ARCHIVE):
        assert await status_of(api, query, user="support", groups=()) == expected


async def test_the_context_of_the_chosen_container_decides(api, make):
    guarded = {"name": "guarded", "image": "a", "securityContext": {"runAsNonRoot": True}}
    await ready(api, make, containers=[{"name": "open", "image": "a"}, guarded])
    assert await status_of(api, f"{as_user('0')}&container=open") == ACCEPTED
    assert await status_of(api, f"{as_user('0')}&container=guarded") == 403

"""Many pods bound by one request: each binding is as good as one by itself."""

import pytest

from windlass.client.asgi import InProcessTransport
from windlass.client.client import Client
from windlass.errors import ConflictError, ForbiddenError, NotFoundError

PODS = "/api/v1/namespaces/default/pods"
BINDINGS = "/apis/windlass.dev/v1/podbindings"
RBAC = "/apis/rbac.authorization.k8s.io/v1"


def binding(name, node="n1", namespace="default", **metadata):
    return {"metadata": {"name": name, "namespace": namespace, **metadata}, "target": {"name": node}}


async def test_each_binding_has_its_own_status(api, make):
    for name in ("one", "two", "three"):
        await api.ok("POST", PODS, make.pod(name))
    items = [
        binding("one"),
        binding("none"),
        binding("two", uid="other"),
        binding("three", ""),
        {},
        binding("one", "n2"),
    ]
    answer = await api.ok("POST", BINDINGS, {"items": items})
    assert [status["code"] for status in answer["statuses"]] == [201, 404, 409, 422, 400, 409]
    nodes = {pod["metadata"]["name"]: pod["spec"].get("nodeName") for pod in (await api.get(PODS))["items"]}
    assert nodes == {"one": "n1", "two": None, "three": None}


async def test_a_batch_binding_equals_a_single_binding(api, make):
    for name in ("one", "two"):
        await api.ok("POST", PODS, make.pod(name))
    await api.ok("POST", BINDINGS, {"items": [binding("one", annotations={"a": "b"})]})
    await api.ok("POST", f"{PODS}/two/binding", binding("two", annotations={"a": "b"}))
    one, two = [await api.get(f"{PODS}/{name}") for name in ("one", "two")]
    for pod in (one, two):
        for field in ("name", "uid", "resourceVersion"):
            del pod["metadata"][field]
    assert one == two


async def test_a_bound_pod_is_nominated_no_more(api, make):
    await api.ok("POST", PODS, make.pod("one"))
    await api.patch(f"{PODS}/one/status", {"status": {"nominatedNodeName": "n1"}})
    nominated = f"{PODS}?fieldSelector=status.nominatedNodeName%3Dn1"
    assert len((await api.get(nominated))["items"]) == 1
    await api.ok("POST", f"{PODS}/one/binding", binding("one"))
    assert "nominatedNodeName" not in (await api.get(f"{PODS}/one"))["status"]
    assert (await api.get(nominated))["items"] == []


async def test_every_binding_is_authorised(api, make):
    for namespace in ("default", "kube-public"):
        await api.ok("POST", f"/api/v1/namespaces/{namespace}/pods", make.pod())
    where = [binding("web"), binding("web", namespace="kube-public")]
    assert (await api.call("POST", BINDINGS, {"items": where}, user="ann", groups=())).status == 403
    rules = [{"apiGroups": ["windlass.dev"], "resources": ["podbindings"], "verbs": ["create"]}]
    await grant(api, "clusterrole", "together", rules)
    await grant(
        api,
        "namespaces/default/role",
        "bind",
        [{"apiGroups": [""], "resources": ["pods/binding"], "verbs": ["create"]}],
    )
    answer = await api.ok("POST", BINDINGS, {"items": where}, user="ann", groups=())
    assert [status["code"] for status in answer["statuses"]] == [201, 403]
    assert 'cannot create resource "pods/binding"' in answer["statuses"][1]["message"]


async def grant(api, where, name, rules):
    """Give ann a role."""
    kind = "ClusterRole" if where == "clusterrole" else "Role"
    await api.ok("POST", f"{RBAC}/{where}s", {"metadata": {"name": name}, "rules": rules})
    bound = {
        "metadata": {"name": name},
        "roleRef": {"kind": kind, "name": name},
        "subjects": [{"kind": "User", "name": "ann"}],
    }
    await api.ok("POST", f"{RBAC}/{where}bindings", bound)
    await api.get(f"{RBAC}/{where}bindings/{name}")  # what a read has shown is obeyed


@pytest.mark.parametrize("body", [{}, [], {"items": 3}, {"items": [{}] * 1001}])
async def test_bad_bodies(api, body):
    assert (await api.call("POST", BINDINGS, body)).status == 400


async def test_a_dry_run_binds_nothing(api, make):
    await api.ok("POST", PODS, make.pod())
    answer = await api.ok("POST", f"{BINDINGS}?dryRun=All", {"items": [binding("web")]})
    assert answer["statuses"][0]["status"] == "Success"
    assert "nodeName" not in (await api.get(f"{PODS}/web"))["spec"]


async def test_there_is_nothing_to_read(api):
    assert (await api.call("GET", BINDINGS)).status == 405
    assert (await api.call("GET", f"{BINDINGS}/one")).status == 404


async def test_the_client_raises_the_errors_of_single_bindings(api, make):
    made = await api.ok("POST", PODS, make.pod())
    client = Client(InProcessTransport(api.app, user="admin", groups=("system:masters",)))
    wanted = [
        ("default", "web", "n1", made["metadata"]["uid"]),
        ("default", "web", "n2", ""),
        ("default", "none", "n1", ""),
    ]
    bound, again, missing = await client.bind_all(wanted)
    assert bound is None
    assert isinstance(again, ConflictError)
    assert isinstance(missing, NotFoundError)
    with pytest.raises(ForbiddenError):
        await Client(InProcessTransport(api.app, user="ann")).bind_all(wanted)


async def test_the_core_resource_bindings(api, make):
    root = "/api/v1/namespaces/default"
    await api.ok("POST", f"{root}/pods", make.pod())
    binding = {"apiVersion": "v1", "kind": "Binding", "metadata": {"name": "web"}, "target": {"name": "n1"}}
    assert [(await api.call("POST", f"{root}/bindings", binding)).status for _ in range(2)] == [201, 409]
    assert (await api.get(f"{root}/pods/web"))["spec"]["nodeName"] == "n1"
    assert (await api.call("POST", f"{root}/bindings", {**binding, "metadata": {}})).status == 400
    assert (await api.call("GET", f"{root}/bindings")).status == 405

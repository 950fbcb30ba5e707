"""Windlass's own default objects leave add-ons their names, in a new cluster and in one that a release created."""

import orjson
import pytest

from tests.support import stored
from tests.support.api_server import serving
from tests.support.server_parts import server_over
from tests.support.waiting import eventually
from windlass.client.messages import HttpRequest
from windlass.store.memory import MemoryStore
from windlass_api.flowcontrol.controller import FlowControlObjects
from windlass_api.flowcontrol.defaults import AUTO_UPDATE, SCHEMAS
from windlass_auth.rbac.builders import account, binding, rule, store_key
from windlass_auth.rbac.defaults import former_metrics_reader
from windlass_auth.rbac.retired_objects import delete_retired_objects

ROLES = "/apis/rbac.authorization.k8s.io/v1/clusterroles"
READER = "system:aggregated-metrics-reader"
DNS = "/api/v1/namespaces/kube-system/services/kube-dns"
ADD_ONS = {
    f"{ROLES}/{READER}": {"rules": [rule("get list watch", "metrics.k8s.io", "pods nodes")]},
    DNS: {
        "metadata": {"labels": {"k8s-app": "kube-dns"}},
        "spec": {
            "selector": {"k8s-app": "kube-dns"},
            "ports": [
                {"name": "dns", "port": 53, "protocol": "UDP", "targetPort": 53},
                {"name": "dns-tcp", "port": 53, "protocol": "TCP", "targetPort": 53},
                {"name": "metrics", "port": 9153, "protocol": "TCP"},
            ],
        },
    },
}
"""What the metrics adapters and CoreDNS apply."""


@pytest.mark.parametrize("is_upgraded", [False, True])
async def test_add_ons_are_applied_without_a_conflict(tmp_path, is_upgraded):
    if is_upgraded:
        stored.unpack(stored.RELEASE / "state.db.gz", tmp_path / "state.db")
    async with serving(tmp_path) as server:

        async def has_dns():
            return (await server.call("GET", DNS)).status == 200

        await eventually(has_dns)
        assert (await server.call("GET", f"{ROLES}/{READER}")).status == 404
        for path, obj in ADD_ONS.items():
            headers = {"Content-Type": "application/apply-patch+yaml"}
            request = HttpRequest("PATCH", path, [("fieldManager", "add-on")], headers, orjson.dumps(obj))
            response = await server.transport.request(request)
            assert response.status in (200, 201), response.body
        assert (
            rule("get list watch", "metrics.k8s.io", "nodes pods") in (await server.ok("GET", f"{ROLES}/view"))["rules"]
        )


async def is_kept(key, obj, *others):
    store = MemoryStore()
    await store.start()
    for name, value in ((key, obj), *((store_key(one), one) for one in others)):
        await store.create(name, orjson.dumps(value))
    await delete_retired_objects(store)
    await FlowControlObjects(server_over(store).own_backend).prepare()
    return await store.get(key) is not None


async def test_the_former_role_is_kept_if_a_user_has_changed_or_bound_it():
    role = former_metrics_reader()
    key, subjects = store_key(role), [account("monitor")]
    assert not await is_kept(key, role, binding("other", subjects))
    assert await is_kept(key, {**role, "rules": [*role["rules"], rule("get", "", "pods")]})
    assert await is_kept(key, {**role, "metadata": {**role["metadata"], "labels": {"app": "adapter"}}})
    assert await is_kept(key, role, binding("monitor", subjects, role_name=READER))
    in_namespace = binding("monitor", subjects, "shop") | {"roleRef": binding(READER, subjects)["roleRef"]}
    assert await is_kept(key, role, in_namespace)


@pytest.mark.parametrize("is_automatic", [True, False])
async def test_a_former_flow_schema_is_kept_if_an_administrator_has_taken_it_over(is_automatic):
    metadata = {"name": "endpoint-controller", "annotations": {AUTO_UPDATE: str(is_automatic).lower()}}
    key = "flowcontrol.apiserver.k8s.io/flowschemas/_/endpoint-controller"
    assert await is_kept(key, {**SCHEMAS[-1], "metadata": metadata}) is not is_automatic

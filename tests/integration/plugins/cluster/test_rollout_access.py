"""Only system:masters may write the objects of rollouts, whatever RBAC grants and whichever plugin serves them."""

from contextlib import asynccontextmanager

import pytest

from tests.support.api_server import serving
from tests.support.waiting import eventually
from windlass.apis.resources import CLUSTERROLEBINDINGS, CUSTOMRESOURCEDEFINITIONS, SECRETS
from windlass.client import Client
from windlass.client.asgi import InProcessTransport
from windlass.errors import ForbiddenError, InvalidError
from windlass_cluster.resolving.environments import describe_environment
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.client import Rollouts
from windlass_cluster.rollouts.model import Change, File, Phase, Report, Rollout, RolloutError

BINDING = {
    "metadata": {"name": "alice"},
    "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
    "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "alice"}],
}
VERSION = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
DEFINITION = {
    "metadata": {"name": wire.ROLLOUTS.qualified},
    "spec": {
        "group": wire.GROUP,
        "scope": "Cluster",
        "names": {"plural": wire.ROLLOUTS.plural, "kind": "MachineRollout"},
        "versions": [VERSION],
    },
}


@asynccontextmanager
async def clients(data_dir, config=None):
    """Yield an administrator, a user with the role cluster-admin, and the node `one`."""
    async with serving(data_dir, config=config) as server:
        admin, alice = Client(server.transport), Client(InProcessTransport(server.app, user="alice", groups=()))
        await admin.create(CLUSTERROLEBINDINGS, BINDING)
        await eventually(lambda: is_allowed(alice.list(SECRETS)))
        yield admin, alice, Client(InProcessTransport(server.app, user="system:node:one", groups=("system:nodes",)))


async def is_allowed(request):
    try:
        await request
    except ForbiddenError:
        return False
    return True


async def test_no_role_grants_access_and_a_node_writes_only_its_report(tmp_path):
    async with clients(tmp_path) as (admin, alice, node):
        await Rollouts(admin).start(Change(), [], after=Rollout())
        stored = await node.get(wire.ROLLOUTS, wire.NAME)
        assert await is_allowed(node.update(wire.REPORTS, wire.report_object(Report("one"))))
        assert await is_allowed(alice.list(wire.ROLLOUTS))
        for user in (alice, node):
            assert not await is_allowed(user.update(wire.ROLLOUTS, stored))
            assert not await is_allowed(user.update(wire.ROLLOUTS, stored, subresource="status"))
            assert not await is_allowed(user.delete(wire.ROLLOUTS, wire.NAME))
            assert not await is_allowed(user.create(wire.CHUNKS, {"metadata": {"name": f"{'0' * 64}-0"}}))
            assert not await is_allowed(user.create(wire.REPORTS, wire.report_object(Report("two"))))
            assert not await is_allowed(user.update(wire.REPORTS, wire.report_object(Report("two"))))
        with pytest.raises(InvalidError):
            await node.update(wire.REPORTS, {**wire.report_object(Report("one")), "spec": {"state": "Odd"}})

        # Of two commands that began at the same time, the second changes nothing.
        with pytest.raises(RolloutError, match="in progress"):
            await Rollouts(admin).start(Change(), [], after=Rollout())
        await admin.patch(wire.ROLLOUTS, wire.NAME, {"spec": {"phase": Phase.SUCCEEDED.value}})
        with pytest.raises(RolloutError, match="meanwhile"):
            await Rollouts(admin).start(Change(), [], after=Rollout())
        with pytest.raises(InvalidError):
            await Rollouts(admin).start(Change(files=(File("../a", "0" * 64),)), [], after=await Rollouts(admin).read())


async def test_a_node_cannot_put_paths_or_options_into_the_administrators_pip(tmp_path):
    async with clients(tmp_path) as (_, _, node):
        for environment in (
            {"distributions": {"../demo": "1.0"}},
            {"distributions": {"demo": "1.0\n--index-url=https://index.example"}},
            {"distributions": {"demo": 1}},
            {"platforms": ["any --pre"]},
        ):
            with pytest.raises(InvalidError):
                await node.update(wire.REPORTS, wire.report_object(Report("one", environment=environment)))
        await node.update(wire.REPORTS, wire.report_object(Report("one", environment=describe_environment())))


async def test_blocking_the_plugin_does_not_free_the_group(tmp_path):
    (tmp_path / "windlass.toml").write_text('[plugins]\nblocked = ["windlass-rollouts"]\n')
    async with clients(tmp_path, tmp_path / "windlass.toml") as (admin, alice, _):
        with pytest.raises(RolloutError, match="does not serve"):
            await Rollouts(admin).read()
        assert not await is_allowed(alice.create(CUSTOMRESOURCEDEFINITIONS, DEFINITION))
        await admin.create(CUSTOMRESOURCEDEFINITIONS, DEFINITION)
        assert not await is_allowed(alice.create(wire.ROLLOUTS, wire.rollout_object(Rollout(), {})))


async def test_openapi_names_the_types_after_their_group(tmp_path):
    async with serving(tmp_path) as server:
        schemas = (await server.ok("GET", f"/openapi/v3/apis/{wire.GROUP}/v1"))["components"]["schemas"]
    assert {"dev.windlass.cluster.v1.MachineRollout", "dev.windlass.cluster.v1.ClusterPlugin"} <= set(schemas)

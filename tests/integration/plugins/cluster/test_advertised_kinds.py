"""Argo CD, Velero and kube-controller-manager list and watch every kind in discovery, and stop at the first denial."""

import base64
import json
from contextlib import aclosing

import pytest

from tests.support.api_server import serving
from tests.support.waiting import eventually
from windlass.apis.resources import CLUSTERROLEBINDINGS, CLUSTERROLES, NODES
from windlass.client import Client
from windlass.client.asgi import InProcessTransport
from windlass.client.discovery import discover
from windlass.errors import ApiError, ForbiddenError
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.client import Rollouts
from windlass_cluster.rollouts.model import Change, Plugin, Report, Rollout

PASSWORD = "correct-horse"
READ = ["get", "list", "watch"]
RBAC = "rbac.authorization.k8s.io"


async def reader(server, rules):
    """Return a ServiceAccount's client, once its role is in effect."""
    admin = Client(server.transport)
    await admin.create(CLUSTERROLES, {"metadata": {"name": "tool"}, "rules": rules})
    binding = {
        "metadata": {"name": "tool"},
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": "tool"},
        "subjects": [{"kind": "ServiceAccount", "namespace": "tools", "name": "tool"}],
    }
    await admin.create(CLUSTERROLEBINDINGS, binding)
    client = Client(InProcessTransport(server.app, user="system:serviceaccount:tools:tool", groups=()))

    async def is_in_effect():
        try:
            return await client.list(NODES)
        except ForbiddenError:
            return None

    await eventually(is_in_effect)
    return client


async def install_plugin(admin):
    plugin = Plugin("demo", "1", config={"demo": {"password": PASSWORD}})
    await Rollouts(admin).start(Change(), [], after=Rollout(), plugins=[plugin])
    data = base64.b64encode(PASSWORD.encode()).decode()
    await admin.create(wire.CHUNKS, {"metadata": {"name": f"{'0' * 64}-0"}, "data": data})
    await admin.create(wire.REPORTS, wire.report_object(Report("one")))
    return data


async def listable(admin):
    return [item for item in (await discover(admin)).resources if "list" in item.verbs]


async def read_everything(client, advertised):
    """Return the errors by kind and verb, and all that was read."""
    errors = {}
    objects = []
    for item in advertised:
        resource = item.resource
        try:
            found = (await client.list(resource))["items"]
        except ApiError as error:
            errors[resource.qualified] = error
            continue
        objects += found
        if found and "get" in item.verbs:
            metadata = found[0]["metadata"]
            objects.append(await client.get(resource, metadata["name"], metadata.get("namespace", "")))
        if found and "watch" in item.verbs:
            async with aclosing(client.watch(resource)) as events:
                assert await anext(events)
        for verb in item.verbs & set(READ):
            assert await is_allowed(client, verb, resource), (verb, resource)
    return errors, json.dumps(objects)


async def is_allowed(client, verb, resource):
    attributes = {"verb": verb, "group": resource.group, "resource": resource.plural}
    path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
    response = await client.raw("POST", path, body={"spec": {"resourceAttributes": attributes}})
    return json.loads(response.body)["status"]["allowed"]


async def test_a_role_for_everything_reads_every_advertised_kind_but_changes_no_machine(tmp_path):
    async with serving(tmp_path) as server:
        admin = Client(server.transport)
        await install_plugin(admin)
        client = await reader(server, [{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}])
        advertised = await listable(admin)
        errors, _ = await read_everything(client, advertised)
        assert errors == {}
        reserved = [item for item in advertised if item.resource.group == wire.GROUP]
        assert len(reserved) == 3
        for item in reserved:
            for verb in item.verbs - set(READ):
                assert not await is_allowed(client, verb, item.resource)


async def test_a_role_for_everything_but_secrets_reveals_no_credentials_of_plugins(tmp_path):
    async with serving(tmp_path) as server:
        admin = Client(server.transport)
        encoded = await install_plugin(admin)
        advertised = await listable(admin)
        rules = [
            {"apiGroups": [item.resource.group], "resources": [item.resource.plural], "verbs": READ}
            for item in advertised
            if item.resource.qualified != "secrets"
        ]
        client = await reader(server, rules)
        errors, text = await read_everything(client, advertised)
        assert set(errors) == {"secrets", wire.ROLLOUTS.qualified, wire.CHUNKS.qualified}
        assert "must also allow list on Secrets in kube-system" in str(errors[wire.ROLLOUTS.qualified])
        assert PASSWORD not in text
        assert encoded not in text
        for resource in (wire.ROLLOUTS, wire.CHUNKS):
            for verb in READ:
                assert not await is_allowed(client, verb, resource)
        with pytest.raises(ForbiddenError):
            await client.get(wire.ROLLOUTS, wire.NAME)


async def test_reading_secrets_grants_nothing_else(tmp_path):
    async with serving(tmp_path) as server:
        client = await reader(server, [{"apiGroups": [""], "resources": ["*"], "verbs": READ}])
        for resource in (wire.ROLLOUTS, wire.REPORTS, wire.CHUNKS):
            with pytest.raises(ForbiddenError):
                await client.list(resource)

"""Unset times, lists and pointers are null on the wire, as in Kubernetes, and absent everywhere else."""

from datetime import UTC, datetime

import orjson
import pytest
import yaml

from tests.support.pods import pod_manifest
from windlass.apimachinery.apply.envelope import SharingParser, dump_object
from windlass.apimachinery.decoding.decode import struct_of
from windlass.apimachinery.decoding.nulls import drop_nulls, with_nulls
from windlass.apimachinery.table import columns_of
from windlass.apis.resources import CLUSTERROLES
from windlass.client import Client
from windlass.client.asgi import InProcessTransport
from windlass.testing.kinds import builtin_kinds

EVENTS, NEW_EVENTS = "/api/v1/namespaces/default/events", "/apis/events.k8s.io/v1/namespaces/default/events"
ROLES = "/apis/rbac.authorization.k8s.io/v1/clusterroles"
EVENT = {
    "metadata": {"name": "scheduled"},
    "eventTime": "2021-01-01T00:00:00.000000Z",
    "regarding": {"kind": "Pod", "name": "web", "namespace": "default"},
    "reportingController": "example.test/scheduler",
    "reportingInstance": "one",
    "action": "Binding",
    "reason": "Scheduled",
    "type": "Normal",
}


@pytest.mark.parametrize(
    ("collection", "field"), [(EVENTS, "lastTimestamp"), (NEW_EVENTS, "deprecatedLastTimestamp")], ids=["core", "new"]
)
async def test_every_representation_has_the_nulls(api, collection, field):
    await api.ok("POST", NEW_EVENTS, EVENT)
    one = f"{collection}/scheduled"
    table = {"accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
    async with api.watch(f"{collection}?watch=1") as watch:
        events = [
            (await watch.next())["object"],
            await api.get(one),
            *(await api.get(collection))["items"],
            *(await api.get(f"{collection}?pretty=true"))["items"],
            *yaml.safe_load((await api.call("GET", collection, headers={"accept": "application/yaml"})).body)["items"],
            (await api.get(f"{one}?includeObject=Object", headers=table))["rows"][0]["object"],
            yaml.safe_load((await api.call("GET", one, headers={"accept": "application/yaml"})).body),
            await api.patch(one, {}),
            await api.patch(one, {"metadata": {"labels": {"a": "b"}}}),
            (await watch.next())["object"],
        ]
    assert [event[field] for event in events] == [None] * 10


@pytest.mark.parametrize(
    "kind", [kind for kind in builtin_kinds() if struct_of(kind.schema)], ids=lambda kind: kind.kind
)
def test_columns_treat_a_null_as_absent(kind):
    obj = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": {"name": "empty"}, "spec": {}, "status": {}}
    obj["roleRef"] = {"kind": "Role", "name": "reader"}
    columns, now = columns_of(kind), datetime.now(UTC)
    assert [one.value(with_nulls(obj), now) for one in columns] == [one.value(obj, now) for one in columns]


async def test_object_stored_without_nulls_is_served_with_them_and_not_rewritten(api):
    metadata = {"name": "old", "uid": "1", "creationTimestamp": "2021-01-01T00:00:00Z"}
    stored = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": metadata}
    await api.store.create("rbac.authorization.k8s.io/clusterroles/_/old", orjson.dumps(stored))
    served = await api.get(f"{ROLES}/old")
    assert served["rules"] is None
    assert await api.ok("PUT", f"{ROLES}/old", served) == served


async def test_json_patch_can_address_a_null(api):
    await api.ok("POST", ROLES, {"metadata": {"name": "reader"}})
    rules = [{"verbs": ["get"], "nonResourceURLs": ["/version"]}]
    steps = [{"op": "test", "path": "/rules", "value": None}, {"op": "replace", "path": "/rules", "value": rules}]
    assert (await api.patch(f"{ROLES}/reader", steps, "json-patch"))["rules"] == rules


async def test_client_returns_objects_without_nulls(api):
    client = Client(InProcessTransport(api.app, user="admin", groups=("system:masters",)))
    created = await client.create(CLUSTERROLES, {"metadata": {"name": "empty"}})
    assert "rules" not in created
    assert (await client.list(CLUSTERROLES, field_selector="metadata.name=empty"))["items"] == [created]


def test_informer_parser_drops_nulls_from_shared_and_own_parts():
    pod = pod_manifest("web")
    pod["spec"]["volumes"] = [{"name": "empty", "projected": {}}]
    pod["status"] = {"conditions": [{"type": "Ready", "status": "True"}]}
    encoded = dump_object(pod)
    assert b'"sources":null' in encoded
    assert b'"lastProbeTime":null' in encoded
    assert SharingParser().parse(encoded).obj == pod


@pytest.mark.parametrize(
    "obj",
    [
        {"apiVersion": "example.com/v1", "kind": "Event", "metadata": {}, "lastTimestamp": None},
        {
            "apiVersion": "apps/v1",
            "kind": "ControllerRevision",
            "metadata": {"creationTimestamp": "2021-01-01T00:00:00Z"},
            "data": {"metadata": {"creationTimestamp": None}},
        },
    ],
    ids=["custom resource", "raw data"],
)
def test_values_that_are_not_built_in_stay_as_they_are(obj):
    encoded = orjson.dumps(obj)
    assert with_nulls(obj) == obj == drop_nulls(orjson.loads(encoded), encoded)

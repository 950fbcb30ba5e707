"""A new cluster has Kubernetes' default objects, and each of its own has a name that no add-on uses."""

import asyncio
from itertools import product

from tests.reference import openshift, servers
from tests.support.waiting import eventually
from windlass.client import Client
from windlass.client.discovery import discover

SHARED_ON_PURPOSE = {
    ("StorageClass", "", "standard"),
    ("VolumeSnapshotClass", "", "standard"),
    ("Service", "kube-system", "kube-dns"),
    ("IPAddress", "", "10.96.0.10"),
}
"""Manifests expect these names. `tests/unit/plugins/apiserver/api/test_add_ons.py` applies CoreDNS's Service."""
NEEDS_CLIENT_CA = ("ConfigMap", "kube-system", "extension-apiserver-authentication")
"""Kubernetes has it too, but not the reference, which accepts no client certificates."""
COMPARED = ("ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding", "FlowSchema", "PriorityLevelConfiguration")
COMPUTED = ("Plugin", "PluginReport", "ComponentStatus")


async def objects(transport):
    client, found = Client(transport), {}
    for one in (await discover(client)).resources:
        if "list" in one.verbs and one.kind not in COMPUTED:
            for obj in (await client.list(one.resource))["items"]:
                found[one.kind, obj["metadata"].get("namespace", ""), obj["metadata"]["name"]] = obj
    return found


def meaning(obj):
    """Return the permissions, subjects or spec of an object. A controller fills in an aggregated role's rules."""
    permissions = {
        permission
        for rule in (() if "aggregationRule" in obj else obj.get("rules") or ())
        for permission in product(
            rule.get("apiGroups", [""]),
            rule.get("resources") or rule["nonResourceURLs"],
            rule.get("resourceNames", [""]),
            rule["verbs"],
        )
    }
    permissions -= openshift.PERMISSIONS
    return permissions, obj["metadata"].get("labels"), *map(obj.get, ("aggregationRule", "roleRef", "subjects", "spec"))


async def test_the_default_objects_are_those_of_kubernetes():
    async with servers.reference() as kubernetes, servers.windlass() as windlass:

        async def with_dns():
            found = await objects(windlass)
            return found if found.keys() >= SHARED_ON_PURPOSE else None

        expected, actual = await asyncio.gather(objects(kubernetes), eventually(with_dns))
    own = {key for key in actual.keys() - expected.keys() if not key[2].startswith("windlass")}
    assert own - {NEEDS_CLIENT_CA} == SHARED_ON_PURPOSE
    keys = [key for key in expected if key[0] in (*COMPARED, "ServiceCIDR", "IPAddress")]
    differences = {
        key: meaning(actual[key])[0] ^ meaning(expected[key])[0] if key in actual else "missing"
        for key in keys
        if key[2] not in openshift.ROLES and (key not in actual or meaning(actual[key]) != meaning(expected[key]))
    }
    assert not differences, "\n".join(map(str, differences.items()))

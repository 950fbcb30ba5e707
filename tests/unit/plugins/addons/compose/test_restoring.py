"""Compose's rules for the loss of all machines."""

import json

from tests.support.restores import item, restore_of
from windlass.apis.resources import (
    CONFIGMAPS,
    DAEMONSETS,
    DEPLOYMENTS,
    JOBS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
)
from windlass.plugin.interfaces.restore import Restore
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass_compose.markers import PROJECT_LABEL, SERVICE_LABEL
from windlass_compose.restoring import forget_machines
from windlass_compose.translation.inputs import HOST_CLAIM
from windlass_compose.translation.storage.record import KEY, parse_record


def test_only_the_anchor_and_the_entries_of_moving_nodes_change():
    plan = Restore(objects=StoredObjects({}, ""), backup=StoredObjects({}, ""), node_name="new", kept_nodes={"kept"})

    def put(resource, name, **fields):
        obj = {"metadata": {"name": name, "labels": {PROJECT_LABEL: "shop"}}, **fields}
        (plan.backup if resource == NODES else plan.objects).put(resource, obj)
        return obj

    entries = {"loopback": {"kind": "node", "node": "old"}, "./data": {"kind": "node", "node": "kept"}}
    for entry in entries.values():
        put(NODES, entry["node"])
    record = put(CONFIGMAPS, "shop--storage", data={KEY: json.dumps(entries)})
    put(CONFIGMAPS, "damaged", data={KEY: "["})
    for name in (HOST_CLAIM, "data"):
        put(PERSISTENTVOLUMES, name)
        put(PERSISTENTVOLUMECLAIMS, name, spec={"volumeName": name})
    forget_machines(plan)
    assert {key: one.node for key, one in parse_record(record).items()} == {"loopback": "new", "./data": "kept"}
    assert [claim["spec"] for claim in plan.objects.of(PERSISTENTVOLUMECLAIMS)] == [{}, {"volumeName": "data"}]
    assert list(map(plan.name_of, plan.objects.of(PERSISTENTVOLUMES))) == ["data"]
    assert len(plan.warnings) == 1


def test_the_services_that_lose_their_files_outside_volumes_are_named():
    services = [
        item(resource, f"shop/{name}", meta={"labels": {SERVICE_LABEL: name}})
        for resource, name in ((DEPLOYMENTS, "db"), (DAEMONSETS, "agent"), (JOBS, "migrate"))
    ]
    restore = restore_of([*services, item(DEPLOYMENTS, "shop/of-a-manifest")], None, node_name="new")
    forget_machines(restore)
    (warning,) = restore.warnings
    assert warning.endswith("outside volumes, which are in no backup: shop/agent, shop/db, shop/migrate")

"""A project that was deployed on a node, before and after the restore of its cluster on another."""

import json

from tests.integration.plugins.addons.compose.test_storage import on_node  # noqa: F401
from tests.integration.plugins.cli.test_apply_command import run
from tests.integration.plugins.cli.test_pruning import invoke, write
from tests.support.workloads import core
from windlass.apis.resources import NODES, PODS
from windlass.plugin.interfaces.restore import Restore
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass.store.memory import MemoryStore
from windlass_backups.cluster.pins import move_workloads
from windlass_backups.names import REPOSITORIES
from windlass_compose.restoring import forget_machines
from windlass_hostagent.pod_fields import is_lost_path, spare_volumes

PROJECT = """
services:
  web: {image: app, restart: always, volumes: ["./app.conf:/app.conf:ro", "/srv/keys:/keys:ro"]}
"""


def test_a_project_moves_with_its_files_and_is_deployed_again(windlass_cluster_factory, on_node, tmp_path, monkeypatch):  # noqa: F811
    stores = []
    values = {}
    start_empty = MemoryStore.start

    async def start_store(store):
        await start_empty(store)
        stores.append(store)
        for key, value in values.items():
            if "/blog" in key and await store.get(key) is None:
                await store.create(key, value)

    def start():
        started = windlass_cluster_factory(virtual_clock=True)
        monkeypatch.setenv("KUBECONFIG", str(started.kubeconfig))
        return started

    monkeypatch.setattr(MemoryStore, "start", start_store)
    monkeypatch.chdir(tmp_path)
    write("blog/compose.yaml", PROJECT)
    write("blog/app.conf", "setting")
    cluster = start()
    node = cluster.list("nodes")[0]["metadata"]["name"]
    with monkeypatch.context() as patch:  # as in `compose up`, which would wait for the service
        patch.setattr("windlass_compose.conversion.Converter.wants_spares", property(lambda _: False, lambda *_: None))
        run("apply", "-f", "blog")
    repository = {"url": str(tmp_path / "repository"), "secretName": "absent"}
    cluster.apply(core("BackupRepository", "main", apiVersion=REPOSITORIES.api_version, spec=repository))
    cluster.advance(30)
    assert spare_volumes(cluster.list("pods", "blog")[0]) == {}
    diagnosis = json.loads(invoke("why", "-n", "blog", "-o", "json").stdout)
    assert [note["cause"] for note in diagnosis["notes"]] == ["Backups do not cover the host path /srv/keys."]
    (problem,) = diagnosis["problems"]
    assert problem["cause"] == 'The container is tied to node "server", which is not in the cluster.'
    assert "--take-over" in problem["fix"]

    backup = {item.key: item.value for item in cluster.run(lambda _: stores[0].list("")).items}
    plan = Restore(objects=StoredObjects(backup, ""), backup=StoredObjects(backup, ""), node_name=node)
    plan.backup.put(NODES, on_node[0])
    plan.remove_all(PODS)
    move_workloads(plan)
    forget_machines(plan)
    values.update(plan.objects.encoded())
    cluster = start()
    cluster.advance(10)
    (pod,) = cluster.list("pods", "blog")
    assert (pod["spec"]["nodeName"], len(spare_volumes(pod)), is_lost_path(pod, "/srv/keys")) == (node, 1, True)
    assert len(cluster.list("replicasets", "blog")) == 1

    on_node[0]["metadata"]["name"] = node
    assert not [line for line in run("apply", "-f", "blog") if "warning" in line]
    template = cluster.get("deployments", "web", "blog")["spec"]["template"]
    assert template["spec"]["nodeSelector"] == pod["spec"]["nodeSelector"]
    assert (spare_volumes(template), len(template["spec"]["volumes"])) == ({"volume-1": "volume-3"}, 3)

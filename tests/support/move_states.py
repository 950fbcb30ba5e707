"""Builds the state that the planner of a VolumeMove reads."""

from datetime import UTC, datetime, timedelta

from tests.support.volume_moves import mounting
from windlass.clock import rfc3339
from windlass_backups.moves import objects
from windlass_backups.moves.groups import Inventory
from windlass_backups.moves.model import FINALIZER, GATE
from windlass_backups.moves.plan import plan_move
from windlass_backups.moves.steps import View
from windlass_backups.names import MOVES

NOW = datetime(2026, 1, 10, tzinfo=UTC)
HOSTNAME = "kubernetes.io/hostname"


def named(name, **metadata):
    return {"name": name, "namespace": "shop", "uid": f"uid-{name}", **metadata}


def verbs(plan):
    return [f"{write.verb} {write.resource.plural}" for write in plan]


def outcome(plan):
    """Return the phase and the reason from a plan that changes only the move's status."""
    assert verbs(plan) == ["update status volumemoves"]
    return plan[0].obj["status"]["phase"], plan[0].obj["status"].get("reason", "")


class Namespace:
    """A move of the claim `data` from the volume `old` on the node `source`. Once begun, it has `new` on `target`."""

    def __init__(self, phase, **spec):
        self.claims, self.volumes, self.nodes, self.backups, self.restores = {}, {}, {}, {}, {}
        self.pods, self.workloads, self.other_moves = [], [], []
        self.classes = {}
        self.move = {
            "apiVersion": MOVES.api_version,
            "kind": "VolumeMove",
            "metadata": named("move", finalizers=[FINALIZER]),
            "spec": {"claimName": "data", **spec},
        }
        for name in ("source", "target"):
            ready = {"conditions": [{"type": "Ready", "status": "True"}]}
            self.nodes[name] = {"metadata": {"name": name, "labels": {HOSTNAME: name}}, "spec": {}, "status": ready}
        self.add_claim("data", "old")
        if phase != "Pending":
            self.entry = {"claimName": "data", "claimUID": "uid-data", "backupName": "last"}
            self.entry |= {"oldVolume": "old", "newVolume": "new"}
            self.move["status"] = {"phase": phase, "phaseTime": rfc3339(NOW), "volumes": [self.entry]}
            self.move["status"] |= {"sourceNode": "source", "node": "target"}
            self.temporary = self.add_claim(objects.name_for(self.move, "data", "new"), "new", "target")

    def add_claim(self, name, volume_name="", node="source"):
        """Add a claim with its volume."""
        volume_name = volume_name or f"volume-{name}"
        term = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node]}]}
        self.volumes[volume_name] = {
            "metadata": {"name": volume_name, "uid": f"uid-{volume_name}"},
            "spec": {
                "claimRef": named(name),
                "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
                "persistentVolumeReclaimPolicy": "Delete",
            },
            "status": {"phase": "Bound"},
        }
        self.claims[name] = {
            "metadata": named(name, annotations={"pv.kubernetes.io/bind-completed": "yes"}),
            "spec": {"volumeName": volume_name, "resources": {"requests": {"storage": "1Gi"}}},
            "status": {"phase": "Bound"},
        }
        return self.claims[name]

    def add_pod(self, name, *claims, is_gated=False, **spec):
        owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "db", "uid": "uid-db", "controller": True}
        gates = {"schedulingGates": [{"name": GATE}]} if is_gated else {}
        spec = {"containers": [{"name": "main"}], "volumes": mounting(*claims), **gates, **spec}
        self.pods.append({"metadata": named(name, ownerReferences=[owner]), "spec": spec, "status": {}})
        return self.pods[-1]

    def add_placement(self):
        return self.add_pod(objects.placement_name(self.move))

    def add_workload(self, name, *claims, **pod):
        template = {"spec": {"containers": [{"name": "main"}], "volumes": mounting(*claims), **pod}}
        self.workloads.append({"metadata": named(name), "spec": {"template": template}})
        return self.workloads[-1]

    def add_backup(self, name, phase, *, hours_ago=1, claim_name="data", **status):
        time = rfc3339(NOW - timedelta(hours=hours_ago))
        self.backups[name] = {
            "metadata": named(name, creationTimestamp=time),
            "spec": {"claimName": claim_name},
            "status": {"phase": phase, "pointInTime": time, "sizeBytes": 5, "claim": {"uid": "uid-data"}, **status},
        }
        return self.backups[name]

    def add_restore(self, phase):
        restore = objects.restore(self.move, self.entry)
        self.restores[restore["metadata"]["name"]] = restore | {"status": {"phase": phase}}

    def reserve_new_volume(self):
        self.volumes["new"]["spec"]["claimRef"] = {"namespace": "shop", "name": "data"}

    @property
    def inventory(self):
        return Inventory(self.claims, self.pods, self.workloads, self.volumes, self.nodes, self.classes)

    @property
    def view(self):
        return View(self.move, [self.move, *self.other_moves], self.inventory, self.backups, self.restores, NOW)

    def plan(self):
        return plan_move(self.view)

"""Applications with volumes on hollow nodes, and backups that only keep track of which volume has which data."""

import itertools
from types import SimpleNamespace

from tests.support.pods import pod_manifest
from windlass import ControllerRegistration, hookimpl
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.client import KeyedLoop
from windlass_backups.lookups import items
from windlass_backups.names import BACKUPS, FINISHED, REPOSITORIES, RESTORES, phase_of

CONTROLLERS = [
    "deployment", "disruption", "garbagecollector", "namespace", "nodelifecycle", "persistentvolume-binder",
    "persistentvolume-protection", "persistentvolumeclaim-protection", "replicaset", "resourcequota", "serviceaccount",
    "statefulset",
]  # fmt: skip
CLAIM_SPEC = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
PLENTY_OF_SPACE = {"device": "1", "neededBytes": 5, "spareBytes": 1000}


def claim(name, **metadata):
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, **metadata},
        "spec": CLAIM_SPEC,
    }


def mounting(*claims):
    return [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in claims]


def workload(kind, *claims, replicas=1, **pod):
    """Return a workload named db. A StatefulSet has a template for each claim."""
    volumes = [] if kind == "StatefulSet" else mounting(*claims)
    template = pod_manifest(None, labels={"app": "db"}, volumes=volumes, **pod)
    spec = {
        "replicas": replicas,
        "selector": {"matchLabels": {"app": "db"}},
        "template": {key: template[key] for key in ("metadata", "spec")},
    }
    if kind == "StatefulSet":
        spec["volumeClaimTemplates"] = [{"metadata": {"name": name}, "spec": CLAIM_SPEC} for name in claims]
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "db"}, "spec": spec}


class FakeTasks:
    """Finishes backups and restores. `data` is by volume, and `stored` by backup."""

    def __init__(self):
        self.data, self.stored = {}, {}
        self.fails = lambda _task: False
        self.space = PLENTY_OF_SPACE
        self._seconds = itertools.count()

    async def finish(self, client, namespace=""):
        for resource in (BACKUPS, RESTORES):
            for task in await items(client, resource, namespace):
                if phase_of(task) not in FINISHED:
                    status = {"phase": "Failed", "reason": "Full", "message": "the repository is full"}
                    status = status if self.fails(task) else await self._run(client, task)
                    await client.update(resource, {**task, "status": status}, subresource="status")

    async def _run(self, client, task):
        spec, namespace = task["spec"], task["metadata"]["namespace"]
        found = await client.get(PERSISTENTVOLUMECLAIMS, spec["claimName"], namespace)
        volume = found["spec"]["volumeName"]
        if spec.get("checkOnly"):
            return {"phase": "Succeeded", "space": self.space}
        if "backupName" in spec:
            self.data[volume] = self.stored[namespace, spec["backupName"]]
            return {"phase": "Succeeded"}
        self.stored[namespace, task["metadata"]["name"]] = self.data.get(volume)
        minutes, seconds = divmod(next(self._seconds), 60)
        return {
            "phase": "Succeeded",
            "repository": "main",
            "sizeBytes": 5 if volume in self.data else 0,
            "startTime": "2020-01-01T00:00:00Z",
            "pointInTime": f"2020-01-01T00:{minutes:02}:{seconds:02}Z",
            "claim": {"uid": found["metadata"]["uid"], "accessModes": ["ReadWriteOnce"], "storage": "1Mi"},
        }


TASKS = FakeTasks()


def simulation(context):
    """Finish every task at once, and open every repository whose URL does not say otherwise."""
    loop = KeyedLoop("simulation", context.clock)
    repositories = context.informers.informer(REPOSITORIES)
    for informer in (repositories, *map(context.informers.informer, (BACKUPS, RESTORES))):
        loop.feed(informer, lambda _obj: ["all"])

    async def reconcile(_key):
        await TASKS.finish(context.client)
        for repository in repositories.list():
            is_ready = "broken" not in repository["spec"]["url"]
            ready = {"type": "Ready", "status": str(is_ready), "reason": "Opened", "message": "wrong password"}
            status = {"conditions": [ready | {"lastTransitionTime": "2020-01-01T00:00:00Z"}]}
            if not repository.get("status"):
                await context.client.update(REPOSITORIES, {**repository, "status": status}, subresource="status")

    return SimpleNamespace(run=lambda: loop.run(reconcile))


@hookimpl
def register_controllers():
    """This module is a plugin, for a cluster whose backups are simulated."""
    return [ControllerRegistration("simulation", simulation)]

"""Pods that do not exist yet: those of a Job that waits in a Queue, and those of DaemonSets on a new machine."""

import json
from collections.abc import Sequence

from windlass import ApiError, Obj, ObjView
from windlass.client import Client
from windlass.objects import new_controller_ref
from windlass_kinds.objects.quota import PREVIEW

MAX_DRY_RUNS = 32
"""For each sync. The other owners get theirs in the next ones."""


class Models:
    """Keeps each template as admission leaves it, with the namespace's default requests and the webhooks' sidecars."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._pods: dict[tuple[str, int], Obj] = {}

    def of(self, owner: ObjView) -> Obj | None:
        """Return a pod of a Job or a DaemonSet, or None if `update` has not got to it."""
        return self._pods.get(_key(owner))

    async def update(self, owners: Sequence[ObjView]) -> None:
        """Create the missing models, and forget those of all other owners."""
        wanted = {_key(owner): owner for owner in owners}
        self._pods = {key: pod for key, pod in self._pods.items() if key in wanted}
        missing = [key for key in wanted if key not in self._pods]
        for key in missing[:MAX_DRY_RUNS]:
            self._pods[key] = await self._model(wanted[key])

    async def _model(self, owner: ObjView) -> Obj:
        template = owner["spec"]["template"]
        given = template.get("metadata") or {}
        namespace = owner["metadata"]["namespace"]
        metadata = {
            "generateName": f"{owner['metadata']['name']}-",
            "namespace": namespace,
            "labels": given.get("labels") or {},
            "annotations": {**(given.get("annotations") or {}), PREVIEW: "true"},
            "ownerReferences": [new_controller_ref(owner)],
        }
        pod: Obj = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template["spec"]}
        path = f"/api/v1/namespaces/{namespace}/pods"
        try:
            pod = json.loads((await self._client.raw("POST", path, params={"dryRun": "All"}, body=pod)).body)
        except ApiError:  # one rejected template must not stop the pools
            pod["spec"] = {**pod["spec"], "containers": list(map(_with_requests, pod["spec"]["containers"]))}
        # The claim of an ephemeral volume is created with the pod.
        volumes = [volume for volume in pod["spec"].get("volumes") or () if "ephemeral" not in volume]
        identity = {key: owner["metadata"][key] for key in ("name", "uid", "creationTimestamp")}
        return {"metadata": {**pod["metadata"], **identity}, "spec": {**pod["spec"], "volumes": volumes}}


def _key(owner: ObjView) -> tuple[str, int]:
    return owner["metadata"]["uid"], owner["metadata"].get("generation", 0)


def _with_requests(container: Obj) -> Obj:
    resources = container.get("resources") or {}
    requests = {**(resources.get("limits") or {}), **(resources.get("requests") or {})}
    return {**container, "resources": {**resources, "requests": requests}}

"""The model of a waiting Job's pods: its template after admission, with defaults, priority and webhooks."""

import json

from windlass import Obj, ObjView
from windlass.objects import annotations_of, new_controller_ref
from windlass.plugin.interfaces.scheduler import SchedulerHandle
from windlass_kinds.objects.quota import PREVIEW

_NEED_A_REAL_POD = ("schedulingGates", "resourceClaims")


async def model_of(job: ObjView, handle: SchedulerHandle) -> Obj:
    """Return a pod that does not exist.

    It lacks what only an existing pod can have. Raises WindlassError or OSError.
    """
    template = job["spec"]["template"]
    namespace = job["metadata"]["namespace"]
    metadata = {
        "generateName": f"{job['metadata']['name']}-",
        "namespace": namespace,
        "labels": (template.get("metadata") or {}).get("labels") or {},
        "annotations": {**(annotations_of(template) if template.get("metadata") else {}), PREVIEW: "true"},
        "ownerReferences": [new_controller_ref(job)],
    }
    pod: Obj = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template["spec"]}
    if not handle.is_offline:
        path = f"/api/v1/namespaces/{namespace}/pods"
        pod = json.loads((await handle.client.raw("POST", path, params={"dryRun": "All"}, body=pod)).body)
    spec = {key: value for key, value in pod["spec"].items() if key not in _NEED_A_REAL_POD}
    spec["volumes"] = [volume for volume in spec.get("volumes") or () if "ephemeral" not in volume]
    identity = {key: job["metadata"][key] for key in ("name", "uid", "creationTimestamp")}
    return {"metadata": {**pod["metadata"], **identity}, "spec": spec}

"""Which pods stand for the same Docker container, and so have the same files. Pure.

They have the same revision, and their workloads the same *instance*. That is the workload's UID unless `INSTANCE`
replaces it, so a service that was removed has a new one. Neither is a new part of the pods' template.
"""

from uuid import uuid4

from windlass import Obj, ObjView
from windlass.objects import annotations_of
from windlass_compose.markers import INSTANCE, REVISION
from windlass_compose.names import digest_of


def instance_of(workload: ObjView) -> str:
    """Return a stored workload's instance."""
    return annotations_of(workload).get(INSTANCE) or str(workload["metadata"]["uid"])


def files_id(workload: ObjView, pod: ObjView) -> str:
    """Return the FILES_ID for a workload's pod or template."""
    return digest_of([instance_of(workload), annotations_of(pod).get(REVISION)])


def renewing() -> Obj:
    """Return the patch after which a workload's next pods begin with the image's files."""
    return {"metadata": {"annotations": {INSTANCE: str(uuid4())}}}

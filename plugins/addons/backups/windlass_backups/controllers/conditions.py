"""The conditions of a BackupRepository."""

from contextlib import suppress

from windlass import ConflictError, Obj
from windlass.objects import set_condition
from windlass_backups.controllers.cluster import Cluster, status_of
from windlass_backups.controllers.obstacles import ObstacleError
from windlass_backups.names import REPOSITORIES
from windlass_backups.restic.errors import ResticError


async def report(
    cluster: Cluster, repository: Obj, condition_type: str, failure: ResticError | ObstacleError | None
) -> Obj:
    """Set a condition, and return the repository.

    Other loops write its status too. A conflict is retried here, because another reconciliation would run restic again.
    """
    condition = {"type": condition_type, "status": "True", "reason": condition_type, "message": ""}
    if failure is not None:
        condition |= {"status": "False", "reason": failure.reason, "message": str(failure)}
        cluster.recorder.event(repository, "Warning", failure.reason, str(failure))
    while True:
        current = await cluster.client.get(REPOSITORIES, repository["metadata"]["name"])
        if current["metadata"]["uid"] != repository["metadata"]["uid"]:
            raise ConflictError("the BackupRepository was replaced")
        conditions = set_condition(status_of(current).get("conditions"), condition, cluster.now())
        with suppress(ConflictError):
            return await cluster.write_status(REPOSITORIES, current, {"conditions": conditions})

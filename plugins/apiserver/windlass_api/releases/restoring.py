"""Ends the releases that were in progress during a backup."""

from windlass.apis.resources import RELEASES
from windlass.plugin.interfaces.restore import Restore
from windlass_api.releases.journal import IN_PROGRESS_LABEL
from windlass_api.releases.kinds import IN_PROGRESS, Phase

INTERRUPTED = "the cluster was restored from a backup that was taken during this release; apply again, or roll back"


def keep(restore: Restore) -> None:
    """Keep a server from continuing them. It would repeat a migration, with permissions that may have been revoked."""
    interrupted = []
    for record in restore.objects.of(RELEASES):
        status = record["status"]
        if status["phase"] not in IN_PROGRESS:
            continue
        record["metadata"].get("labels", {}).pop(IN_PROGRESS_LABEL, None)
        if status["phase"] == Phase.WAITING:
            status["phase"] = Phase.APPLIED.value
        else:
            status.update(phase=Phase.FAILED.value, message=INTERRUPTED)
            interrupted.append(restore.name_of(record))
    if interrupted:
        names = ", ".join(interrupted)
        restore.warnings.append(f"the backup has only a part of these releases, so apply again or roll back: {names}")

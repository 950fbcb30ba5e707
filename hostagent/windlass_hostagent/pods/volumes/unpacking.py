"""Fills a pod's volumes from its archives, before a container starts."""

import asyncio
from collections.abc import Callable

from windlass import Obj, RuntimeDriverError, VolumeDriverError
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_hostagent.driver_calls import MOUNT_SECONDS
from windlass_hostagent.pod_fields import unpacked_volumes
from windlass_hostagent.pods.volumes.records import PodVolume, PodVolumes
from windlass_hostagent.pods.volumes.translate import CONFIG_ERROR, PROJECTED


class Unpacker:
    """Unpacks one archive at a time, because pods share claims, and an archive is held in memory."""

    def __init__(self, record_event: Callable[[Obj, str, str, str], None]) -> None:
        self._record_event = record_event
        self._lock = asyncio.Lock()

    async def fill(self, entry: PodVolumes) -> None:
        """Unpack the archives of a pod. A conflict causes an Event. Raises RuntimeDriverError."""
        for archive, target in unpacked_volumes(entry.pod):
            from windlass_hostagent.pods.volumes.archives import unpack  # noqa: PLC0415 - few pods have archives

            try:
                paths = _paths(entry.volumes.get(archive), entry.volumes.get(target))
                async with self._lock, asyncio.timeout(MOUNT_SECONDS):
                    conflicts = await in_own_thread(unpack, *paths)
            except (VolumeDriverError, OSError, OverflowError) as error:
                message = f"cannot unpack volume {archive} into {target}: {str(error) or 'timed out'}"
                raise RuntimeDriverError(message, reason=CONFIG_ERROR) from error
            if conflicts:
                message = (
                    f"volume {target} was not updated, because a container has also changed "
                    f"{', '.join(conflicts[:5])}; to accept the new files, "
                    "delete those in the container and restart it"
                )
                self._record_event(entry.pod, "Warning", "UnpackConflict", message)


def _paths(archive: PodVolume | None, target: PodVolume | None) -> tuple[str, str]:
    """Reject any target that may be a directory of the node, where the pod could not write as root itself."""
    if not (archive and archive.published and archive.source in PROJECTED):
        raise VolumeDriverError("an archive must be a secret, configMap or projected volume")
    is_own = target and (target.source == "emptyDir" or target.is_provisioned)
    if not (target and is_own and target.published) or target.published.readonly or target.published.is_device:
        raise VolumeDriverError("the target must be a mounted emptyDir, or a writable claim that was provisioned")
    return archive.published.path, target.published.path

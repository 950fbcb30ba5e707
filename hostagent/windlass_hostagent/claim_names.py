"""Records on disk whose data each volume has, so that `windlass down --purge` can name the claims without the API."""

from pathlib import Path

from windlass import Obj
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass_kinds.rules.claimed_volumes import source_of
from windlass_kinds.rules.remote_volumes import is_remote
from windlass_kinds.rules.volume_matching import claim_ref

FOLDER = "claim-names"
REMOTE_FOLDER = "remote-drivers"
"""Has an empty file for each driver with remote volumes.

Other nodes delete those, so a list of claims would be stale.
"""
log = get_logger(__name__)


class ClaimNames:
    """One file per volume, with NAMESPACE/NAME of its last claim. It lasts as long as the data. The methods block."""

    def __init__(self, data_dir: Path) -> None:
        self._folder = data_dir / FOLDER
        self._remote = data_dir / REMOTE_FOLDER

    def note(self, volume: Obj) -> None:
        """Record a PersistentVolume's claim. A failure is only logged, because the volume works without the record."""
        reference = claim_ref(volume)
        if not reference:
            return
        path = self._folder / volume["metadata"]["name"]
        claim = f"{reference.get('namespace')}/{reference.get('name')}"
        try:
            if source_of(volume) and is_remote(volume):
                self._remote.mkdir(parents=True, exist_ok=True)
                (self._remote / source_of(volume)).touch()
                path.unlink(missing_ok=True)  # a stored record may list it as this node's data
            elif read_or_empty(path) != claim:
                write_atomically(path, claim, sync=True)
        except OSError as error:
            log.warning("claim_name_not_recorded", volume=path.name, error=str(error))

    def of(self, volume_name: str) -> str:
        """Return NAMESPACE/NAME of a volume's last claim, or ''."""
        return read_or_empty(self._folder / volume_name)

    def forget(self, volume_name: str) -> None:
        """Remove the record of a volume whose data was deleted."""
        (self._folder / volume_name).unlink(missing_ok=True)

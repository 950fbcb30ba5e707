"""Record where and in which boot a data directory's processes were started, so that a move or a copy is noticed.

The processes, the containers and their mounts keep the path with which they were started.
"""

import json
from contextlib import suppress
from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes.records import Records, current_boot_id
from windlass.errors import ConfigError
from windlass.files import write_atomically

FILE = "location"


def record_location(run_dir: Path) -> None:
    """Note that a process starts here. A full disk must not prevent that."""
    location = {"dataDir": str(run_dir.parent.resolve()), "bootId": current_boot_id()}
    with suppress(OSError):
        write_atomically(run_dir / FILE, json.dumps(location))


def check_not_live_copy(data_dir: DataDir) -> None:
    """Raise ConfigError for a copy of a cluster that still runs. Its records name the original's processes and pods."""
    former = _former(data_dir)
    if former is not None and _has_leftovers(data_dir) and _is_live(former):
        raise ConfigError(
            f"{data_dir.root} was copied from {former.root}, whose processes or pods are still running; "
            f"run `windlass down --data-dir {former.root}` and copy it again"
        )


def check_not_moved_live(data_dir: DataDir) -> None:
    """Raise ConfigError if a data directory was moved away under its processes or pods."""
    former = _former(data_dir)
    if former is not None and not former.cluster_file.exists() and _is_live(data_dir):
        raise ConfigError(
            f"{data_dir.root} was moved from {former.root} while its processes or pods were running; "
            "move it back, run `windlass down` and move it again"
        )


def _former(data_dir: DataDir) -> DataDir | None:
    """Return the directory in which the processes were last started, if that is another one."""
    recorded = _read(data_dir).get("dataDir")
    if recorded is None:
        return None
    with suppress(OSError):
        if data_dir.root.samefile(recorded):
            return None
    return DataDir(Path(recorded))


def _is_live(data_dir: DataDir) -> bool:
    return _read(data_dir).get("bootId") == current_boot_id() and _has_leftovers(data_dir)


def _has_leftovers(data_dir: DataDir) -> bool:
    return data_dir.pods_kept.exists() or bool(Records(data_dir.run, data_dir.logs).all())


def _read(data_dir: DataDir) -> dict[str, str]:
    with suppress(OSError, ValueError, TypeError):
        return dict(json.loads((data_dir.run / FILE).read_bytes()))
    return {}

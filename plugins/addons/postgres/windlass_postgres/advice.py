"""The fixes that both the commands and `windlass why` print."""

from windlass import Obj
from windlass_postgres.names import Names

FAILED_RESTORE = (
    "The time to restore must be after the first base backup, and before the archive's last commit. Delete this "
    "database with `--delete-data`, and restore to another time, or without one to the archive's end."
)
OTHER_DATABASE = "[028]"
"""pgBackRest's code for an archive that has another system identifier."""


def archive_conflict(database: Obj) -> str:
    """Return the fix if the database's archive belongs to another one, and otherwise ''."""
    if OTHER_DATABASE not in (database["status"].get("archive") or {}).get("error", ""):
        return ""
    names = Names.of(database)
    folders = f"postgres/{names.namespace}/{{archive,backup}}/{names.name}"
    return (
        "The repository has the archive of an earlier database of this name. Use another name or repository, or move "
        f"the folders {folders} out of the repository."
    )

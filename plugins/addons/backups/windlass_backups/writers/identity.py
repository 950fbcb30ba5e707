"""A cluster's identity as a writer, and the ConfigMap that stores it. Pure."""

import secrets
from dataclasses import dataclass
from typing import Self

from windlass import Obj, ObjView
from windlass_backups.names import SECRET_NAMESPACE

CONFIG_MAP = "backup-writer"
"""In kube-system. A cluster that was never restored has none, and its ID is the UID of that namespace."""
CONDITION = "Writable"
"""Of a BackupRepository. If it is False, its reason is one of the next three."""
STANDBY = "Standby"
DRILL = "Drill"
REPLACED = "Replaced"
TAKE_OVER = "`windlass volumes take-over`"
EXPLANATIONS = {
    STANDBY: "this cluster was restored or copied, so it writes and deletes no backups. "
    f"If the original is gone for good, run {TAKE_OVER}",
    DRILL: "this cluster is a drill, so it writes and deletes no backups. "
    "Remove it with `windlass down --purge --data-dir DIRECTORY_OF_THE_DRILL`",
    REPLACED: "a restored cluster has taken over, so this one writes and deletes no backups. "
    f"If that was a mistake, run {TAKE_OVER} here",
}


def origin_of(writer_id: str) -> str:
    """Return the ID of the cluster from which a writer descends."""
    return writer_id.partition(".")[0]


@dataclass(frozen=True, slots=True)
class Writer:
    """`ancestors` are the writers whose backups it inherits, oldest first. `standby` is why it may not write, or ''."""

    id: str
    ancestors: tuple[str, ...] = ()
    standby: str = ""

    @classmethod
    def of(cls, config_map: ObjView | None, system_namespace: ObjView) -> Self:
        """Return the writer of a cluster."""
        data = (config_map or {}).get("data") or {}
        standby = data.get("standby", "")
        return cls(
            id=data.get("id") or system_namespace["metadata"]["uid"],
            ancestors=tuple(data.get("ancestors", "").split()),
            standby=standby if standby in ("", DRILL) else STANDBY,
        )

    def successor(self, standby: str = "") -> Writer:
        """Return the writer that continues this one's backups."""
        # A writer on standby has written nothing that could be inherited.
        ancestors = self.ancestors if self.standby else (*self.ancestors, self.id)
        return Writer(f"{origin_of(self.id)}.{secrets.token_hex(4)}", ancestors, standby)

    def to_config_map(self) -> Obj:
        """Return the object that stores it."""
        return {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": CONFIG_MAP, "namespace": SECRET_NAMESPACE},
            "data": {"id": self.id, "ancestors": " ".join(self.ancestors), "standby": self.standby},
        }

"""All of the daemon's containers at one moment, sorted into those of this node's pods and the others. Pure."""

from collections.abc import Sequence

from windlass import Obj
from windlass_runtime.docker import translate

POD_UID = "io.kubernetes.pod.uid"


def name_of(row: Obj) -> str:
    """Return a container's name, or '' during its removal. Its other names, such as /web/db, are links."""
    return next((name[1:] for name in row.get("Names") or () if name.count("/") == 1), "")


def digits_of(hexadecimal: str) -> str:
    """Return a part of a name that `docker ps --filter name=db` does not match."""
    return str(int(hexadecimal[:14], 16))


class Listing:
    """Rows of `GET /containers/json`. `newest` is by pod uid and container, and the running `sandboxes` by pod uid."""

    def __init__(self, rows: Sequence[Obj], node_name: str) -> None:
        self.rows: list[Obj] = [row | {"Labels": row.get("Labels") or {}} for row in rows]
        self.containers: list[Obj] = []
        self.newest: dict[tuple[str, str], Obj] = {}
        self.sandboxes: dict[str, Obj] = {}
        for row in reversed(self.rows):  # Docker lists the newest first
            labels = row["Labels"]
            if labels.get(translate.NODE) != node_name or POD_UID not in labels:
                continue
            if labels.get(translate.TYPE) == "sandbox" and row["State"] == "running":
                self.sandboxes[labels[POD_UID]] = row
            # `docker commit` copies the labels to an image, and so to containers that are not in the pod.
            elif row["HostConfig"].get("NetworkMode") == f"container:{labels.get(translate.SANDBOX_ID)}":
                self.containers.append(row)
        for row in sorted(self.containers, key=lambda row: int(row["Labels"][translate.ATTEMPT])):
            self.newest[row["Labels"][POD_UID], row["Labels"][translate.NAME]] = row

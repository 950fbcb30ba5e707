"""What the checks of new defaults can read: this machine, and the objects that its credentials may list."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from windlass.apimachinery.meta import key_of
from windlass.apimachinery.types import Obj
from windlass.cli.local.datadir import DataDir
from windlass.wording import shortened
from windlass_cluster.api import Api
from windlass_cluster.cluster import Cluster

RELEASE = "0.7.0"
"""The release that introduced the defaults which are checked."""
ACCEPTED = "windlass.dev/accept-defaults"
"""An annotation with the value `RELEASE`. The administrator accepts that the object is affected."""
MAX_NAMED = 10


@dataclass(slots=True)
class Survey:
    """A worker (`cluster.joined`) has only its node's credentials, so checks of the whole cluster skip it."""

    cluster: Cluster
    data_dir: DataDir
    api: Api
    _listed: dict[str, list[Obj]] = field(default_factory=dict)

    def everything(self, collection: str) -> list[Obj]:
        """Return the objects at a path such as `/api/v1/pods`. It is empty if they may not be read."""
        if collection not in self._listed:
            self._listed[collection] = list(self.api.get(collection).get("items") or ())
        return self._listed[collection]

    def objects(self, collection: str) -> list[Obj]:
        """Return those of `everything` that may be reported."""
        return [obj for obj in self.everything(collection) if not is_accepted(obj)]


def is_accepted(obj: Obj) -> bool:
    """Return whether the administrator has accepted the new defaults for an object."""
    return bool((obj["metadata"].get("annotations") or {}).get(ACCEPTED) == RELEASE)


def name_objects(kind: str, objects: Sequence[Obj]) -> str:
    """Return a text such as `service shop/web, shop/db and 3 more`."""
    return f"{kind} {shortened(list(map(key_of, objects)), MAX_NAMED)}"


def how_to_accept(kind: str, *objects: Obj) -> str:
    """Return the command with which the administrator accepts the change for the objects that `name_objects` names."""
    by_namespace: dict[str, list[str]] = {}
    for obj in objects[:MAX_NAMED]:
        by_namespace.setdefault(obj["metadata"].get("namespace", ""), []).append(obj["metadata"]["name"])
    commands = []
    for namespace, names in by_namespace.items():
        option = f" -n {namespace}" if namespace else ""
        commands.append(f"kubectl annotate{option} {kind} {' '.join(names)} {ACCEPTED}={RELEASE}")
    return f"`{' && '.join(commands)}`"

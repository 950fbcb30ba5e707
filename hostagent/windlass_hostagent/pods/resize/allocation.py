"""The resources that the node has allocated to a pod's containers, and their file `pods/UID/resources.json`."""

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path

from windlass import Obj
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass_hostagent.pod_fields import POD_LEVEL, desired_resources
from windlass_hostagent.pods.plan import status_entries

FILE = "resources.json"
log = get_logger(__name__)


@dataclass(slots=True)
class Allocation:
    """`resources` has each container's field of that name, by its name.

    While a resize is in progress, `generation` is that of the spec which asked for it, and `outdated` has the actual
    resources of the containers that are still to be changed, by their ids. In both, `POD_LEVEL` is the whole pod.
    """

    resources: dict[str, Obj]
    outdated: dict[str, Obj] = field(default_factory=dict)
    generation: int | None = None


def effective(resources: Mapping[str, Obj], name: str) -> Obj:
    """Return a container's resources with the pod-level limits that it inherits. Pure."""
    own = resources.get(name, {})
    shared = resources.get(POD_LEVEL, {}).get("limits")
    return {**own, "limits": shared | (own.get("limits") or {})} if shared else own


def reported_allocation(pod: Obj) -> Allocation:
    """Return the allocation of a pod without a file: what its status shows, or else what its spec asks for. Pure."""
    # With pod-level resources, the status shows more than its containers ask for.
    entries = () if pod["spec"].get("resources") else status_entries(pod)
    shown = {entry["name"]: entry.get("resources") for entry in entries}
    return Allocation({name: shown.get(name) or desired for name, desired in desired_resources(pod).items()})


def load(path: Path) -> Allocation | None:
    """Return a stored allocation; None if there is none.

    A power failure may damage it, but also ends all containers.
    """
    try:
        return Allocation(**json.loads(path.read_bytes()))
    except FileNotFoundError:
        return None
    except (OSError, ValueError, TypeError) as error:
        log.warning("pod_allocation_unreadable", path=str(path), error=repr(error))
        return None


def save(path: Path, allocation: Allocation) -> None:
    """Store an allocation. A full disk must not stop the pod, so a failure is only logged."""
    try:
        write_atomically(path, json.dumps(asdict(allocation)))
    except OSError as error:
        log.warning("pod_allocation_not_saved", path=str(path), error=str(error))

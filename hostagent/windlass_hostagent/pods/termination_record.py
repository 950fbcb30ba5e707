"""Keeps on disk what it takes to stop a pod without the API: its preStop hooks, its sidecars and its address.

Other pods cost no write. The record need not survive a power failure, because the containers do not.
"""

import json
from dataclasses import asdict, dataclass, field
from pathlib import Path

from windlass import Obj
from windlass.apimachinery.meta import is_sidecar
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.interfaces.runtime import ContainerStatus
from windlass_hostagent.pod_fields import SYSTEM_CRITICAL_PRIORITY, priority_of
from windlass_hostagent.pods.observation import LABEL_GRACE, LABEL_NAME, LABEL_NAMESPACE
from windlass_hostagent.pods.steps.termination import DEFAULT_GRACE_SECONDS

CONTAINER_FIELDS = ("name", "lifecycle", "ports", "restartPolicy")
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class TerminationRecord:
    """`spec` is a part of the pod's."""

    spec: Obj = field(default_factory=dict)
    ip: str = ""


def _path(data_dir: Path, uid: str) -> Path:
    # Every release removes this directory with the pod, and no container's name has a dot.
    return data_dir / "pods" / uid / "containers" / "termination.json"


def write_record(data_dir: Path, pod: Obj, ip: str) -> bool:
    """Write a pod's record, if it needs one. Return False if that has failed."""
    if not _needs_record(pod):
        return True
    spec: Obj = {"priority": priority_of(pod)}
    for name in ("initContainers", "containers"):
        spec[name] = [_trimmed(container) for container in pod["spec"].get(name) or ()]
    path = _path(data_dir, pod["metadata"]["uid"])
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomically(path, json.dumps(asdict(TerminationRecord(spec, ip))), mode=0o600)
    except OSError as error:
        log.warning("termination_record_not_written", path=str(path), error=str(error))
        return False
    return True


def _needs_record(pod: Obj) -> bool:
    has_sidecar = any(map(is_sidecar, pod["spec"].get("initContainers") or ()))
    has_hook = any((container.get("lifecycle") or {}).get("preStop") for container in pod["spec"]["containers"])
    return has_sidecar or has_hook or priority_of(pod) >= SYSTEM_CRITICAL_PRIORITY


def _trimmed(container: Obj) -> Obj:
    return {name: container[name] for name in CONTAINER_FIELDS if name in container}


def recorded_pod(data_dir: Path, uid: str, container: ContainerStatus) -> Obj:
    """Return as much of a container's pod as it takes to stop it."""
    labels = container.labels
    metadata = {"uid": uid, "namespace": labels.get(LABEL_NAMESPACE, ""), "name": labels.get(LABEL_NAME, "")}
    grace = float(labels.get(LABEL_GRACE, DEFAULT_GRACE_SECONDS))
    record = _read_record(data_dir, uid)
    spec = {"containers": [], **record.spec, "terminationGracePeriodSeconds": grace}
    return {"metadata": metadata, "spec": spec, "status": {"podIP": record.ip}}


def _read_record(data_dir: Path, uid: str) -> TerminationRecord:
    """Return a pod's record, which is empty if there is none."""
    path = _path(data_dir, uid)
    try:
        stored = json.loads(path.read_bytes())
        return TerminationRecord(dict(stored["spec"]), stored["ip"])
    except FileNotFoundError:
        return TerminationRecord()
    except (OSError, ValueError, LookupError, TypeError) as error:
        log.warning("termination_record_unreadable", path=str(path), error=repr(error))
        return TerminationRecord()

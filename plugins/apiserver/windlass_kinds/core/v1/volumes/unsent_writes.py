"""The files of a claim that only a node's cache has. Each such node keeps one condition in the claim's status. Pure."""

from windlass.apimachinery.meta import find_condition
from windlass.apimachinery.types import Obj, ObjView

UNSENT_PREFIX = "unsent.windlass.dev/"
"""A condition's type is this prefix and the node's name."""
WAITING = "Waiting"
"""The condition's reason while the node keeps trying to upload files."""
UNKNOWN = "Unknown"
"""The condition's reason while the node's driver cannot list the files."""
SET_ASIDE = "SetAside"
"""The condition's reason if the node has files that it will never upload, and none that wait."""
STILL_OPEN = "StillOpen"
"""The condition's reason if a program keeps changed files open, and no other reason applies."""
ABANDONED = "Abandoned"
"""The reason with which an administrator requests that the node sets its waiting files aside."""
WRITES_SET_ASIDE = "WritesSetAside"
"""The reason of a pod whose files will never be uploaded. It is Failed whatever its exit codes."""
POD_CONDITION = "windlass.dev/UnsentWrites"
"""A pod has this condition only while its end waits for an upload."""


def unsent_writes(claim: ObjView) -> dict[str, str]:
    """Return, by node, a sentence that names the files that the claim's server lacks, and what to do about them."""
    return {
        condition["type"].removeprefix(UNSENT_PREFIX): condition.get("message", "")
        for condition in (claim.get("status") or {}).get("conditions") or ()
        if condition["type"].startswith(UNSENT_PREFIX) and condition.get("status") == "True"
    }


def unsent_condition(claim: ObjView, node: str) -> ObjView | None:
    """Return a node's condition in a claim's status, or None."""
    return find_condition((claim.get("status") or {}).get("conditions"), UNSENT_PREFIX + node)


def unsent_patch(claim_uid: str, node: str, condition: ObjView | None) -> Obj:
    """Return the strategic merge patch of a claim's status that sets a node's condition, or with None removes it.

    It has no effect on the conditions of other writers, so it needs no resource version.
    """
    entry = {"type": UNSENT_PREFIX + node, **({"$patch": "delete"} if condition is None else condition)}
    return {"metadata": {"uid": claim_uid}, "status": {"conditions": [entry]}}


def awaited_uploads(pod: ObjView) -> str:
    """Return why a pod whose containers have exited still waits for an upload, or ''."""
    condition = find_condition((pod.get("status") or {}).get("conditions"), POD_CONDITION)
    return str(condition.get("message", "")) if condition and condition.get("status") == "True" else ""

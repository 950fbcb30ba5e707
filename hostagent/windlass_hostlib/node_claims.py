"""Keeps two machines that have copies of one worker's disk from running the same Node.

Both have the node's key, so the API server cannot tell them apart. A machine that claims the Node raises a number in
the Node's annotation and records it in its agent's directory. An agent with a lower number stops. A higher number
means nothing, because a restored cluster has an earlier one.
"""

from contextlib import suppress
from pathlib import Path

from windlass import ObjView
from windlass.objects import annotations_of

CLAIM = "windlass.dev/claim"
"""The annotation of a Node with the number of its latest claim."""
CLAIM_FILE = "claim"


def claim_of(node: ObjView) -> int:
    """Return the number of a Node's latest claim. Pure."""
    with suppress(ValueError):
        return int(annotations_of(node).get(CLAIM, "0"))
    return 0


def own_claim(agent_dir: Path) -> int | None:
    """Return the number of this machine's claim. None if it makes no claims, as a control plane."""
    with suppress(OSError, ValueError):
        return int((agent_dir / CLAIM_FILE).read_bytes())
    return None


def is_superseded(node: ObjView, claim: int | None) -> bool:
    """Return whether another machine has claimed the Node after `claim`. Pure."""
    return claim is not None and claim_of(node) > claim

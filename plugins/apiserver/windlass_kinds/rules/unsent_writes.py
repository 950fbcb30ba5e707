"""The files of a claim that only a node's cache has. Each such node keeps one condition in the claim's status. Pure."""

from windlass import ObjView

UNSENT_PREFIX = "unsent.windlass.dev/"
"""A condition's type is this prefix and the node's name."""


def unsent_writes(claim: ObjView) -> dict[str, str]:
    """Return, by node, a sentence that names the files that the claim's server lacks, and what to do about them."""
    return {
        condition["type"].removeprefix(UNSENT_PREFIX): condition.get("message", "")
        for condition in (claim.get("status") or {}).get("conditions") or ()
        if condition["type"].startswith(UNSENT_PREFIX) and condition.get("status") == "True"
    }

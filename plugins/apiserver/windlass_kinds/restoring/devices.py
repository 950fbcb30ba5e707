"""Frees the ResourceClaims whose devices were lost with their machines."""

from windlass.apis.resources import RESOURCECLAIMS
from windlass.objects import get_controller_of
from windlass.plugin.interfaces.restore import Restore


def forget_machines(restore: Restore) -> None:
    """Remove the claims that were created for a pod, and let the scheduler allocate the others again."""
    restore.remove_all(RESOURCECLAIMS, lambda claim: (get_controller_of(claim) or {}).get("kind") == "Pod")
    for claim in restore.objects.of(RESOURCECLAIMS):
        claim["status"] = {}

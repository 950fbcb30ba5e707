"""The rules of a move to another StorageClass. Pure."""

from windlass import Obj
from windlass.objects import annotations_of
from windlass_backups.moves.model import is_live, new_class_of
from windlass_backups.moves.objects import in_class
from windlass_backups.moves.steps import MoveFailedError, View
from windlass_backups.storage_classes import is_local_class
from windlass_kinds.objects.local_storage import NEEDS_LOCAL
from windlass_kinds.objects.volumes import storage_class_of


def wanted_claim(view: View, claim_name: str) -> Obj:
    """Return a claim of the move with the class that it will have."""
    claim = view.inventory.claims[claim_name]
    class_name = new_class_of(view.move, claim_name)
    return in_class(claim, view.inventory.classes[class_name]) if class_name else claim


def check_class(view: View) -> None:
    """Raise MoveFailedError if the move names a class that the claim cannot get."""
    name = view.move["spec"]["claimName"]
    class_name = new_class_of(view.move, name)
    if not class_name:
        return
    claim = view.inventory.claims[name]
    classes = view.inventory.classes
    if class_name not in classes:
        text = f"StorageClass {class_name} does not exist; the cluster has {', '.join(sorted(classes)) or 'none'}"
        raise MoveFailedError("NoStorageClass", text)
    if class_name == storage_class_of(claim) and view.inventory.has_volume_of_its_class(name):
        raise MoveFailedError("SameClass", f"claim {name} has the StorageClass {class_name} already")
    if annotations_of(claim).get(NEEDS_LOCAL) == "true" and not is_local_class(classes[class_name]):
        raise MoveFailedError("ClaimNotMovable", f"claim {name} keeps its pods on their node, so it must stay local")


def staying_node(view: View) -> str:
    """Return the node on which the pods stay while the claim changes its class, or ''. Raises MoveFailedError."""
    spec = view.move["spec"]
    name = spec["claimName"]
    source = view.inventory.node_of(name)
    if not spec.get("storageClassName") or (source and not is_live(view.move)):
        return ""
    home = view.inventory.home_of(name)
    current = home or view.inventory.running_node_of(name)
    if spec.get("nodeName", current) == current:
        return current
    if home and not source:
        raise MoveFailedError("PodIsPinned", f"the pods of claim {name} have a volume on node {home}; move that first")
    return ""

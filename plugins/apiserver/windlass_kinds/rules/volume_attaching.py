"""Name attached volumes as Kubernetes does, and determine which volumes need attaching. Pure.

A Node's status lists volumes by `unique_name`. The controller writes `volumesAttached`. The host agent writes
`volumesInUse`, which must not be detached.
"""

import hashlib
import json
from contextlib import suppress

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.types import ObjView

PREFIX = "kubernetes.io/csi/"
METADATA = "attachmentMetadata"
NODE_IDS = "csi.volume.kubernetes.io/nodeid"
"""A Node annotation: a JSON object with the node's ID for each CSI driver that has registered there."""


def driver_of(volume: ObjView) -> str:
    """Return the CSI driver of a PersistentVolume, '' when it has none."""
    return str((volume["spec"].get("csi") or {}).get("driver") or "")


def is_attach_required(csi_driver: ObjView | None) -> bool:
    """Return whether a driver's volumes must be attached before they are mounted. False if it has no CSIDriver."""
    return csi_driver is not None and csi_driver["spec"].get("attachRequired") is not False


def node_ids(node: ObjView | None) -> dict[str, str]:
    """Return a Node's ID for each CSI driver that has registered there.

    Windlass's own volume drivers are not among them.

    As in Kubernetes, the volumes of such a driver must be attached if it has no CSIDriver.
    """
    annotations = annotations_of(node or {})
    with suppress(ValueError):
        if NODE_IDS in annotations:
            found = json.loads(annotations[NODE_IDS])
            if isinstance(found, dict):
                return found
    return {}


def unique_name(volume: ObjView) -> str:
    """Return the name of a CSI PersistentVolume in a Node's status."""
    return f"{PREFIX}{driver_of(volume)}^{volume['spec']['csi']['volumeHandle']}"


def attachment_name(name: str, node_name: str) -> str:
    """Return the name of the VolumeAttachment for a volume, by its unique name, and a node."""
    driver, _, handle = name.removeprefix(PREFIX).partition("^")
    # Kubernetes derives the name in the same way.
    return f"csi-{hashlib.sha256(f'{handle}{driver}{node_name}'.encode()).hexdigest()}"

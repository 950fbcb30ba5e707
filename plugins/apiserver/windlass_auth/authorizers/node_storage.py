"""A node's access to claims, volumes, attachments and snapshots.

A node reads those of its pods and manages those it provisions.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from windlass.apimachinery.meta import annotations_of, labels_of
from windlass.apimachinery.selectors import parse_field_selector
from windlass.errors import BadRequestError
from windlass.plugin.interfaces.authn import Attributes, Decision, ObjectReader
from windlass_kinds.core.v1.volumes.annotations import GRANTED_TO, MADE_BY_NODE, SELECTED_NODE
from windlass_kinds.core.v1.volumes.unsent_writes import unsent_condition
from windlass_kinds.rules.claimed_volumes import PROVISIONER_NODE, claims_of, is_claimed_by
from windlass_kinds.rules.remote_volumes import holder_of, is_remote, needs_grant, remote_class_of, secret_of_class

CONTENTS = "volumesnapshotcontents"
ATTACHMENTS = "volumeattachments"
STORAGE = frozenset(
    {
        ("", "persistentvolumeclaims"),
        ("", "persistentvolumes"),
        ("snapshot.storage.k8s.io", CONTENTS),
        ("storage.k8s.io", ATTACHMENTS),
    }
)
NODE_SECRETS = ("nodeStageSecretRef", "nodePublishSecretRef", "nodeExpandSecretRef")
"""The fields of a CSI volume whose Secrets a node passes to the driver. The others are for the driver's controller."""
ALLOWED = Decision(True)


def authorize_storage(attributes: Attributes, node: str, reader: ObjectReader) -> Decision:
    """Authorize a node's request for one of the resources in `STORAGE`."""
    decide = {
        "persistentvolumeclaims": _may_use_claim,
        "persistentvolumes": _may_use_volume,
        CONTENTS: _may_use_content,
        ATTACHMENTS: _may_read_attachment,
    }
    if decide[attributes.resource](attributes, node, reader):
        return ALLOWED
    if (attributes.verb, attributes.resource) == ("patch", "persistentvolumes"):
        # An agent takes the message below to mean that this server has no grants.
        return Decision(False, f"no pod on node {node} uses the volume, and it is not granted to the node")
    what = f"{attributes.resource} {attributes.namespace}/{attributes.name}".replace(" /", " ")
    return Decision(False, f"{what}: no pod on node {node} uses it, and the node does not provision it")


def _may_use_claim(attributes: Attributes, node: str, reader: ObjectReader) -> bool:
    """Allow reading and expanding the claims of the node's pods.

    Also allow provisioning the claims for which the node was selected, and reporting its unsent writes.
    """
    verb = attributes.verb
    name = requested_name(attributes)
    namespace = attributes.namespace
    if verb in ("list", "watch") and selected(attributes, SELECTED_NODE) == node:
        return True
    if verb == "patch":
        claim = reader.get("persistentvolumeclaims", namespace, name)
        is_expanding = attributes.subresource == "status" and _is_used(namespace, name, node, reader)
        if claim is None or annotations_of(claim).get(SELECTED_NODE) == node or is_expanding:
            return True
        return attributes.subresource == "status" and _may_have_unsent_writes(claim, node, reader)
    if verb == "get" and unsent_condition(reader.get("persistentvolumeclaims", namespace, name) or {}, node):
        return True
    return verb in ("get", "list", "watch") and _is_used(namespace, name, node, reader)


def _may_have_unsent_writes(claim: Mapping[str, Any], node: str, reader: ObjectReader) -> bool:
    """Return whether a node without a pod of a claim may have its files. NodeRestriction allows only that report.

    A fenced node returns after its pods were deleted, and no object records that it has used a shared volume.
    """
    if unsent_condition(claim, node):
        return True
    volume = reader.get("persistentvolumes", "", claim["spec"].get("volumeName") or "")
    if volume is None or not is_remote(volume):
        return False
    # Only drivers that are plugins of Windlass report, so the claims of CSI drivers stay closed to other nodes.
    driver = (volume["spec"].get("csi") or {}).get("driver", "")
    return MADE_BY_NODE in annotations_of(volume) or driver.endswith(".windlass.dev")


def _is_used(namespace: str, claim: str, node: str, reader: ObjectReader) -> bool:
    pods = pods_of(node, namespace, reader) if namespace and claim else ()
    return any(claim in dict(claims_of(pod)) for pod in pods)


def selected(attributes: Attributes, field: str) -> str:
    """Return the value that the request's field selector requires of a field, or ''."""
    try:
        requirements = parse_field_selector(attributes.field_selector).requirements
    except BadRequestError:
        return ""
    values = {value for name, operator, value in requirements if (name, operator) == (field, "=")}
    return values.pop() if len(values) == 1 else ""


def requested_name(attributes: Attributes) -> str:
    """Return the name of the one object that a request is limited to, or ''."""
    return selected(attributes, "metadata.name") if attributes.verb in ("list", "watch") else attributes.name


def pods_of(node: str, namespace: str, reader: ObjectReader) -> Iterator[Mapping[str, Any]]:
    """Yield a node's pods in a namespace, or with '' in all of them."""
    for pod in reader.list("pods", namespace, f"spec.nodeName={node}"):
        if pod["spec"].get("nodeName") == node:  # a selector could misread an unusual name
            yield pod


def _may_use_volume(attributes: Attributes, node: str, reader: ObjectReader) -> bool:
    """Allow the volumes that the node provisioned, and reading and taking those that are bound to its pods' claims."""
    if attributes.verb == "create":
        return True  # NodeRestriction checks the volume's owner and source
    if _is_own(attributes, node, reader, "persistentvolumes"):
        return True
    if attributes.verb in ("update", "delete") and attributes.name and not attributes.subresource:
        # A node's cache can outlast its volume, and then the response is 404. If this cache is the stale one,
        # NodeRestriction checks the owner of the stored volume.
        return reader.get("persistentvolumes", "", attributes.name) is None
    if attributes.verb in ("list", "watch"):
        return selected(attributes, GRANTED_TO) == node
    if attributes.verb not in ("get", "patch") or not attributes.name:
        return False
    # NodeRestriction limits a patch to the grant.
    volume = reader.get("persistentvolumes", "", attributes.name) or {}
    if holder_of(volume) == node:
        return True
    if attributes.verb == "patch" and not (volume and needs_grant(volume)):
        return False
    reference = (volume.get("spec") or {}).get("claimRef") or {}
    return _is_used(reference.get("namespace", ""), reference.get("name", ""), node, reader)


def is_volume_secret(namespace: str, name: str, node: str, reader: ObjectReader) -> bool:
    """Return whether a node needs a Secret for the PersistentVolume of one of its pods.

    The Secret may be in any namespace.
    """
    sources = (volume["spec"].get("csi") or {} for volume in _volumes_of(node, reader))
    references = (source.get(field) or {} for source in sources for field in NODE_SECRETS)
    return any((ref.get("namespace"), ref.get("name")) == (namespace, name) for ref in references)


def is_class_secret(namespace: str, name: str, node: str, reader: ObjectReader) -> bool:
    """Return whether a StorageClass names a Secret for a driver of this node.

    A node sets its own labels. So this covers only Windlass's parameters, and never the Secrets of a CSI controller.
    """
    for storage_class in reader.list("storageclasses.storage.k8s.io"):
        if secret_of_class(storage_class) != (namespace, name):
            continue
        if labels_of(reader.get("nodes", "", node) or {}).get(storage_class["provisioner"]) == PROVISIONER_NODE:
            return True
        if storage_class["metadata"]["name"] in map(remote_class_of, _volumes_of(node, reader)):
            return True
    return False


def _volumes_of(node: str, reader: ObjectReader) -> Iterator[Mapping[str, Any]]:
    """Yield the volumes that are bound to the claims of a node's pods.

    Those that a node has created are left out: it could otherwise name any Secret in one, and read it.
    """
    for pod in pods_of(node, "", reader):
        for claim_name, _ in claims_of(pod):
            claim = reader.get("persistentvolumeclaims", pod["metadata"]["namespace"], claim_name)
            volume = claim and reader.get("persistentvolumes", "", claim["spec"].get("volumeName") or "")
            if claim and volume and is_claimed_by(volume, claim) and MADE_BY_NODE not in annotations_of(volume):
                yield volume


def _may_use_content(attributes: Attributes, node: str, reader: ObjectReader) -> bool:
    """Allow the snapshot contents of the node's volumes, except for creating and deleting them."""
    return attributes.verb != "delete" and _is_own(attributes, node, reader, f"{CONTENTS}.snapshot.storage.k8s.io")


def _may_read_attachment(attributes: Attributes, node: str, reader: ObjectReader) -> bool:
    """Allow reading the node's own attachments."""
    if attributes.verb != "get" or not attributes.name:
        return False
    found = reader.get(f"{ATTACHMENTS}.storage.k8s.io", "", attributes.name)
    return found is not None and found["spec"]["nodeName"] == node


def _is_own(attributes: Attributes, node: str, reader: ObjectReader, resource: str) -> bool:
    if attributes.verb in ("list", "watch"):
        return selected(attributes, MADE_BY_NODE) == node
    if attributes.verb not in ("get", "update", "patch", "delete") or not attributes.name:
        return False
    found = reader.get(resource, "", attributes.name)
    return found is not None and annotations_of(found).get(MADE_BY_NODE) == node

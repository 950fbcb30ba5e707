"""Nodes: the machines that pods run on."""

import re
from collections.abc import Callable, Mapping

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import duplicate, forbidden, immutable, invalid
from windlass.apimachinery.meta import keep_annotations
from windlass.apimachinery.quantity import round_amounts
from windlass.apimachinery.schema import Nested
from windlass.apimachinery.scheme import ALL_STATUS_METADATA, Strategy
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import NODES
from windlass.errors import FieldError
from windlass_kinds.addresses import address_warnings, validate_cidr
from windlass_kinds.core.v1.containers.resource_validation import validate_quantity
from windlass_kinds.core.v1.nodes.annotations import JOIN_KEY
from windlass_kinds.core.v1.nodes.printer import NODE_COLUMNS
from windlass_kinds.core.v1.nodes.spec import NodeSpec
from windlass_kinds.core.v1.nodes.status import NodeStatus
from windlass_kinds.core.v1.placement.validation import validate_taints

FEATURE_NAME = re.compile("[A-Z][a-zA-Z0-9]*(/[a-zA-Z][a-zA-Z0-9]*)*")


class Node(ApiObject):
    """A machine that runs pods."""

    spec = Nested("Desired state of the node.", NodeSpec, default={})
    status = Nested("Observed state of the node, reported by its host agent.", NodeStatus)


def _validate_features(features: list[str]) -> list[FieldError]:
    found = []
    for index, name in enumerate(features):
        path = f"status.declaredFeatures[{index}]"
        if len(name) > names.DNS1123_SUBDOMAIN_MAX or not FEATURE_NAME.fullmatch(name):
            found.append(invalid(path, name, "must be a name such as `Feature` or `Feature/part`"))
        if index and name <= features[index - 1]:
            found.append(invalid(path, name, "the list must be sorted, and have no duplicates"))
    return found


class NodeStrategy(Strategy):
    """Behaviour of nodes."""

    accepts_namespace_selector = False
    metadata_written_by_status = ALL_STATUS_METADATA
    columns = NODE_COLUMNS
    unchecked_paths = ("spec.configSource", "status.conditions", "status.config")

    def drop_disabled_fields(self, new: Obj, old: Obj | None) -> list[str]:
        """Drop the fields of dynamic kubelet configuration, which Kubernetes has removed."""
        is_dropped = "configSource" not in ((old or {}).get("spec") or {}) and new["spec"].pop("configSource", None)
        return ["spec.configSource: deprecated in v1.22, no longer used"] if is_dropped else []

    def prepare_for_create(self, obj: Obj) -> None:
        """Keep the status, because an agent registers its Node with its capacity."""

    def default(self, obj: Obj) -> None:
        """Keep `podCIDR` and `podCIDRs` consistent, and default `allocatable` to the capacity."""
        spec = obj.setdefault("spec", {})
        ranges = spec.get("podCIDRs") or []
        if spec.get("podCIDR") and ranges[:1] != [spec["podCIDR"]]:
            ranges = [spec["podCIDR"]]
        if ranges:
            spec["podCIDRs"] = ranges
            spec["podCIDR"] = ranges[0]
        status = obj.get("status") or {}
        status.pop("config", None)  # of dynamic kubelet configuration
        round_amounts(status.get("capacity"), status.get("allocatable"))
        if status.get("capacity") and not status.get("allocatable"):
            status["allocatable"] = dict(status["capacity"])

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check taints, ranges, addresses and amounts."""
        spec = obj.get("spec") or {}
        status = obj.get("status") or {}
        found = validate_taints(spec.get("taints") or [], "spec.taints")
        for index, cidr in enumerate(spec.get("podCIDRs") or []):
            found += validate_cidr(cidr, f"spec.podCIDRs[{index}]")
        ranges = spec.get("podCIDRs") or []
        if len({":" in cidr for cidr in ranges}) < len(ranges):
            found.append(invalid("spec.podCIDRs", ranges, "may specify no more than one CIDR for each IP family"))
        for field in ("capacity", "allocatable"):
            for name, value in (status.get(field) or {}).items():
                found += validate_quantity(name, value, f"status.{field}[{name}]")
        return found + _validate_features(status.get("declaredFeatures") or [])

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Also reject duplicate addresses."""
        addresses = (obj.get("status") or {}).get("addresses") or []
        pairs = [(address.get("type"), address.get("address")) for address in addresses]
        first = {pair: index for index, pair in reversed(list(enumerate(pairs)))}
        repeated = [index for index, pair in enumerate(pairs) if first[pair] != index]
        return self.validate(obj) + [duplicate(f"status.addresses[{index}]", addresses[index]) for index in repeated]

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the pod ranges and the provider ID once they are set."""
        after = new.get("spec") or {}
        before = old.get("spec") or {}
        return immutable("spec.externalID", after.get("externalID"), before.get("externalID")) + [
            forbidden(f"spec.{field}", f'node updates may not change {word} except from "" to valid')
            for field, word in (("podCIDRs", "podCIDR"), ("providerID", "providerID"))
            if before.get(field) and after.get(field) != before[field]
        ]

    def warnings(self, obj: Obj) -> list[str]:
        """Warn about fields that are no longer used, and about ambiguous pod ranges."""
        spec = obj.get("spec") or {}
        return address_warnings(obj, "spec.podCIDRs") + [
            f"spec.{field}: deprecated in {version}, no longer used"
            for field, version in (("configSource", "v1.22"), ("externalID", "v1.16"))
            if spec.get(field)
        ]

    def selectable_fields(self, obj: Obj) -> Mapping[str, str]:
        """Return whether the node is cordoned."""
        return {"spec.unschedulable": "true" if (obj.get("spec") or {}).get("unschedulable") else "false"}

    def keep_cluster_records(self, new: Obj, old: Obj, may_read: Callable[[], bool]) -> None:  # noqa: ARG002
        """Keep the record of the key that joined."""
        keep_annotations(new, old, [JOIN_KEY])


REVOCATION = ("commit_wrappers/node-revocation", "middleware/revoked-node-watches")
"""Without these, a deleted Node's certificates would stay valid."""
KINDS = (
    builtin_kind(
        NODES, Node, NodeStrategy(), short_names=("no",), subresources=("status", "proxy"), requires=REVOCATION
    ),
)

"""StorageClasses."""

from collections.abc import Mapping, Sequence

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import (
    duplicate,
    duplicates,
    forbidden,
    immutable,
    invalid,
    invalid_each,
    not_supported,
    required,
    too_long,
)
from windlass.apimachinery.schema import Bool, ListOf, MapOf, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import STORAGECLASSES
from windlass.errors import FieldError
from windlass_kinds.core.v1.volumes.topology_selector import TopologySelectorTerm
from windlass_kinds.rules.storage_classes import is_default_class

RECLAIM_POLICIES = ("Delete", "Retain")
MAX_PARAMETERS = 512
MAX_PARAMETER_BYTES = 256 * 1024


class StorageClass(ApiObject):
    """A class of storage that claims can request by name, and the provisioner that creates its volumes."""

    allow_volume_expansion = Bool("Whether claims of this class can be expanded.")
    allowed_topologies = ListOf(
        "Topology domains in which volumes can be provisioned. If empty, there is no restriction.", TopologySelectorTerm
    )
    mount_options = ListOf("Mount options for the volumes of this class.", Str("One entry."))
    parameters = MapOf("Provisioner-specific parameters.", Str("Value of the key."))
    provisioner = Str("Name of the provisioner that creates the volumes.", required=True)
    reclaim_policy = Str("Reclaim policy of the provisioned volumes: Delete or Retain.", default="Delete")
    volume_binding_mode = Str(
        "When claims are bound: Immediate, "
        "or WaitForFirstConsumer to wait until a pod that uses the claim is scheduled.",
        default="Immediate",
        enum=("Immediate", "WaitForFirstConsumer"),
    )


def _name(obj: Obj) -> str:
    name = obj["metadata"].get("name", "")
    return f"{name} (default)" if is_default_class(obj) else name


class StorageClassStrategy(Strategy):
    """Behaviour of storage classes."""

    delete_returns_object = True
    columns = (
        Column("Name", lambda obj, _now: _name(obj), format="name", description="Name, and whether it is the default."),
        Column("Provisioner", lambda obj, _now: obj.get("provisioner") or "", description="Name of the provisioner."),
        Column(
            "ReclaimPolicy",
            lambda obj, _now: obj.get("reclaimPolicy") or "Delete",
            description="Reclaim policy of the volumes.",
        ),
        Column(
            "VolumeBindingMode",
            lambda obj, _now: obj.get("volumeBindingMode") or "Immediate",
            description="When claims are bound.",
        ),
        Column(
            "AllowVolumeExpansion",
            lambda obj, _now: bool(obj.get("allowVolumeExpansion")),
            description="Whether claims can be expanded.",
        ),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check provisioner, parameters and topologies."""
        provisioner = obj.get("provisioner") or ""
        found = validate_parameters(obj.get("parameters") or {})
        if obj.get("reclaimPolicy") and obj["reclaimPolicy"] not in RECLAIM_POLICIES:
            found.append(not_supported("reclaimPolicy", obj["reclaimPolicy"], RECLAIM_POLICIES))
        if not provisioner:
            found.append(required("provisioner"))
        else:
            found += invalid_each("provisioner", provisioner, names.validate_qualified_name(provisioner.lower()))
        return found + _validate_topologies(obj.get("allowedTopologies") or [])

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the fields with which volumes were provisioned."""
        found = [
            forbidden(field, f"updates to {field} are forbidden.")
            for field in ("parameters", "provisioner", "reclaimPolicy")
            if (new.get(field) or None) != (old.get(field) or None)
        ]
        return found + immutable("volumeBindingMode", new.get("volumeBindingMode"), old.get("volumeBindingMode"))


def validate_parameters(parameters: Mapping[str, str]) -> list[FieldError]:
    """Check the number, the keys and the total size of a class's parameters."""
    if len(parameters) > MAX_PARAMETERS:
        return [too_long("parameters", MAX_PARAMETERS)]
    found = [invalid("parameters", key, "field can not be empty.") for key in parameters if not key]
    size = sum(len(key.encode()) + len(value.encode("utf-8", "surrogatepass")) for key, value in parameters.items())
    return [*found, too_long("parameters", MAX_PARAMETER_BYTES)] if size > MAX_PARAMETER_BYTES else found


def _validate_topologies(terms: Sequence[ObjView]) -> list[FieldError]:
    found = []
    seen: set[frozenset[tuple[str, frozenset[str]]]] = {frozenset()}  # an empty term is rejected too
    for place, term in enumerate(terms):
        labels = {
            requirement.get("key"): frozenset(requirement.get("values") or ())
            for requirement in term.get("matchLabelExpressions") or ()
        }
        identity = frozenset(labels.items())
        if identity in seen:
            found.append(invalid(f"allowedTopologies[{place}]", term, "must not be empty or repeat an earlier term"))
        seen.add(identity)
        keys: set[str] = set()
        for index, expression in enumerate(term.get("matchLabelExpressions") or []):
            path = f"allowedTopologies[{place}].matchLabelExpressions[{index}]"
            key = expression.get("key") or ""
            found += invalid_each(f"{path}.key", key, names.validate_qualified_name(key))
            if key in keys:
                found.append(duplicate(f"{path}.key", key))
            keys.add(key)
            found += _validate_topology_values(expression.get("values") or [], f"{path}.values")
    return found


def _validate_topology_values(values: Sequence[str], path: str) -> list[FieldError]:
    return duplicates(path, values) if values else [required(path)]


KINDS = (builtin_kind(STORAGECLASSES, StorageClass, StorageClassStrategy(), short_names=("sc",)),)

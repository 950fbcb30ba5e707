"""The behaviour that all kinds with a pod template share."""

from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any, ClassVar

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import forbidden, invalid, not_supported
from windlass.apimachinery.scheme import ALL_STATUS_METADATA, Column, ScalePaths, Strategy
from windlass.apimachinery.selectors import describe_label_selector
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError
from windlass_kinds.core.v1.pods.defaults import all_containers, default_pod_spec
from windlass_kinds.core.v1.pods.feature_gates import drop_gated_pod_fields, is_from_template
from windlass_kinds.core.v1.pods.warnings import pod_spec_warnings

SUBSETS_OF_REPLICAS = (
    "availableReplicas",
    "currentReplicas",
    "fullyLabeledReplicas",
    "readyReplicas",
    "updatedReplicas",
)


def value_at(obj: Mapping[str, Any], path: str) -> Obj:
    """Return the object at a dotted path, or a new empty one."""
    found: Any = obj
    for name in path.split("."):
        found = found.get(name) or {}
    return found  # type: ignore[no-any-return]


def unchecked_template_metadata(path: str) -> tuple[str, ...]:
    """Return the metadata fields of the template at `path` that are checked only when a pod is created from it."""
    return tuple(f"{path}.metadata.{field}" for field in ("finalizers", "managedFields", "ownerReferences"))


class WorkloadStrategy(Strategy):
    """Base of the strategies of kinds that have a pod template at `template_path`."""

    metadata_written_by_status = ALL_STATUS_METADATA
    has_generation = True
    template_path: ClassVar[str] = "spec.template"
    unchecked_paths = (*unchecked_template_metadata(template_path), "status.conditions")

    def pod_spec(self, obj: Obj) -> Obj:
        """Return the PodSpec of the template."""
        return value_at(obj, f"{self.template_path}.spec")

    def drop_disabled_fields(self, new: Obj, old: Obj | None) -> list[str]:
        """Drop the template's gated fields."""
        spec = self.pod_spec(new)
        stored = self.pod_spec(old or {})
        _keep_host_ports(spec, stored)
        is_copy = old is None and is_from_template(new)
        return drop_gated_pod_fields(spec, stored, f"{self.template_path}.spec", is_copy=is_copy)

    def default(self, obj: Obj) -> None:
        """Set the template's defaults."""
        default_pod_spec(self.pod_spec(obj))

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check that no count is negative, or larger than a count that includes it."""
        status = obj.get("status") or {}
        counts = {name: value for name, value in status.items() if isinstance(value, int)}
        found = [error for name, value in counts.items() for error in checks.non_negative(value, f"status.{name}")]
        pairs = [*((name, "replicas") for name in SUBSETS_OF_REPLICAS), ("availableReplicas", "readyReplicas")]
        return found + [
            invalid(f"status.{part}", counts[part], f"cannot be greater than status.{whole}")
            for part, whole in pairs
            if part in counts and counts[part] > counts.get(whole, 0)
        ]

    def warnings(self, obj: Obj) -> list[str]:
        """Return the warnings of the template."""
        return [*pod_spec_warnings(self.pod_spec(obj), f"{self.template_path}.spec")]


def _keep_host_ports(spec: Obj, stored: Obj) -> None:
    """Keep the host ports that Windlass used to add to `hostNetwork` templates. Losing them would restart the pods."""
    if not (spec.get("hostNetwork") and stored.get("hostNetwork")):
        return
    known = {
        (container.get("name"), frozenset(port.items()))
        for container in all_containers(stored)
        for port in container.get("ports") or ()
    }
    for container in all_containers(spec):
        for port in container.get("ports") or ():
            filled = {"hostPort": port.get("containerPort"), **port}
            if (container.get("name"), frozenset(filled.items())) in known:
                port.update(filled)


def validate_long_running(pod_spec: Mapping[str, Any], kind: str) -> Iterable[FieldError]:
    """Check that the pods of `spec.template` run until they are deleted."""
    if pod_spec.get("restartPolicy", "Always") != "Always":
        yield not_supported("spec.template.spec.restartPolicy", pod_spec["restartPolicy"], ("Always",))
    if pod_spec.get("activeDeadlineSeconds") is not None:
        yield forbidden("spec.template.spec.activeDeadlineSeconds", f"activeDeadlineSeconds in {kind} is not Supported")


def status_count(name: str) -> Any:
    """Return a column function for a number in status."""
    return lambda obj, _now: (obj.get("status") or {}).get(name) or 0


def container_columns(template_path: str, *, priority: int = 1) -> tuple[Column, Column]:
    """Return the columns with the names and the images of a template's containers."""

    def joined(obj: Obj, field: str) -> str:
        return ",".join(
            container.get(field) or "" for container in value_at(obj, f"{template_path}.spec").get("containers") or ()
        )

    return (
        Column(
            "Containers",
            lambda obj, _now: joined(obj, "name"),
            priority=priority,
            description="Names of the containers.",
        ),
        Column(
            "Images", lambda obj, _now: joined(obj, "image"), priority=priority, description="Images of the containers."
        ),
    )


def _selector(obj: Obj, _now: datetime) -> str:
    selector = (obj.get("spec") or {}).get("selector")
    return describe_label_selector(
        {"matchLabels": selector} if obj.get("kind") == "ReplicationController" else selector
    )


TEMPLATE_COLUMNS = (
    *container_columns("spec.template"),
    Column("Selector", _selector, priority=1, description="Label selector of the pods."),
)


class ReplicaStrategy(WorkloadStrategy):
    """The behaviour that ReplicaSets and ReplicationControllers share."""

    scale = ScalePaths()
    columns = (
        Column(
            "Desired",
            lambda obj, _now: (obj.get("spec") or {}).get("replicas") or 0,
            type="integer",
            description="Desired number of pods.",
        ),
        Column("Current", status_count("replicas"), type="integer", description="Current number of pods."),
        Column("Ready", status_count("readyReplicas"), type="integer", description="Number of ready pods."),
        AGE,
        *TEMPLATE_COLUMNS,
    )

    def prepare_for_create(self, obj: Obj) -> None:
        """Reset the status to zero pods."""
        obj["status"] = {"replicas": 0}

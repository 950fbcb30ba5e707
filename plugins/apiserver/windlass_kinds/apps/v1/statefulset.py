"""StatefulSets."""

from datetime import datetime

from windlass.apimachinery import names
from windlass.apimachinery.checks import dns_label
from windlass.apimachinery.field_errors import forbidden, invalid
from windlass.apimachinery.quantity import round_amounts
from windlass.apimachinery.schema import Int, IntOrString, ListOf, MergedList, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, ScalePaths
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, LabelSelector, StatusCondition
from windlass.apis.resources import STATEFULSETS
from windlass.errors import FieldError
from windlass_kinds.apps.v1.deployment import is_zero, validate_bound
from windlass_kinds.apps.v1.workload import validate_collision_count, validate_workload
from windlass_kinds.core.v1.gated_fields import drop_fields
from windlass_kinds.core.v1.pods.newer_rules import validate_newer_rules
from windlass_kinds.core.v1.pods.portability.annotations import validate_pod_annotations
from windlass_kinds.core.v1.pods.portability.spec import validate_portability
from windlass_kinds.core.v1.pods.template import PodTemplateSpec
from windlass_kinds.core.v1.pods.workload import TEMPLATE_COLUMNS, WorkloadStrategy, value_at
from windlass_kinds.core.v1.volumes.persistent_volume_claim import PersistentVolumeClaim
from windlass_kinds.core.v1.volumes.persistent_volume_claim_validation import validate_claim_spec

MUTABLE = (
    "replicas",
    "ordinals",
    "template",
    "updateStrategy",
    "revisionHistoryLimit",
    "persistentVolumeClaimRetentionPolicy",
    "minReadySeconds",
)
UNLIMITED_HISTORY = "spec.revisionHistoryLimit: a negative value retains all revisions; use 0 or more"
FROZEN = (
    "updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', 'updateStrategy', "
    "'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and 'minReadySeconds' are forbidden"
)


class RollingUpdateStatefulSetStrategy(ObjectSchema):
    """Parameters of a StatefulSet's rolling update."""

    max_unavailable = IntOrString(
        "Number or percentage of pods that can be unavailable during the update. Percentages round down."
    )
    partition = Int("Lowest ordinal to update. Pods with lower ordinals keep the previous revision.", minimum=0)


class StatefulSetUpdateStrategy(ObjectSchema):
    """How a StatefulSet replaces its pods when the template changes."""

    rolling_update = Nested("Parameters for the type RollingUpdate.", RollingUpdateStatefulSetStrategy)
    type = Str(
        "RollingUpdate replaces pods automatically. OnDelete replaces a pod only after you delete it.",
        enum=("RollingUpdate", "OnDelete"),
    )


class StatefulSetOrdinals(ObjectSchema):
    """Numbering of a StatefulSet's pods."""

    start = Int("Ordinal of the first pod.", minimum=0)


class StatefulSetPersistentVolumeClaimRetentionPolicy(ObjectSchema):
    """Whether the claims created from `volumeClaimTemplates` are retained or deleted."""

    when_deleted = Str(
        "What happens to the claims when the StatefulSet is deleted: Retain or Delete.",
        default="Retain",
        enum=("Retain", "Delete"),
    )
    when_scaled = Str(
        "What happens to the claims of removed pods when the StatefulSet is scaled down: Retain or Delete.",
        default="Retain",
        enum=("Retain", "Delete"),
    )


class StatefulSetSpec(ObjectSchema):
    """Desired state of a StatefulSet."""

    min_ready_seconds = Int("Seconds that a new pod must stay ready before it counts as available.", minimum=0)
    ordinals = Nested("Numbering of the pods. By default it starts at 0.", StatefulSetOrdinals)
    persistent_volume_claim_retention_policy = Nested(
        "Whether the pods' claims are deleted on scale-down or with the StatefulSet. By default they are retained.",
        StatefulSetPersistentVolumeClaimRetentionPolicy,
        default={},
    )
    pod_management_policy = Str(
        "OrderedReady creates and deletes pods one at a time. Parallel does not wait for other pods.",
        default="OrderedReady",
        enum=("OrderedReady", "Parallel"),
    )
    replicas = Int("Desired number of pods.", default=1, minimum=0)
    revision_history_limit = Int(
        "Number of old ControllerRevisions to keep for rollbacks. If negative, all are kept.", default=10
    )
    selector = Nested(
        "Selects the managed pods. It must match the template's labels. Immutable.", LabelSelector, required=True
    )
    service_name = Str(
        "Name of the headless Service that provides the pods' DNS names.", default="", checks=(dns_label,)
    )
    template = Nested("Template for the pods.", PodTemplateSpec, required=True)
    update_strategy = Nested("How pods are replaced when the template changes.", StatefulSetUpdateStrategy, default={})
    volume_claim_templates = ListOf(
        "Templates for PersistentVolumeClaims. Each pod gets its own claim from each template.",
        PersistentVolumeClaim,
        list_type="atomic",
    )


class StatefulSetCondition(StatusCondition):
    """A status condition of a StatefulSet."""


class StatefulSetStatus(ObjectSchema):
    """Observed state of a StatefulSet."""

    available_replicas = Int("Number of pods that have been ready for `minReadySeconds`.")
    collision_count = Int("Number of hash collisions in ControllerRevision names. It is an input to the next hash.")
    conditions = MergedList("Status conditions.", StatefulSetCondition, "type")
    current_replicas = Int("Number of pods at `currentRevision`.")
    current_revision = Str("ControllerRevision of the pods that have not been updated yet.")
    observed_generation = Int("The latest `metadata.generation` that the controller has processed.", bits=64)
    ready_replicas = Int("Number of ready pods.")
    replicas = Int("Number of pods, excluding those that have terminated.", required=True, default=0)
    update_revision = Str("ControllerRevision of the current template.")
    updated_replicas = Int("Number of pods at `updateRevision`.")


class StatefulSet(ApiObject):
    """Runs pods that each have a stable name, DNS entry and storage."""

    spec = Nested("Desired state of the StatefulSet.", StatefulSetSpec)
    status = Nested("Observed state of the StatefulSet.", StatefulSetStatus)


def _ready(obj: Obj, _now: datetime) -> str:
    return f"{(obj.get('status') or {}).get('readyReplicas') or 0}/{(obj.get('spec') or {}).get('replicas') or 0}"


class StatefulSetBehaviour(WorkloadStrategy):
    """Behaviour of StatefulSets."""

    scale = ScalePaths()
    unchecked_paths = (
        *WorkloadStrategy.unchecked_paths,
        *(f"spec.template.spec.{name}" for name in ("hostname", "subdomain")),  # the controller sets them
        *(f"spec.volumeClaimTemplates.{part}" for part in ("metadata", "status")),
    )
    columns = (
        Column("Ready", _ready, description="Ready and desired number of pods."),
        AGE,
        *(column for column in TEMPLATE_COLUMNS if column.name != "Selector"),
    )

    def check_name(self, name: str) -> list[str]:
        """Require a DNS label, because the name is part of the pods' host names."""
        return names.validate_dns1123_label(name)

    def drop_disabled_fields(self, new: Obj, old: Obj | None) -> list[str]:
        """Drop the gated fields. Windlass implements `maxUnavailable`, so a usable value of it is kept."""
        bounds = value_at(new, "spec.updateStrategy.rollingUpdate")
        path = "spec.updateStrategy.rollingUpdate"
        value = bounds.get("maxUnavailable", 1)
        is_usable = not validate_bound(value, path) and not is_zero(value)
        dropped = [] if is_usable else drop_fields(bounds, path, "maxUnavailable")
        return [*dropped, *super().drop_disabled_fields(new, old)]

    def default(self, obj: Obj) -> None:
        """Set the defaults of the update strategy and of the templates."""
        strategy = (obj.get("spec") or {}).get("updateStrategy")
        if strategy is not None and not strategy.get("type"):
            strategy["type"] = "RollingUpdate"
            strategy.setdefault("rollingUpdate", {})
        if strategy is not None and strategy["type"] == "RollingUpdate" and "rollingUpdate" in strategy:
            strategy["rollingUpdate"].setdefault("partition", 0)
        for template in (obj.get("spec") or {}).get("volumeClaimTemplates") or ():
            template.update(apiVersion="v1", kind="PersistentVolumeClaim")
            round_amounts(*value_at(template, "spec.resources").values())
            template.setdefault("status", {}).setdefault("phase", "Pending")
        super().default(obj)

    def prepare_for_create(self, obj: Obj) -> None:
        """Reset the status to zero pods."""
        obj["status"] = {"replicas": 0}

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the selector, the templates and the update strategy."""
        claims = value_at(obj, "spec").get("volumeClaimTemplates") or ()
        return [
            *validate_workload(_with_claimed_volumes(obj)),
            *_validate_strategy(value_at(obj, "spec.updateStrategy")),
            *(
                error
                for index, claim in enumerate(claims)
                for error in validate_claim_spec(claim.get("spec") or {}, f"spec.volumeClaimTemplates[{index}].spec")
            ),
        ]

    def inheritable(self, found: list[FieldError], obj: Obj) -> list[FieldError]:  # noqa: ARG002
        """Pass on only the errors that its pods could have.

        A stored template may be invalid.
        """
        return [
            *validate_pod_annotations(value_at(obj, "spec.template"), "spec.template.metadata.annotations"),
            *validate_portability(self.pod_spec(obj), "spec.template.spec"),
            *validate_newer_rules(self.pod_spec(obj), "spec.template.spec"),
        ]

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the spec, except for its few mutable fields."""
        after = new.get("spec") or {}
        before = old.get("spec") or {}
        frozen = (after.keys() | before.keys()) - set(MUTABLE)
        changed = any(after.get(name) != before.get(name) for name in frozen)
        return [forbidden("spec", FROZEN)] if changed else validate_collision_count(new, old)

    def warnings(self, obj: Obj) -> list[str]:
        """Return the warnings of the template, and one about a history without limit."""
        is_unlimited = value_at(obj, "spec").get("revisionHistoryLimit", 0) < 0
        return [*super().warnings(obj), *([UNLIMITED_HISTORY] if is_unlimited else ())]


def _with_claimed_volumes(obj: Obj) -> Obj:
    """Return the set with the volumes that its pods will have. A claim template replaces a volume of the same name."""
    spec = obj.get("spec") or {}
    claimed = [
        (template.get("metadata") or {}).get("name") or "" for template in spec.get("volumeClaimTemplates") or []
    ]
    if not claimed:
        return obj
    template = spec.get("template") or {}
    pod_spec = template.get("spec") or {}
    own = [volume for volume in pod_spec.get("volumes") or [] if volume.get("name") not in claimed]
    claim_volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in dict.fromkeys(claimed)]
    whole = {**template, "spec": {**pod_spec, "volumes": [*own, *claim_volumes]}}
    return {**obj, "spec": {**spec, "template": whole}}


def _validate_strategy(strategy: Obj) -> list[FieldError]:
    path = "spec.updateStrategy.rollingUpdate"
    bounds = strategy.get("rollingUpdate")
    if strategy.get("type") == "OnDelete":
        detail = "only allowed for updateStrategy 'RollingUpdate'"
        return [invalid(path, bounds, detail)] if bounds is not None else []
    return []


KINDS = (
    builtin_kind(
        STATEFULSETS,
        StatefulSet,
        StatefulSetBehaviour(),
        short_names=("sts",),
        categories=("all",),
        subresources=("status", "scale"),
    ),
)

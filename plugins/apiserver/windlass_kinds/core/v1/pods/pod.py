"""Pods."""

from collections.abc import Iterator, Mapping

from windlass.apimachinery.field_errors import forbidden, immutable, invalid, invalid_each, required
from windlass.apimachinery.meta import annotations_of, deep_copy_json
from windlass.apimachinery.names import MIRROR_ANNOTATION, validate_dns1123_subdomain
from windlass.apimachinery.schema import Nested
from windlass.apimachinery.scheme import Strategy
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import PODS
from windlass.errors import FieldError
from windlass_kinds.core.v1.containers.ephemeral import copy_ephemeral_containers, validate_ephemeral_update
from windlass_kinds.core.v1.pods.defaults import (
    containers_with_paths,
    default_pod_spec,
    default_running_pod_spec,
    merge_label_keys,
)
from windlass_kinds.core.v1.pods.feature_gates import drop_gated_pod_fields, drop_gated_status_fields, is_from_template
from windlass_kinds.core.v1.pods.portability.annotations import (
    copy_apparmor_annotations,
    validate_annotations_update,
    validate_pod_annotations,
    validate_profiles_agree,
)
from windlass_kinds.core.v1.pods.printer import POD_COLUMNS, TERMINAL_PHASES, pod_ip
from windlass_kinds.core.v1.pods.qos import qos_class
from windlass_kinds.core.v1.pods.resize import copy_resources, validate_resize
from windlass_kinds.core.v1.pods.spec import PodSpec
from windlass_kinds.core.v1.pods.status import PodStatus
from windlass_kinds.core.v1.pods.status_validation import (
    STATUS_FIELDS,
    validate_nomination,
    validate_pod_status,
    validate_state_transitions,
)
from windlass_kinds.core.v1.pods.update_validation import validate_pod_spec_update
from windlass_kinds.core.v1.pods.validation import validate_pod_spec
from windlass_kinds.core.v1.pods.warnings import pod_spec_warnings

DEFAULT_GRACE_SECONDS = 30
GATED_CONDITION = {
    "type": "PodScheduled",
    "status": "False",
    "reason": "SchedulingGated",
    "message": "Scheduling is blocked due to non-empty scheduling gates",
}


class Pod(ApiObject):
    """A group of containers that run on one node and share a network namespace and volumes."""

    often_equal = ("spec",)

    spec = Nested("Desired state of the pod.", PodSpec, default={})
    status = Nested("Observed state of the pod. Written by the node's host agent.", PodStatus)


class PodStrategy(Strategy):
    """Behaviour of pods."""

    metadata_written_by_status = ("labels", "annotations", "finalizers")
    delete_returns_object = True
    columns = POD_COLUMNS
    has_generation = True
    default_grace_period_seconds = DEFAULT_GRACE_SECONDS
    unchecked_paths = (
        "status.conditions.status",
        "status.nodeAllocatableResourceClaimStatuses",
        "status.resources",
        "status.podIPs.ip",
        *(f"status.{field}.resources" for field in STATUS_FIELDS),
    )

    def drop_disabled_fields(self, new: Obj, old: Obj | None) -> list[str]:
        """Drop the gated fields of the spec."""
        spec = new.get("spec") or {}
        stored = (old or {}).get("spec") or {}
        is_copy = old is None and is_from_template(new)
        return drop_gated_pod_fields(spec, stored, "spec", is_copy=is_copy)

    def prepare_for_create(self, obj: Obj) -> None:
        """Reset the status, and copy into the spec what the labels and annotations imply."""
        merge_label_keys(obj)
        copy_apparmor_annotations(obj)
        obj["status"] = {"phase": "Pending"}
        if (obj.get("spec") or {}).get("schedulingGates"):
            obj["status"]["conditions"] = [
                {**GATED_CONDITION, "lastTransitionTime": obj["metadata"].get("creationTimestamp")}
            ]

    def prepare_for_status(self, new: Obj, old: Obj, now: str) -> None:  # noqa: ARG002
        """Drop the gated fields, and keep the observed generations that an older client does not send."""
        drop_gated_status_fields(new.setdefault("status", {}))
        _keep_observed_generations(new["status"], old.get("status") or {})

    def default(self, obj: Obj) -> None:
        """Default the spec, and the status fields that are derived from it."""
        spec = obj["spec"]
        default_pod_spec(spec)
        default_running_pod_spec(spec)
        status = obj.setdefault("status", {})
        if not (status.get("qosClass") and obj["metadata"].get("resourceVersion")):  # admission may change a new pod
            status["qosClass"] = qos_class(spec)
        address = status.get("podIP")
        addresses = status.get("podIPs")
        if address and (not addresses or addresses[0].get("ip") != address):
            status["podIPs"] = [{"ip": address}]
        elif addresses and addresses[0].get("ip"):
            status["podIP"] = addresses[0]["ip"]

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the spec and the annotations."""
        return [*validate_pod_spec(obj.get("spec") or {}, "spec"), *_validate_with_metadata(obj)]

    def revalidate(self, new: Obj, old: Obj) -> list[FieldError]:
        """Skip an unchanged spec."""
        return _validate_with_metadata(new) if new.get("spec") == old.get("spec") else self.validate(new)

    def validate_create(self, obj: Obj) -> list[FieldError]:
        """Reject ephemeral containers, which are only added to a running pod, and contradictory security profiles."""
        ephemeral = (obj.get("spec") or {}).get("ephemeralContainers")
        found = [forbidden("spec.ephemeralContainers", "cannot be set on create")] if ephemeral else []
        return [*found, *validate_profiles_agree(obj, "metadata.annotations")]

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check the status, and the annotations, which a status update can change."""
        return [*validate_pod_status(obj), *validate_pod_annotations(obj, "metadata.annotations")]

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the spec's immutable fields, and impossible status changes."""
        after = new.get("spec") or {}
        before = old.get("spec") or {}
        found = [] if after == before else validate_pod_spec_update(after, before, "spec")
        known = (old.get("status") or {}).get("qosClass")
        if known:
            found += immutable("status.qosClass", new["status"].get("qosClass"), known)
        found += validate_nomination(new, old)
        return [*found, *validate_annotations_update(new, old), *validate_state_transitions(new, old)]

    def warnings(self, obj: Obj) -> list[str]:
        """Warn about unsupported and deprecated fields, and about likely mistakes."""
        return [*pod_spec_warnings(obj.get("spec") or {}, "spec")]

    def warnings_on_update(self, new: Obj, old: Obj) -> list[str]:
        """Do not repeat the warnings about an unchanged spec."""
        return [] if new.get("spec") == old.get("spec") else self.warnings(new)

    def of_subresource(self, name: str) -> Strategy:
        """Return the strategy of a subresource that writes a part of the spec, or this one for any other."""
        return SPEC_SUBRESOURCES.get(name, self)

    def selectable_fields(self, obj: Obj) -> Mapping[str, str]:
        """Return the fields by which agents, schedulers and users select pods."""
        spec = obj.get("spec") or {}
        status = obj.get("status") or {}
        return {
            "spec.nodeName": spec.get("nodeName") or "",
            "spec.host": spec.get("nodeName") or "",  # its former name
            "spec.restartPolicy": spec.get("restartPolicy") or "",
            "spec.schedulerName": spec.get("schedulerName") or "",
            "spec.serviceAccountName": spec.get("serviceAccountName") or "",
            "spec.hostNetwork": "true" if spec.get("hostNetwork") else "false",
            "status.phase": status.get("phase") or "",
            "status.podIP": pod_ip(obj),
            "status.podIPs": "",  # Kubernetes accepts it, but gives it no value
            "status.nominatedNodeName": status.get("nominatedNodeName") or "",
        }

    def grace_period_seconds(self, obj: Obj, requested: int | None) -> int:
        """Return 0 for a pod that is not scheduled or has terminated."""
        spec = obj.get("spec") or {}
        status = obj.get("status") or {}
        if not spec.get("nodeName") or status.get("phase") in TERMINAL_PHASES:
            return 0
        period = spec.get("terminationGracePeriodSeconds") if requested is None else requested
        if period is None:
            return DEFAULT_GRACE_SECONDS
        return 1 if period < 0 else int(period)

    def admission_dependencies(self, obj: Obj) -> list[tuple[str, str]]:
        """Return the pod's service account and classes."""
        spec = obj.get("spec") or {}
        names = {
            "serviceaccounts": spec.get("serviceAccountName"),
            "priorityclasses.scheduling.k8s.io": spec.get("priorityClassName"),
            "runtimeclasses.node.k8s.io": spec.get("runtimeClassName"),
        }
        return [(resource, str(name)) for resource, name in names.items() if name]


def _keep_observed_generations(status: Obj, before: Obj) -> None:
    if "observedGeneration" in before:
        status.setdefault("observedGeneration", before["observedGeneration"])
    known = {condition.get("type"): condition.get("observedGeneration") for condition in before.get("conditions") or ()}
    for condition in status.get("conditions") or ():
        if generation := known.get(condition.get("type")):
            condition.setdefault("observedGeneration", generation)


def _validate_with_metadata(pod: Obj) -> list[FieldError]:
    return [*validate_pod_annotations(pod, "metadata.annotations"), *_validate_pod_only(pod)]


def _validate_pod_only(pod: Obj) -> Iterator[FieldError]:
    """Check the rules that do not apply to templates."""
    spec = pod.get("spec") or {}
    name = pod["metadata"].get("name")
    if spec.get("schedulingGates") and spec.get("nodeName"):
        yield forbidden("spec.nodeName", "cannot be set until all schedulingGates have been cleared")
    if spec.get("resourceClaims") and MIRROR_ANNOTATION in annotations_of(pod):
        yield forbidden("spec.resourceClaims", "static pods do not support resource claims")
    for path, container in containers_with_paths(spec, "spec"):
        image = container.get("image") or ""
        if image != image.strip():
            yield invalid(f"{path}.image", image, "must not have leading or trailing whitespace")
    volumes = spec.get("volumes") or ()
    for index, volume in enumerate(volumes):
        if "image" in volume and not volume["image"].get("reference"):
            yield required(f"spec.volumes[{index}].image.reference")
    generated = {f"{name}-{volume.get('name')}" for volume in volumes if name and "ephemeral" in volume}
    for claim_name in sorted(generated):
        yield from invalid_each("spec.volumes", claim_name, validate_dns1123_subdomain(claim_name))
    for index, volume in enumerate(volumes if generated else ()):
        claim = (volume.get("persistentVolumeClaim") or {}).get("claimName")
        if claim in generated:
            path = f"spec.volumes[{index}].persistentVolumeClaim.claimName"
            yield invalid(path, claim, "must not reference a PVC that gets created for an ephemeral volume")


def _reset(new: Obj, old: Obj) -> Obj:
    """Replace `new` in place with the old pod, except for its resourceVersion. Return the spec that it had."""
    requested = new.get("spec") or {}
    version = new["metadata"].get("resourceVersion")
    new.clear()
    new.update(deep_copy_json(old))
    if version:
        new["metadata"]["resourceVersion"] = version
    return requested


class EphemeralContainersStrategy(PodStrategy):
    """Behaviour of `pods/ephemeralcontainers`: containers are added to a running pod, and nothing else changes."""

    def prepare_for_update(self, new: Obj, old: Obj) -> None:
        """Keep everything but the ephemeral containers as it was."""
        copy_ephemeral_containers(_reset(new, old), new["spec"])

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changing or removing an ephemeral container."""
        return validate_ephemeral_update(new, old)


class ResizeStrategy(PodStrategy):
    """Behaviour of `pods/resize`: the resources of the pod and its containers change, and nothing else."""

    def prepare_for_update(self, new: Obj, old: Obj) -> None:
        """Keep everything but the resources as it was."""
        copy_resources(_reset(new, old), new["spec"])

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a resize that the node cannot do in place."""
        return list(validate_resize(new, old))


SPEC_SUBRESOURCES: dict[str, Strategy] = {
    "ephemeralcontainers": EphemeralContainersStrategy(),
    "resize": ResizeStrategy(),
}
KINDS = (
    builtin_kind(
        PODS,
        Pod,
        PodStrategy(),
        short_names=("po",),
        categories=("all",),
        subresources=(
            "status",
            "binding",
            "eviction",
            "log",
            "exec",
            "attach",
            "portforward",
            "proxy",
            *SPEC_SUBRESOURCES,
        ),
    ),
)

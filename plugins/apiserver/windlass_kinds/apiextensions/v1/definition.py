"""CustomResourceDefinitions."""

import base64
from datetime import datetime
from typing import Any

from windlass.apimachinery.field_errors import immutable, invalid
from windlass.apimachinery.meta import is_condition_true, set_condition
from windlass.apimachinery.scheme import ALL_STATUS_METADATA, Column, Strategy
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.resources import (
    CUSTOMRESOURCEDEFINITIONS,
    VOLUMESNAPSHOTCLASSES,
    VOLUMESNAPSHOTCONTENTS,
    VOLUMESNAPSHOTS,
)
from windlass.errors import FieldError
from windlass_kinds.apiextensions.v1.declaration import CustomResourceDefinition
from windlass_kinds.apiextensions.v1.validation import (
    costly_expressions_of,
    validate_accepted_names,
    validate_definition,
)
from windlass_kinds.structural.formats import unknown_formats

CLEANUP = "customresourcecleanup.apiextensions.k8s.io"
"""The finalizer that keeps a definition until its objects are deleted."""
ESTABLISHED = "Established"
NAMES_ACCEPTED = "NamesAccepted"
TERMINATING = "Terminating"
HTTPS = 443
SNAPSHOT_KINDS = {
    (VOLUMESNAPSHOTS.group, VOLUMESNAPSHOTS.plural, "VolumeSnapshot"),
    (VOLUMESNAPSHOTCLASSES.group, VOLUMESNAPSHOTCLASSES.plural, "VolumeSnapshotClass"),
    (VOLUMESNAPSHOTCONTENTS.group, VOLUMESNAPSHOTCONTENTS.plural, "VolumeSnapshotContent"),
}


def is_established(definition: Obj) -> bool:
    """Return whether the kind that a definition declares is served."""
    return is_condition_true((definition.get("status") or {}).get("conditions"), ESTABLISHED)


def is_built_in(definition: Obj) -> bool:
    """Return whether a definition declares a snapshot kind, which Windlass serves itself.

    Kubernetes needs a CRD for these kinds, so many charts install one. It is established, but it neither changes how
    the kind is served nor owns its objects.
    """
    spec = definition["spec"]
    declared = spec["group"], spec["names"].get("plural"), spec["names"].get("kind")
    return declared in SNAPSHOT_KINDS


def _created(obj: Obj, _now: datetime) -> Any:
    return obj["metadata"].get("creationTimestamp")


def _has_usable_ca_bundle(spec: Obj) -> bool:
    webhook = (spec.get("conversion") or {}).get("webhook") or {}
    bundle = base64.b64decode((webhook.get("clientConfig") or {}).get("caBundle") or "")
    return not bundle or b"-----BEGIN CERTIFICATE-----" in bundle


def _note_storage_version(obj: Obj) -> None:
    stored = obj["status"].get("storedVersions") or []
    versions = obj["spec"].get("versions") or ()
    obj["status"]["storedVersions"] = stored + [
        version["name"] for version in versions if version.get("storage") and version["name"] not in stored
    ]


class DefinitionStrategy(Strategy):
    """Behaviour of definitions."""

    deletion_waits_for_contents = True
    ignores_propagation_policy = True
    metadata_written_by_status = ALL_STATUS_METADATA
    allow_unconditional_update = False
    columns = (Column("Created At", _created, type="date", description="Creation time of the definition."),)
    has_generation = True

    def default(self, obj: Obj) -> None:
        """Default the derived names, and record the storage version."""
        spec = obj["spec"]
        names = spec["names"]
        if names.get("kind"):
            names["singular"] = names.get("singular") or names["kind"].lower()
            names["listKind"] = names.get("listKind") or names["kind"] + "List"
        conversion = spec["conversion"] = spec.get("conversion") or {"strategy": "None"}
        service = ((conversion.get("webhook") or {}).get("clientConfig") or {}).get("service")
        if service is not None:
            service.setdefault("port", HTTPS)
        status = obj["status"] = obj.get("status") or {}
        status.setdefault("acceptedNames", {"plural": "", "kind": ""})
        if not status.get("storedVersions"):
            _note_storage_version(obj)

    def prepare_for_update(self, new: Obj, old: Obj) -> None:
        """Keep the status, and add a new storage version to it."""
        new["status"] = dict(old.get("status") or {})
        _note_storage_version(new)

    def prepare_for_delete(self, obj: Obj) -> None:
        """Keep the definition until its objects are deleted."""
        metadata = obj["metadata"]
        status = obj.get("status") or {}
        finalizers = metadata.get("finalizers") or []
        if CLEANUP not in finalizers:
            metadata["finalizers"] = [*finalizers, CLEANUP]
        condition = {
            "type": TERMINATING,
            "status": "True",
            "reason": "InstanceDeletionPending",
            "message": "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon",
        }
        conditions = set_condition(status.get("conditions"), condition, metadata["deletionTimestamp"])
        obj["status"] = {**status, "conditions": conditions}

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check names, versions and schemas."""
        return validate_definition(obj)

    def unsettled(self, found: list[FieldError], new: Obj, old: Obj) -> list[FieldError]:
        """Ignore the cost of the CEL expressions that were already too costly."""
        excused = costly_expressions_of(old) if any(error.field.startswith("spec.versions") for error in found) else ()
        return validate_definition(new, excused) if excused else found

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check the accepted names. The spec is not validated again."""
        return validate_accepted_names(obj)

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the fields that stored objects depend on."""
        after = new["spec"]
        before = old["spec"]
        found = [
            *immutable("spec.group", after["group"], before["group"]),
            *immutable("spec.names.plural", after["names"]["plural"], before["names"]["plural"]),
        ]
        if is_established(old):
            found += immutable("spec.scope", after["scope"], before["scope"])
            found += immutable("spec.names.kind", after["names"]["kind"], before["names"]["kind"])
            if _has_usable_ca_bundle(before) and not _has_usable_ca_bundle(after):
                path = "spec.conversion.webhook.clientConfig.caBundle"
                found.append(invalid(path, "<CA bundle>", "must be empty or contain PEM-encoded certificates"))
        return found

    def warnings(self, obj: Obj) -> list[str]:
        """Warn about string formats that are not checked."""
        schemas = ((version.get("schema") or {}).get("openAPIV3Schema") or {} for version in obj["spec"]["versions"])
        return [f'unrecognized format "{name}"' for name in sorted(set().union(*map(unknown_formats, schemas)))]


DEFINITIONS = builtin_kind(
    CUSTOMRESOURCEDEFINITIONS,
    CustomResourceDefinition,
    DefinitionStrategy(),
    short_names=("crd", "crds"),
    categories=("api-extensions",),
    subresources=("status",),
)
KINDS = (DEFINITIONS,)

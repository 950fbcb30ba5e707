"""Admission for storage: the default StorageClass, protection finalizers and volume expansion."""

from windlass import AdmissionRequest, ForbiddenError, ObjView
from windlass.objects import annotations_of, compare_quantities
from windlass_admission.phases import Mutating, Validating
from windlass_kinds.objects.local_storage import HOSTPATH_PROVISIONER, LOCAL_PROVISIONERS, NEEDS_LOCAL
from windlass_kinds.objects.volumes import BETA_CLASS, is_default_class, requested_storage, storage_class_of

CLASSES = "storageclasses.storage.k8s.io"
FINALIZERS = {
    "persistentvolumeclaims": "kubernetes.io/pvc-protection",
    "persistentvolumes": "kubernetes.io/pv-protection",
    "volumeattributesclasses.storage.k8s.io": "kubernetes.io/vac-protection",
}
NOT_RESIZABLE = (
    "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize"
)


def _is(request: AdmissionRequest, operation: str, *resources: str) -> bool:
    same = request.operation == operation and not request.group and not request.subresource
    return same and request.resource in resources and request.obj is not None


class StorageObjectInUseProtection(Mutating):
    """Adds a finalizer to claims, volumes and attributes classes, so that they are not deleted while in use."""

    name = "StorageObjectInUseProtection"
    keeps_schema = True
    admits = tuple(FINALIZERS)

    def admit(self, request: AdmissionRequest) -> None:
        """Add the finalizer. A controller removes it."""
        if request.obj is None or (request.operation, request.version, request.subresource) != ("CREATE", "v1", ""):
            return
        finalizer = FINALIZERS.get(f"{request.resource}.{request.group}".removesuffix("."))
        found = request.obj["metadata"].get("finalizers") or []
        if finalizer and finalizer not in found:
            request.obj["metadata"]["finalizers"] = [*found, finalizer]


class DefaultStorageClass(Mutating):
    """Sets the default class in claims that have none."""

    name = "DefaultStorageClass"
    keeps_schema = True
    admits = ("persistentvolumeclaims",)

    def admit(self, request: AdmissionRequest) -> None:
        """Set `spec.storageClassName`. If there are several default classes, the newest is used."""
        if request.obj is None or not _is(request, "CREATE", "persistentvolumeclaims"):
            return
        spec = request.obj.setdefault("spec", {})
        if spec.get("storageClassName") is not None or BETA_CLASS in annotations_of(request.obj):
            return
        # `max` returns the first of equals, so the name breaks ties between classes of the same age.
        classes = sorted(request.reader.list(CLASSES), key=_name)
        defaults = [found for found in classes if is_default_class(found)]
        if defaults and annotations_of(request.obj).get(NEEDS_LOCAL) == "true":
            local_defaults = [found for found in defaults if found["provisioner"] in LOCAL_PROVISIONERS]
            directories = [found for found in classes if found["provisioner"] == HOSTPATH_PROVISIONER]
            defaults = local_defaults or directories or defaults
        if defaults:
            newest = max(defaults, key=lambda c: str(c["metadata"].get("creationTimestamp") or ""))
            spec["storageClassName"] = _name(newest)


def _name(obj: ObjView) -> str:
    return str(obj["metadata"]["name"])


class PersistentVolumeClaimResize(Validating):
    """Allows a claim to grow only if its class allows expansion."""

    name = "PersistentVolumeClaimResize"
    validates = ("persistentvolumeclaims",)

    def validate(self, request: AdmissionRequest) -> None:
        """Reject a larger request where the class does not allow expansion. Raises ForbiddenError."""
        if request.obj is None or request.old is None or not _is(request, "UPDATE", "persistentvolumeclaims"):
            return
        wanted = requested_storage(request.obj["spec"])
        former = requested_storage(request.old["spec"])
        if wanted is None or former is None or compare_quantities(wanted, former) <= 0:
            return
        name = storage_class_of(request.old)
        found = request.reader.get(CLASSES, "", name) if name else None
        if not (found or {}).get("allowVolumeExpansion"):
            raise ForbiddenError(f'persistentvolumeclaims "{request.name}" is forbidden: {NOT_RESIZABLE}')

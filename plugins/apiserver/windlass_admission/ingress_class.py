"""Admission for Ingresses: the default IngressClass."""

from windlass import AdmissionRequest, ObjView
from windlass.objects import annotations_of
from windlass_admission.phases import Mutating

CLASSES = "ingressclasses.networking.k8s.io"
IS_DEFAULT = "ingressclass.kubernetes.io/is-default-class"
CLASS_ANNOTATION = "kubernetes.io/ingress.class"


class DefaultIngressClass(Mutating):
    """Sets the default class in new Ingresses that name none."""

    name = "WindlassDefaultIngressClass"  # an installed plugin may have Kubernetes' name
    keeps_schema = True
    admits = ("ingresses.networking.k8s.io",)

    def admit(self, request: AdmissionRequest) -> None:
        """Set `spec.ingressClassName`. If there are several default classes, the newest is used."""
        target = (request.operation, request.group, request.resource, request.subresource)
        if request.obj is None or target != ("CREATE", "networking.k8s.io", "ingresses", ""):
            return
        spec = request.obj.get("spec") or {}
        if spec.get("ingressClassName") is not None or CLASS_ANNOTATION in annotations_of(request.obj):
            return
        defaults = [obj["metadata"] for obj in request.reader.list(CLASSES) if _is_default(obj)]
        if defaults:
            # `max` returns the first of equals, so the name breaks ties between classes of the same age.
            defaults.sort(key=lambda metadata: str(metadata["name"]))
            newest = max(defaults, key=lambda metadata: str(metadata.get("creationTimestamp") or ""))
            request.obj["spec"] = {**spec, "ingressClassName": newest["name"]}


def _is_default(ingress_class: ObjView) -> bool:
    return bool(annotations_of(ingress_class).get(IS_DEFAULT) == "true")

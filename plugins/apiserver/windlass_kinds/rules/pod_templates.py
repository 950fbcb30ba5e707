"""Compare the pod templates of a workload's revisions."""

from windlass.apimachinery.decoding.decode import decode
from windlass.apimachinery.memoize import memoize_by_value
from windlass.apimachinery.types import Obj, ObjView
from windlass_kinds.core.v1.pods.defaults import default_pod_spec
from windlass_kinds.core.v1.pods.template import PodTemplateSpec


@memoize_by_value
def comparable_template(template: ObjView) -> Obj:
    """Return a pod template in the form in which equivalent templates are equal.

    The result is shared: do not change it.

    Stored templates can differ in zero values and defaults, depending on the release that stored them.
    """
    normal = decode(PodTemplateSpec, template).obj
    spec = normal["spec"]
    default_pod_spec(spec)
    if spec.get("hostNetwork"):  # as in the pods
        for container in (*spec.get("initContainers", ()), *spec.get("containers", ())):
            for port in container.get("ports", ()):
                port.setdefault("hostPort", port["containerPort"])
    return normal

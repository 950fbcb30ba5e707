"""Priority and DefaultTolerationSeconds: add the priority and the node-failure tolerations to pods."""

from typing import Any

from windlass import AdmissionRequest, ForbiddenError
from windlass.objects import get_controller_of
from windlass_admission.phases import Mutating

BUILTIN_PRIORITIES = {"system-cluster-critical": 2_000_000_000, "system-node-critical": 2_000_001_000}
PRIORITY_CLASSES = "priorityclasses.scheduling.k8s.io"
NODE_LOST_TAINTS = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
NODE_LOST_SECONDS = 300


def _writes_pod(request: AdmissionRequest) -> bool:
    return request.resource == "pods" and not request.subresource and not request.group


class Priority(Mutating):
    """Resolves `priorityClassName` to a number; a Pod may not set the number itself."""

    name = "Priority"
    keeps_schema = True
    admits = ("pods",)

    def admit(self, request: AdmissionRequest) -> None:
        """Fill `spec.priority`, `spec.preemptionPolicy` and, from the global default, `spec.priorityClassName`."""
        if not _writes_pod(request) or request.obj is None:
            return
        spec = request.obj["spec"]
        if request.old is not None:  # an update that leaves them out keeps them
            for field in {"priority", "preemptionPolicy"} & request.old["spec"].keys():
                spec.setdefault(field, request.old["spec"][field])
            return
        name = spec.get("priorityClassName", "")
        if name in BUILTIN_PRIORITIES:
            value = BUILTIN_PRIORITIES[name]
            policy = "PreemptLowerPriority"
        else:
            value, policy = self._resolve(request, spec, name)
        requested = spec.get("priority")
        if requested is not None and requested != value:
            raise ForbiddenError(
                f'pods "{request.name}" is forbidden: '
                f"the integer value of priority ({requested}) must not be provided in "
                f"pod spec; priority admission controller computed {value} from the given PriorityClass name"
            )
        # A controller's pods may differ, so that workloads that were stored with such a template keep running.
        if spec.get("preemptionPolicy", policy) != policy and get_controller_of(request.obj) is None:
            raise ForbiddenError(
                f'pods "{request.name}" is forbidden: '
                f"spec.preemptionPolicy ({spec['preemptionPolicy']}) differs from that "
                f"of the PriorityClass ({policy}); leave it out, and set it in a PriorityClass"
            )
        spec["priority"] = value
        spec.setdefault("preemptionPolicy", policy)

    def _resolve(self, request: AdmissionRequest, spec: dict[str, Any], name: str) -> tuple[int, str]:
        if name:
            found = request.reader.get(PRIORITY_CLASSES, "", name)
            if found is None:
                raise ForbiddenError(f'pods "{request.name}" is forbidden: no PriorityClass with name {name} was found')
        else:
            defaults = [c for c in request.reader.list(PRIORITY_CLASSES) if c.get("globalDefault")]
            found = min(defaults, key=lambda c: int(c["value"]), default=None)
        if found is None:
            return 0, "PreemptLowerPriority"
        spec["priorityClassName"] = found["metadata"]["name"]
        return int(found["value"]), str(found.get("preemptionPolicy", "PreemptLowerPriority"))


class DefaultTolerations(Mutating):
    """Lets a Pod tolerate a lost node for 300 s, unless it has its own tolerations for that."""

    name = "DefaultTolerationSeconds"
    keeps_schema = True
    admits = ("pods",)

    def admit(self, request: AdmissionRequest) -> None:
        """Add the two tolerations if they are missing."""
        if not _writes_pod(request) or request.obj is None:
            return
        tolerations = request.obj["spec"].setdefault("tolerations", [])
        # An empty key or effect in a toleration matches every key or effect.
        covered = {
            toleration.get("key", "") for toleration in tolerations if toleration.get("effect", "") in ("", "NoExecute")
        }
        for key in NODE_LOST_TAINTS:
            if key not in covered and "" not in covered:
                tolerations.append(
                    {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": NODE_LOST_SECONDS}
                )

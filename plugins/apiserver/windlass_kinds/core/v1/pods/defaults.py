"""The defaults of a pod that depend on other fields. Constant defaults are in the schemas."""

import re
from collections.abc import Iterator, Mapping
from typing import Any

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.types import Obj
from windlass_kinds.core.v1.placement.validation import pod_affinity_terms
from windlass_kinds.core.v1.pods.shared_resources import default_shared_resources

_HOST = r"(?:[A-Za-z0-9][A-Za-z0-9.-]*|\[[0-9A-Fa-f:]+\])(?::[0-9]+)?"
_COMPONENT = r"[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*"
IMAGE = re.compile(
    rf"(?:{_HOST}/)?{_COMPONENT}(?:/{_COMPONENT})*(?::(?P<tag>\w[\w.-]{{0,127}}))?(?:@(?P<digest>\w+:[0-9a-f]{{64,}}))?",
    re.ASCII,
)
IMAGE_ID = re.compile("[0-9a-f]{64}")
MAX_IMAGE_LENGTH = 255
VOLUME_SOURCE_KEYS_IGNORED = frozenset({"name"})


def default_pod_spec(spec: Obj) -> None:
    """Set the defaults of every PodSpec, including those of templates. Idempotent."""
    for container in all_containers(spec):
        _default_container(container)
    for volume in spec.get("volumes") or []:
        _default_volume(volume)
    _default_service_account(spec)


def default_running_pod_spec(spec: Obj) -> None:
    """Set the defaults that apply to pods but not to templates. Idempotent."""
    if spec.get("enableServiceLinks") is None:
        spec["enableServiceLinks"] = True
    if (spec.get("terminationGracePeriodSeconds") or 0) < 0:
        spec["terminationGracePeriodSeconds"] = 1
    for container in (*(spec.get("containers") or []), *(spec.get("initContainers") or [])):
        _default_requests(container)
        if spec.get("hostNetwork"):
            _default_host_ports(container)
    default_shared_resources(spec)


def all_containers(spec: Mapping[str, Any]) -> Iterator[Obj]:
    """Yield every container of a pod spec: init, main and ephemeral ones."""
    for field in ("initContainers", "containers", "ephemeralContainers"):
        yield from spec.get(field) or []


def containers_with_paths(spec: Mapping[str, Any], path: str) -> Iterator[tuple[str, Obj]]:
    """Yield every container of a pod spec with its path; `path` is the spec's."""
    for field in ("initContainers", "containers", "ephemeralContainers"):
        if containers := spec.get(field):
            for index, container in enumerate(containers):
                yield f"{path}.{field}[{index}]", container


def merge_label_keys(pod: Obj) -> None:
    """Add a new pod's values of `matchLabelKeys` and `mismatchLabelKeys` to the selectors that they refine."""
    labels = labels_of(pod)
    spec = pod.get("spec") or {}
    terms = [term for _, term in pod_affinity_terms(spec.get("affinity") or {}, "")]
    for term in (*terms, *(spec.get("topologySpreadConstraints") or ())):
        for field, operator in (("matchLabelKeys", "In"), ("mismatchLabelKeys", "NotIn")):
            for key in term.get(field) or ():
                if key in labels and term.get("labelSelector") is not None:
                    expression = {"key": key, "operator": operator, "values": [labels[key]]}
                    term["labelSelector"].setdefault("matchExpressions", []).append(expression)


def default_pull_policy(image: str) -> str:
    """Return `Always` for an image with the tag latest or none, `IfNotPresent` for any other.

    A digest without a tag is not latest, and neither is a malformed reference.
    """
    reference = (
        IMAGE.fullmatch(image)
        if len(image.partition("@")[0]) <= MAX_IMAGE_LENGTH and not IMAGE_ID.fullmatch(image)
        else None
    )
    is_latest = reference is not None and (reference["tag"] or reference["digest"] or "latest") == "latest"
    return "Always" if is_latest else "IfNotPresent"


def _default_container(container: Obj) -> None:
    if not container.get("imagePullPolicy"):
        container["imagePullPolicy"] = default_pull_policy(container.get("image") or "")


def _default_host_ports(container: Obj) -> None:
    for port in container.get("ports") or []:
        if not port.get("hostPort"):
            port["hostPort"] = port.get("containerPort")


def _default_requests(container: Obj) -> None:
    resources: dict[str, Any] = container.get("resources") or {}
    if resources.get("limits"):
        resources["requests"] = {**resources["limits"], **(resources.get("requests") or {})}


def _default_volume(volume: Obj) -> None:
    if not [key for key, value in volume.items() if key not in VOLUME_SOURCE_KEYS_IGNORED and value is not None]:
        volume["emptyDir"] = {}
    image = volume.get("image")
    if image is not None and not image.get("pullPolicy"):
        image["pullPolicy"] = default_pull_policy(image.get("reference") or "")


def _default_service_account(spec: Obj) -> None:
    # The deprecated `serviceAccount` mirrors `serviceAccountName`, which takes precedence.
    name = spec.get("serviceAccountName") or spec.get("serviceAccount")
    if name:
        spec["serviceAccountName"] = spec["serviceAccount"] = name

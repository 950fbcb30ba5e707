"""Parses a manifest into a static pod. Pure: the same bytes on the same node give the same pod and uid."""

import hashlib

from windlass import ApiError, ConfigError, Obj
from windlass.apimachinery import names
from windlass.apimachinery.decoding.decode import decode
from windlass.apimachinery.meta import annotations_of, deep_copy_json
from windlass.apimachinery.names import MIRROR_ANNOTATION
from windlass.apimachinery.parsing.manifests import Manifest, split_manifests
from windlass.apimachinery.parsing.yamlparse import Budget
from windlass_kinds.core.v1.pods.pod import KINDS as POD_KINDS

SOURCE = "kubernetes.io/config.source"
HASH = "kubernetes.io/config.hash"
API_OBJECTS = ("configMap", "secret", "projected", "persistentVolumeClaim", "ephemeral")


def is_static(pod: Obj) -> bool:
    """Return whether a pod comes from a file of this node."""
    return bool(annotations_of(pod).get(SOURCE) == "file")


def is_mirror(pod: Obj) -> bool:
    """Return whether a pod in the API is the mirror of a static pod."""
    return MIRROR_ANNOTATION in annotations_of(pod)


def read_manifest(file_name: str, content: bytes, node_name: str) -> Obj:
    """Read one manifest. Raises ConfigError that names the file, the field and what to do."""
    try:
        manifests = split_manifests(content, Budget(), file_name, ends_line=False)
    except ApiError as error:
        raise ConfigError(f"static pod {error}") from error
    if len(manifests) != 1 or not _is_one_pod(manifests[0]):
        raise ConfigError(f"static pod {file_name}: the file must contain exactly one v1 Pod")
    (manifest,) = manifests
    (kind,) = POD_KINDS
    decoded = decode(kind.schema, manifest.obj)
    problems = [f'unknown field "{path}" (line {manifest.line_of(path)})' for path in decoded.unknown]
    problems += [f"{error.field}: {error.message} (line {manifest.line_of(error.field)})" for error in decoded.errors]
    if problems:
        raise ConfigError(f"static pod {file_name}: {'; '.join(problems)}")
    pod = _bind_to_node(decoded.obj, file_name, hashlib.sha256(content).hexdigest(), node_name)
    kind.strategy.default(pod)
    problems = [*_metadata_problems(pod), *(f"{e.field}: {e.message}" for e in kind.strategy.validate(pod))]
    problems += _api_references(pod)
    # On a copy, because it also rounds amounts, which would change the pods that are running.
    warnings = kind.strategy.drop_disabled_fields(deep_copy_json(pod), None)
    problems += [f"{warning.partition(':')[0]}: its feature gate is off, so remove it" for warning in warnings]
    if problems:
        raise ConfigError(f"static pod {file_name}: {'; '.join(problems)}")
    return pod


def _is_one_pod(manifest: Manifest) -> bool:
    # Two objects without a `---` between them parse as one, with repeated keys.
    if not isinstance(manifest.obj, dict) or "kind" in manifest.duplicates:
        return False
    return (manifest.obj.get("apiVersion"), manifest.obj.get("kind")) == ("v1", "Pod")


def _bind_to_node(pod: Obj, file_name: str, digest: str, node_name: str) -> Obj:
    """Append the node's name to the pod's, and derive the uid and hash from the file's content."""
    metadata = dict(pod.get("metadata") or {})
    uid = hashlib.sha256(f"{node_name}\0{file_name}\0{digest}".encode()).hexdigest()[:32]
    metadata["name"] = f"{metadata.get('name', '')}-{node_name}"
    metadata["namespace"] = metadata.get("namespace") or "default"
    metadata["uid"] = "-".join((uid[:8], uid[8:12], uid[12:16], uid[16:20], uid[20:]))
    # The mirror has another uid, so log collectors find the pod's directory in /var/log/pods by the hash.
    metadata["annotations"] = {**(metadata.get("annotations") or {}), SOURCE: "file", HASH: metadata["uid"]}
    spec = {**pod["spec"], "nodeName": node_name}
    # As in the kubelet, so that a static pod's mirror is not evicted when the node has problems.
    spec["tolerations"] = [*(spec.get("tolerations") or ()), {"operator": "Exists", "effect": "NoExecute"}]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": {"phase": "Pending"}}


def _metadata_problems(pod: Obj) -> list[str]:
    metadata = pod["metadata"]
    wrong = [f"metadata.name: {m}" for m in names.validate_dns1123_subdomain(metadata["name"])]
    return wrong + [f"metadata.namespace: {m}" for m in names.validate_dns1123_label(metadata["namespace"])]


def _api_references(pod: Obj) -> list[str]:
    """Return a problem for each reference to an API object. A static pod must run without the API server."""
    found = [
        f"spec.volumes[{i}].{source}: a static pod cannot refer to API objects"
        for i, volume in enumerate(pod["spec"].get("volumes") or ())
        for source in API_OBJECTS
        if source in volume
    ]
    if pod["spec"].get("serviceAccountName") not in (None, "", "default"):
        found.append("spec.serviceAccountName: a static pod cannot use a service account")
    for group in ("initContainers", "containers"):
        for i, container in enumerate(pod["spec"].get(group) or ()):
            sources = [e.get("valueFrom") or {} for e in container.get("env") or ()]
            if container.get("envFrom") or any("configMapKeyRef" in s or "secretKeyRef" in s for s in sources):
                found.append(f"spec.{group}[{i}].env: a static pod cannot refer to API objects")
    return found

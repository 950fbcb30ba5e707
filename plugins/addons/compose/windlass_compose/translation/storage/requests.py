"""Makes a claim request the Docker volume that Compose would create. A node with another runtime ignores that."""

import hashlib
from dataclasses import replace

from windlass import Obj
from windlass.objects import annotations_of
from windlass_compose.markers import ENDS_WITH_SERVICE, VOLUME_NAME
from windlass_compose.names import namespace_of
from windlass_compose.translation.drafts import Project
from windlass_compose.translation.storage.identity import volume_name
from windlass_kinds.objects.docker_volumes import REQUEST, DockerVolumeRequest


def docker_labels(model: Obj, key: str) -> dict[str, str]:
    """Return a volume's labels. Without that of its configuration's hash, Compose never offers to create it again."""
    declared = ((model.get("volumes") or {}).get(key) or {}).get("labels") or {}
    return {**declared, "com.docker.compose.project": model["name"], "com.docker.compose.volume": key}


def request_named(project: Project, claim: str, key: str) -> None:
    """Record which top-level volume a claim of the project is."""
    name = volume_name(project, key)
    _annotations(project, claim)[VOLUME_NAME] = name
    if "storageClassName" in project.claims[claim]["spec"]:
        return
    earlier = DockerVolumeRequest.of(project.facts.deployed.claims.get(claim, {}))
    # In another namespace, this may be a second instance of a project that has the volume.
    adopts = earlier.adopts if earlier else project.namespace == namespace_of(project.model)
    is_external = bool(project.definition("volumes", key).get("external"))
    labels = {} if is_external else docker_labels(project.model, key)
    project.budget.charge(f"volumes.{key}.labels", labels)
    _annotations(project, claim)[REQUEST] = DockerVolumeRequest(name, labels, adopts, is_external).to_annotation()


def request_anonymous(project: Project, claim: str) -> None:
    """Request a volume with a name like those that Docker generates."""
    name = hashlib.sha256(f"{project.namespace}/{claim}".encode()).hexdigest()
    _annotations(project, claim)[REQUEST] = DockerVolumeRequest(name).to_annotation()
    existing = project.facts.deployed.claims.get(claim)
    is_new = existing is None and project.facts.docker is not None  # the API server does not know the claims
    if is_new or ENDS_WITH_SERVICE in annotations_of(existing or {}):
        _annotations(project, claim)[ENDS_WITH_SERVICE] = "true"


def set_adoption(project: Project, claim: str, name: str, *, adopts: bool) -> None:
    """Record whether a claim may use an existing Docker volume."""
    request = DockerVolumeRequest.of(project.claims[claim])
    if request is not None:
        _annotations(project, claim)[REQUEST] = replace(request, name=name, adopts=adopts).to_annotation()


def _annotations(project: Project, claim: str) -> dict[str, str]:
    annotations: dict[str, str] = project.claims[claim]["metadata"].setdefault("annotations", {})
    return annotations

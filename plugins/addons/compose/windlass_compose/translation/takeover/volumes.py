"""Puts Docker's volumes behind a project's claims.

A new claim whose Docker volume exists is bound to a static PersistentVolume for that directory. No provisioner has created
it, so nothing deletes its files, and a missing directory fails the mount. The claim is the record: once it exists, it keeps
its volume, whatever Docker has and wherever the project is applied.
"""

import posixpath
import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import count

from windlass import Obj
from windlass.objects import annotations_of, is_being_deleted, labels_of
from windlass_compose.markers import DOCKER_VOLUME, PROJECT_LABEL, RETAINED
from windlass_compose.translation.docker_facts import Docker, DockerVolume
from windlass_compose.translation.drafts import Project
from windlass_compose.translation.names import MAX_LENGTH, digest_of
from windlass_compose.translation.placement import HOSTNAME
from windlass_compose.translation.storage.volumes import anonymous_claim_name, claim, claim_name, source_of_options
from windlass_compose.translation.takeover.containers import check_containers
from windlass_kinds.objects.volumes import claim_ref, fits_node

PREFIX = "docker-"
LOCATION_FIELDS = ("local", "nfs", "mountOptions", "nodeAffinity")
_ANONYMOUS = re.compile(r"[0-9a-f]{64}")


@dataclass(frozen=True, slots=True)
class _Use:
    """A claim, the key that lists it, and the volume that Compose would mount. That is '' for a new anonymous one."""

    key: str
    claim: str
    volume: str
    is_external: bool = False


def take_over(project: Project) -> list[Obj]:
    """Bind claims to Docker volumes, and return their PersistentVolumes. Call it once all mounts are known."""
    docker, existing = project.survey.docker, project.survey.deployed.claims
    if docker is None:
        return []
    uses = list({use.claim: use for use in _uses(project, docker)}.values())
    binder = _Binder(project, docker)
    for use in uses:
        if use.claim in existing:
            binder.keep(use, existing[use.claim])
        else:
            binder.take(use)
    _warn_of_doubt(project, docker, [use for use in uses if use.claim not in existing])
    _warn_of_others(project, docker, {use.volume for use in uses})
    definitions = (project.model.get("volumes") or {}).values()
    with_options = {definition.get("name") for definition in definitions if definition.get("driver_opts")}
    check_containers(project, docker, binder.used | with_options)
    return binder.manifests


def docker_volume_of(existing: Obj) -> str:
    """Return the Docker volume behind a claim, or ''. One that was restored or moved has only kept its annotation."""
    is_bound_to_it = existing["spec"].get("volumeName", "").startswith(PREFIX)
    return annotations_of(existing).get(DOCKER_VOLUME, "") if is_bound_to_it else ""


def retention_note(volume: str) -> str:
    """Return what a user should know when the claim of a Docker volume is deleted."""
    return f"the Docker volume {volume} stays on its node; to remove it, run `docker volume rm {volume}` there"


def _uses(project: Project, docker: Docker) -> Iterator[_Use]:
    for draft in project.drafts.values():
        for use in (use for use in draft.source.get("volumes") or () if use["type"] == "volume"):
            if not (key := use.get("source")):
                volume = _inherited(project, docker, draft.name, posixpath.normpath(use["target"]))
                yield _Use(f"services.{draft.name}.volumes", anonymous_claim_name(draft, use["target"]), volume)
            elif not (definition := project.definition("volumes", key)).get("driver_opts"):
                name, is_external = definition.get("name") or key, bool(definition.get("external"))
                yield _Use(f"volumes.{key}", claim_name(project, key), name, is_external)


def _inherited(project: Project, docker: Docker, service: str, target: str) -> str:
    """Return the volume that Compose would pass on from the service's first container."""
    if service in project.survey.renewed:
        return ""
    owner = (project.model["name"], service)
    own = (found for found in docker.containers if (found.project, found.service) == owner and not found.is_one_off)
    return next((found.volumes[target] for found in own if target in found.volumes), "")


@dataclass(slots=True)
class _Binder:
    """Collects the names of the Docker volumes that a project uses, and the PersistentVolumes for them."""

    project: Project
    docker: Docker
    used: set[str] = field(default_factory=set)
    manifests: list[Obj] = field(default_factory=list)

    def take(self, use: _Use) -> None:
        """Bind a new claim to its Docker volume, if there is one."""
        project, node, volume = self.project, self.docker.node, self.docker.volumes.get(use.volume)
        if volume is None or node is None:
            if use.is_external:
                advice = (
                    f"create the claim {use.claim} in namespace {project.namespace}, or the Docker volume on a node"
                )
                doubt = self.docker.doubt and f" (Docker's volumes were not searched: {self.docker.doubt})"
                project.reject(use.key, f'external volume "{use.volume}" not found{doubt}; {advice}')
            return
        if not use.is_external and (reason := self._why_separate(use)):
            project.warn(use.key, f"the claim starts empty, without the Docker volume {use.volume}: {reason}")
            return
        location = self._location(use, volume, node)
        stem = PREFIX + use.claim[:MAX_LENGTH].rstrip(".-")
        names = (f"{stem}-{digest_of([project.namespace, use.claim, location, number])}" for number in count())
        self._bind(use, use.volume, next(filter(self._can_be_bound, names)), location)
        self.used.add(use.volume)
        if not node["status"]["nodeInfo"]["containerRuntimeVersion"].startswith("docker:"):
            risk = "`docker volume prune` and `docker compose down -v` can delete it"
            project.warn(use.key, f"this node runs pods without Docker, so {use.volume} looks unused: {risk}")

    def keep(self, use: _Use, existing: Obj) -> None:
        """Repeat the binding of an existing claim."""
        project, docker = self.project, self.docker
        recorded, name = annotations_of(existing).get(DOCKER_VOLUME, ""), existing["spec"].get("volumeName", "")
        used = docker_volume_of(existing)
        self.used.add(used)
        if use.volume in docker.volumes and use.volume != used:
            advice = f"to use it instead, delete the claim {use.claim} and its data"
            project.warn(use.key, f"the Docker volume {use.volume} is not used, since there is a claim; {advice}")
        if not recorded or (use.is_external and not self._is_own(existing)):
            return
        location = {}
        if stored := docker.persistent_volumes.get(name):
            location = {key: value for key, value in stored["spec"].items() if key in LOCATION_FIELDS}
            if self._is_here(stored) and docker.has_responded and used not in docker.volumes:
                restore = f"windlass volumes restore {use.claim} --to {use.claim} --overwrite -n {project.namespace}"
                advice = f"restore a backup with `{restore}`, or delete the claim {use.claim} to start empty"
                project.reject(use.key, f"Docker no longer has the volume {used}; {advice}")
        elif used in docker.volumes and docker.node:  # an interrupted apply has created only the claim
            location = self._location(use, docker.volumes[used], docker.node)
        self._bind(use, recorded, name, location)

    def _why_separate(self, use: _Use) -> str:
        if "storageClassName" in self.project.claims[use.claim]["spec"]:
            return "it has a `storage_class`"
        for stored in self.docker.persistent_volumes.values():
            is_same = annotations_of(stored).get(DOCKER_VOLUME) == use.volume and self._is_here(stored)
            is_taken = is_same and self._is_own(stored) and stored["status"].get("phase") != "Released"
            if is_taken and (namespace := claim_ref(stored).get("namespace")) != self.project.namespace:
                return f"the project of this name in namespace {namespace} uses that"
        return ""

    def _location(self, use: _Use, volume: DockerVolume, node: Obj) -> Obj:
        """Return where the data is. A volume with options has it elsewhere, and Docker mounts that only on demand."""
        directory: Obj = {"hostPath": {"path": volume.path}}
        source = source_of_options(volume.options) if "device" in volume.options else directory
        if volume.obstacle or source is None:
            obstacle = volume.obstacle or f"it has the type {volume.options.get('type')}"
            advice = f"create the claim {use.claim} and copy the data into it, or remove the Docker volume"
            self.project.reject(use.key, f"the Docker volume {volume.name} cannot be used: {obstacle}; {advice}")
            return {}
        if "hostPath" in source:
            source = {"local": {"path": source["hostPath"]["path"]}}
        elif options := [option for option in volume.options["o"].split(",") if not option.startswith("addr=")]:
            source = {**source, "mountOptions": options}
        host = {"key": HOSTNAME, "operator": "In", "values": [node["metadata"]["name"]]}
        return source | {"nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [host]}]}}}

    def _bind(self, use: _Use, volume: str, name: str, location: Obj) -> None:
        """Make a claim name its PersistentVolume, so that it never gets an empty one. With a location, add that too."""
        claim(self.project, use.claim)
        manifest = self.project.claims[use.claim]
        manifest["metadata"].setdefault("annotations", {})[DOCKER_VOLUME] = volume
        if name:
            manifest["spec"]["volumeName"] = name
        if not location:
            return
        annotations = {DOCKER_VOLUME: volume, RETAINED: retention_note(volume)}
        metadata = {"name": name, "labels": dict(manifest["metadata"]["labels"]), "annotations": annotations}
        spec = {
            "accessModes": list(manifest["spec"]["accessModes"]),
            "capacity": dict(manifest["spec"]["resources"]["requests"]),
            "claimRef": {"namespace": self.project.namespace, "name": use.claim},
            "persistentVolumeReclaimPolicy": "Retain",
            **location,
        }
        self.manifests.append({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec})

    def _can_be_bound(self, name: str) -> bool:
        """Return whether a new claim can get a PersistentVolume of this name. One that has had a claim stays released."""
        stored = self.docker.persistent_volumes.get(name)
        return stored is None or not (claim_ref(stored).get("uid") or is_being_deleted(stored))

    def _is_here(self, stored: Obj) -> bool:
        return self.docker.node is not None and fits_node(stored, self.docker.node)

    def _is_own(self, obj: Obj) -> bool:
        return labels_of(obj).get(PROJECT_LABEL) == self.project.labels[PROJECT_LABEL]


def _warn_of_doubt(project: Project, docker: Docker, new: Sequence[_Use]) -> None:
    """Name the new claims whose Docker volumes may exist unseen."""
    empty = [use for use in new if use.volume not in docker.volumes and not use.is_external]
    if docker.doubt and empty:
        claims = ", ".join(f"{use.claim} (for {use.volume or 'an anonymous volume'})" for use in empty)
        advice = "If a node's Docker has their data, delete them, and apply again as root on that node"
        project.warn("volumes", f"these claims start empty, because {docker.doubt}: {claims}. {advice}")


def _warn_of_others(project: Project, docker: Docker, known: Collection[str]) -> None:
    """Name the volumes of Compose's containers that no claim stands for."""
    for container in docker.containers:
        if container.project != project.model["name"]:
            if container.volumes and not project.survey.deployed.workloads:
                advice = "its volumes are used only by a project of that name"
                project.warn("name", f"Docker Compose has run this directory as {container.project}; {advice}")
        elif (draft := project.drafts.get(container.service)) and not container.is_one_off:
            why = "" if draft.image else ", as long as the image's VOLUMEs are not known"
            for target, name in container.volumes.items():
                if _ANONYMOUS.fullmatch(name) and name not in known:
                    draft.warn("volumes", f"the Docker volume {name} of {container.name}:{target} is not used{why}")

"""Puts Docker's volumes behind a project's claims.

A new claim whose Docker volume exists is bound to a static PersistentVolume for that directory. No provisioner has
created it, so nothing deletes its files. The same goes for a volume that a project in another namespace already has.
Any other claim is provisioned, and its node creates or finds the Docker volume that the claim requests.
"""

import posixpath
import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from itertools import count

from windlass import Obj
from windlass.objects import annotations_of, is_being_deleted
from windlass_compose.markers import DOCKER_VOLUME, RETAINED, SHARED_WITH
from windlass_compose.names import MAX_LENGTH, digest_of, namespace_of
from windlass_compose.translation.docker_facts import Container, Docker, DockerVolume, Namesake, runs_docker
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.placement import HOSTNAME
from windlass_compose.translation.storage.identity import (
    anonymous_claim_name,
    claim_name,
    is_own,
    recorded_name,
    retired_at,
)
from windlass_compose.translation.storage.requests import request_named, set_adoption
from windlass_compose.translation.storage.volumes import claim, source_of_options
from windlass_compose.translation.takeover.containers import check_containers
from windlass_compose.translation.takeover.unseen import reject_unseen
from windlass_kinds.objects.docker_volumes import DOCKER_PATH, MOVE_IN, NOT_IN_DOCKER, REQUEST
from windlass_kinds.objects.volumes import MADE_BY_NODE, PROVISIONED_BY, claim_ref, fits_node

PREFIX = "docker-"
SHARED_PREFIX = "shared-"
LOCATION_FIELDS = ("local", "nfs", "mountOptions", "nodeAffinity")
_ANONYMOUS = re.compile(r"[0-9a-f]{64}")


@dataclass(frozen=True, slots=True)
class _Use:
    """A claim, the key that lists it, and the volume that Compose would mount. That is '' for a new anonymous one."""

    key: str
    claim: str
    volume: str
    is_external: bool = False
    source: str = ""
    """The key of a top-level volume."""


def take_over(project: Project) -> list[Obj]:
    """Bind claims to Docker volumes, and return their PersistentVolumes. Call it once all mounts are known."""
    docker = project.facts.docker
    existing = project.facts.deployed.claims
    if docker is None:
        return []
    # Of two keys for one volume, the one that creates it counts.
    listed = sorted(_uses(project, docker), key=lambda use: not use.is_external)
    uses = list({use.claim: use for use in listed}.values())
    binder = _Binder(project, docker)
    for use in uses:
        if use.claim in existing:
            binder.keep(use, existing[use.claim])
        else:
            binder.take(use)
    unbound = [use for use in uses if use.claim not in existing and use.claim not in binder.bound]
    _warn_of_empty_claims(project, docker, unbound)
    _warn_of_others(project, docker, {use.volume for use in uses})
    definitions = (project.model.get("volumes") or {}).values()
    with_options = {definition.get("name") for definition in definitions if definition.get("driver_opts")}
    check_containers(project, docker, binder.used | with_options)
    return binder.manifests


def docker_volume_of(existing: Obj) -> str:
    """Return the Docker volume that a claim took over, or ''. A restored or moved claim has only the annotation."""
    is_bound_to_it = existing["spec"].get("volumeName", "").startswith(PREFIX)
    return annotations_of(existing).get(DOCKER_VOLUME, "") if is_bound_to_it else ""


def retention_note(volume: str) -> str:
    """Return what a user should know when the claim of a Docker volume is deleted."""
    return f"the Docker volume {volume} stays on its node; to remove it, run `docker volume rm {volume}` there"


def _uses(project: Project, docker: Docker) -> Iterator[_Use]:
    for draft in project.drafts.values():
        for use in draft.source.get("volumes") or ():
            if use["type"] != "volume":
                continue
            key = use.get("source")
            if not key:
                volume = _inherited(draft, docker, posixpath.normpath(use["target"]))
                yield _Use(f"services.{draft.name}.volumes", anonymous_claim_name(draft, use["target"]), volume)
                continue
            definition = project.definition("volumes", key)
            if not definition.get("driver_opts"):
                name = definition.get("name") or key
                is_external = bool(definition.get("external"))
                yield _Use(f"volumes.{key}", claim_name(project, key), name, is_external, key)


def _inherited(draft: Draft, docker: Docker, target: str) -> str:
    """Return the volume that Compose would pass on from the service's first container."""
    if draft.name in draft.project.facts.renewed:
        return ""
    owner = (draft.project.model["name"], draft.name)
    own = (found for found in docker.containers if (found.project, found.service) == owner and not found.is_one_off)
    retired = retired_at(draft, target)
    current = (found for found in own if not retired or _has_run_since(found, retired))
    return next((found.volumes[target] for found in current if target in found.volumes), "")


def _has_run_since(container: Container, time: str) -> bool:
    """Return whether the user has gone back to Compose after a `down`, which would have removed an older container."""
    try:
        return container.started is not None and container.started > datetime.fromisoformat(time)
    except TypeError, ValueError:
        return False


@dataclass(slots=True)
class _Binder:
    """Collects the names of the Docker volumes that a project uses, and the PersistentVolumes for them."""

    project: Project
    docker: Docker
    used: set[str] = field(default_factory=set)
    bound: set[str] = field(default_factory=set)
    manifests: list[Obj] = field(default_factory=list)

    def take(self, use: _Use) -> None:
        """Bind a new claim to its Docker volume, if there is one."""
        project = self.project
        node = self.docker.node
        volume = self.docker.volumes.get(use.volume)
        if not use.is_external and not self._may_adopt(use):
            return
        if volume is None or node is None:
            if not self._share(use) and use.is_external:
                advice = (
                    f"create the claim {use.claim} in namespace {project.namespace}, or the Docker volume on a node"
                )
                note = (
                    f" (Docker's volumes were not searched: {self.docker.read_problem})"
                    if self.docker.read_problem
                    else ""
                )
                project.reject(use.key, f'external volume "{use.volume}" not found{note}; {advice}')
            return
        if not use.is_external and self._is_of_deleted_claim(use):
            return
        location = self._location(use, volume, node)
        self._bind(use, use.volume, self._new_name(PREFIX, use, location), location)
        self.used.add(use.volume)
        if not node["status"]["nodeInfo"]["containerRuntimeVersion"].startswith("docker:"):
            risk = "after `docker container prune` or `docker system prune`, `docker volume prune` can delete it"
            project.warn(
                use.key, f"this node runs pods without Docker, so only a stopped container holds {use.volume}: {risk}"
            )

    def keep(self, use: _Use, existing: Obj) -> None:
        """Repeat the binding of an existing claim."""
        docker = self.docker
        name = existing["spec"].get("volumeName", "")
        stored = docker.persistent_volumes.get(name, {})
        used = docker_volume_of(existing) or annotations_of(stored).get(DOCKER_VOLUME, "")
        self.used.add(used)
        if name or not runs_docker(docker.node):
            self._warn_of_other_data(use, existing, stored, used)
        else:
            self.used.add(use.volume)  # the node is yet to find it
        if used and stored and self._is_here(stored) and docker.has_responded:
            self._check_present(use, stored, used)
        if use.claim not in self.project.claims:
            # The claim is external or another project's. It gets a manifest only if this project has bound it before.
            if not self._is_own(existing) or recorded_name(existing) != use.volume:
                return
            if not annotations_of(existing).keys() & {DOCKER_VOLUME, SHARED_WITH}:
                return
        location = _location_of(stored) if stored and name.startswith((PREFIX, SHARED_PREFIX)) else {}
        if SHARED_WITH in annotations_of(existing):
            self._bind_shared(use, annotations_of(existing)[SHARED_WITH], name, location, stored)
        elif DOCKER_VOLUME in annotations_of(existing):
            if not stored and used in docker.volumes and docker.node:  # an interrupted apply has created only the claim
                location = self._location(use, docker.volumes[used], docker.node)
            self._bind(use, annotations_of(existing)[DOCKER_VOLUME], name, location)
        if not location and RETAINED in annotations_of(stored):
            # The node's PersistentVolume is no member of the project, so `--delete-data` prints the claim's note.
            self.project.claims[use.claim]["metadata"]["annotations"][RETAINED] = annotations_of(stored)[RETAINED]

    def _warn_of_other_data(self, use: _Use, existing: Obj, stored: Obj, used: str) -> None:
        """Warn if Docker or another project finds other data under the volume's name than the claim has."""
        project = self.project
        is_on_docker = project.facts.deployed.node_of(use.claim) in self.docker.docker_nodes
        is_outside = not used and (NOT_IN_DOCKER in annotations_of(stored) or REQUEST not in annotations_of(existing))
        can_move_in = is_on_docker and is_outside and REQUEST in annotations_of(project.claims.get(use.claim, {}))
        command = f"kubectl annotate pvc {use.claim} -n {project.namespace} {MOVE_IN}=true"
        moving_in = f"to give Docker the claim's data, stop its services and run `{command}`"
        if use.volume in self.docker.volumes and (use.volume != used or (stored and not self._is_here(stored))):
            # `docker run -v` creates an empty volume, so its existence does not mean that it has the data.
            advice = f"it may be empty, so check its files before you delete the claim {use.claim} to use it instead"
            if can_move_in and use.source:
                advice += f"; {moving_in}"
            project.warn(use.key, f"the Docker volume {use.volume} is not used, since there is a claim; {advice}")
        elif can_move_in and use.source:
            reason = annotations_of(stored).get(NOT_IN_DOCKER, "the claim has a directory of its own")
            project.warn(use.key, f"Docker cannot see this data as {use.volume}: {reason}; {moving_in}")
        elif use.source and not use.is_external and used not in ("", use.volume):
            project.warn(use.key, f"Docker has this data as {used}, not as {use.volume}")
        for other in self._namesakes(use):
            if other.volume and not _has_same_data(other.volume, stored, existing["spec"].get("volumeName", "")):
                namespace = other.claim["metadata"]["namespace"]
                project.warn(use.key, f"the volume {use.volume} in namespace {namespace} has separate data")

    def _check_present(self, use: _Use, stored: Obj, name: str) -> None:
        """Check that Docker still has a claim's volume. After `down`, the node creates a removed one again."""
        project = self.project
        found = self.docker.volumes.get(name)
        path = annotations_of(stored).get(DOCKER_PATH) or stored["spec"].get("local", {}).get("path", "")
        was_directory = path.endswith(f"/{name}/_data")
        if found is not None:
            if was_directory and "device" in found.options:
                advice = f"to use it, delete the claim {use.claim}"
                project.reject(use.key, f"the Docker volume {name} was created again with options; {advice}")
            return
        restore = f"windlass volumes restore {use.claim} --to {use.claim} --overwrite -n {project.namespace}"
        problem = f"Docker no longer has the volume {name}"
        if use.is_external:
            project.reject(
                use.key, f'external volume "{name}" not found; create it, or restore a backup with `{restore}`'
            )
        elif was_directory and not _is_mounted(project, use.claim):
            project.warn(use.key, f"{problem}, so it starts empty; `{restore}` restores a backup")
        else:
            reset = "run `windlass compose down` first" if was_directory else f"delete the claim {use.claim}"
            project.reject(use.key, f"{problem}; restore a backup with `{restore}`, or {reset} to start empty")

    def _may_adopt(self, use: _Use) -> bool:
        """Return whether a new claim may get existing data. If not, keep its node from finding the Docker volume."""
        if "storageClassName" in self.project.claims[use.claim]["spec"]:
            if use.volume in self.docker.volumes:
                self._warn_of_separation(use, "it has a `storage_class`")
            return False
        namespace = self._other_instance(use)
        if namespace:
            self._warn_of_separation(use, f"the project of this name in namespace {namespace} uses that")
            if use.source:
                set_adoption(self.project, use.claim, use.volume, adopts=False)
        return not namespace

    def _warn_of_separation(self, use: _Use, reason: str) -> None:
        self.project.warn(use.key, f"the claim starts empty, without the Docker volume {use.volume}: {reason}")

    def _other_instance(self, use: _Use) -> str:
        """Return another namespace in which a project of this name has the Docker volume, or ''."""
        own = [stored for stored in self.docker.persistent_volumes.values() if self._is_own(stored)]
        own += [other.volume for other in self.docker.namesakes if other.volume and self._is_own(other.claim)]
        for stored in own:
            is_same = annotations_of(stored).get(DOCKER_VOLUME) == use.volume
            is_near = self.docker.node is None or self._is_here(stored)
            namespace = str(claim_ref(stored).get("namespace", ""))
            is_in_use = is_same and is_near and stored["status"].get("phase") != "Released"
            if is_in_use and namespace != self.project.namespace:
                return namespace
        return ""

    def _is_of_deleted_claim(self, use: _Use) -> bool:
        """Return whether the node created the Docker volume for an earlier claim of this name, and may delete it."""
        for stored in self.docker.persistent_volumes.values():
            annotations = annotations_of(stored)
            reference = claim_ref(stored)
            is_earlier = (reference.get("namespace"), reference.get("name")) == (self.project.namespace, use.claim)
            is_created = PROVISIONED_BY in annotations and RETAINED not in annotations
            if is_earlier and is_created and annotations.get(DOCKER_VOLUME) == use.volume and self._is_here(stored):
                return True
        return False

    def _namesakes(self, use: _Use) -> list[Namesake]:
        """Return the claims that are the same volume. Two instances of one project share only external volumes."""
        found = (other for other in self.docker.namesakes if other.name == use.volume)
        return [other for other in found if use.is_external or not self._is_own(other.claim)]

    def _share(self, use: _Use) -> bool:
        """Bind a new claim to the volume of the same name in another namespace. Return whether it was bound."""
        others = self._namesakes(use)
        for other in others:
            if other.volume is None or not other.volume["spec"].keys() & {"local", "nfs"}:
                continue
            location = _location_of(other.volume)
            if DOCKER_VOLUME not in annotations_of(other.volume):
                name = self._new_name(SHARED_PREFIX, use, location)
                self._bind_shared(use, other.claim["metadata"]["namespace"], name, location, other.volume)
            elif self._is_here(other.volume) and self.docker.has_responded:
                return False  # the user has removed it
            else:
                self._bind(use, use.volume, self._new_name(PREFIX, use, location), location)
            return True
        if others and not use.is_external:
            problem = (
                f"the volume {use.volume} in namespace {others[0].claim['metadata']['namespace']} has no directory"
            )
            self.project.warn(use.key, f"{problem} yet, or has another type of storage, so the two may not share data")
        return False

    def _new_name(self, prefix: str, use: _Use, location: Obj) -> str:
        stem = prefix + use.claim[:MAX_LENGTH].rstrip(".-")
        names = (f"{stem}-{digest_of([self.project.namespace, use.claim, location, number])}" for number in count())
        return next(filter(self._can_be_bound, names))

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
        else:
            options = [option for option in volume.options["o"].split(",") if not option.startswith("addr=")]
            if options:
                source = {**source, "mountOptions": options}
        host = {"key": HOSTNAME, "operator": "In", "values": [node["metadata"]["name"]]}
        return source | {"nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [host]}]}}}

    def _bind(self, use: _Use, volume: str, name: str, location: Obj) -> None:
        """Bind a claim to a Docker volume."""
        self._bind_to(use, name, location, {DOCKER_VOLUME: volume, RETAINED: retention_note(volume)})
        self.project.claims[use.claim]["metadata"]["annotations"][DOCKER_VOLUME] = volume
        set_adoption(self.project, use.claim, volume, adopts=True)

    def _bind_shared(self, use: _Use, namespace: str, name: str, location: Obj, model: Obj) -> None:
        """Bind a claim to another claim's directory. With `MADE_BY_NODE`, the node keeps it until both are deleted."""
        annotations = {key: text for key, text in annotations_of(model).items() if key == MADE_BY_NODE}
        self._bind_to(use, name, location, annotations)
        self.project.claims[use.claim]["metadata"]["annotations"][SHARED_WITH] = namespace

    def _bind_to(self, use: _Use, name: str, location: Obj, annotations: Obj) -> None:
        """Make a claim name its PersistentVolume, so that it never gets an empty one. With a location, add that too."""
        if use.claim not in self.project.claims:
            claim(self.project, use.claim)
            request_named(self.project, use.claim, use.source)
        self.bound.add(use.claim)
        manifest = self.project.claims[use.claim]
        if name:
            manifest["spec"]["volumeName"] = name
        if not location:
            return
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
        """Return whether a new claim can get a PersistentVolume of this name. A released one is never bound again."""
        stored = self.docker.persistent_volumes.get(name)
        return stored is None or not (claim_ref(stored).get("uid") or is_being_deleted(stored))

    def _is_here(self, stored: Obj) -> bool:
        return self.docker.node is not None and fits_node(stored, self.docker.node)

    def _is_own(self, obj: Obj) -> bool:
        return is_own(self.project, obj)


def _location_of(stored: Obj) -> Obj:
    location = {key: value for key, value in stored["spec"].items() if key in LOCATION_FIELDS}
    if DOCKER_PATH in annotations_of(stored):
        location["local"] = {"path": annotations_of(stored)[DOCKER_PATH]}
    return location


def _has_same_data(other: Obj, stored: Obj, name: str) -> bool:
    """Compare with the PersistentVolume of this name. `stored` is empty for an ordinary provisioned one."""
    if stored:
        return _location_of(other) == _location_of(stored)
    return bool(posixpath.basename(other["spec"].get("local", {}).get("path", "")) == name)


def _is_mounted(project: Project, name: str) -> bool:
    pods = (workload["spec"]["template"]["spec"] for workload in project.facts.deployed.workloads)
    sources = (volume.get("persistentVolumeClaim", {}) for pod in pods for volume in pod.get("volumes", ()))
    return any(source.get("claimName") == name for source in sources)


def _warn_of_empty_claims(project: Project, docker: Docker, new: Sequence[_Use]) -> None:
    """Name the new claims whose Docker volumes may exist unseen."""
    empty = [use for use in new if use.volume not in docker.volumes and not use.is_external]
    reject_unseen(project, docker, [use.claim for use in empty])
    if docker.read_problem and empty:
        claims = ", ".join(f"{use.claim} (for {use.volume or 'an anonymous volume'})" for use in empty)
        advice = "If a node's Docker has their data, delete them, and apply again as root on that node"
        if docker.docker_nodes and project.namespace == namespace_of(project.model):
            advice = (
                "The exception is a named volume that Docker has on the service's node, if the default storage "
                "class is local. "
                "For any other data, delete them, and apply again as root on the node that has it"
            )
        project.warn("volumes", f"these claims start empty, because {docker.read_problem}: {claims}. {advice}")


def _warn_of_others(project: Project, docker: Docker, known: Collection[str]) -> None:
    """Name the volumes of Compose's containers that no claim stands for."""
    for container in docker.containers:
        if container.project != project.model["name"]:
            if container.volumes and not project.facts.deployed.workloads:
                advice = "its volumes are used only by a project of that name"
                project.warn("name", f"Docker Compose has run this directory as {container.project}; {advice}")
            continue
        draft = project.drafts.get(container.service)
        if draft and not container.is_one_off:
            why = "" if draft.image else ", as long as the image's VOLUMEs are not known"
            for target, name in container.volumes.items():
                if _ANONYMOUS.fullmatch(name) and name not in known:
                    draft.warn("volumes", f"the Docker volume {name} of {container.name}:{target} is not used{why}")

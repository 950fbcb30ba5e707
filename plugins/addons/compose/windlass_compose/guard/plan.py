"""Decides which holds a namespace needs on a node: the images and volumes that Docker must not prune. Pure."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress

from windlass import Obj
from windlass.objects import annotations_of, is_being_deleted, is_terminal, labels_of
from windlass_compose.guard.requests import Hold, wanted_holds
from windlass_compose.markers import DOCKER_VOLUME, IMAGE_IDS, PROJECT_LABEL, pairs_in, services_of
from windlass_compose.switches import is_stopped
from windlass_kinds.objects.docker_volumes import DockerVolumeRequest
from windlass_kinds.objects.volumes import SELECTED_NODE, fits_node, is_claimed_by


def docker_name(volume: Obj) -> str:
    """Return the Docker volume behind a PersistentVolume, or ''."""
    return annotations_of(volume).get(DOCKER_VOLUME, "")


class HoldPlan:
    """The holds of one namespace, from its projects' workloads and pods. `volumes` are PersistentVolumes by name."""

    def __init__(
        self,
        namespace: str,
        workloads: Iterable[Obj],
        pods: Iterable[Obj],
        claims: Iterable[Obj],
        volumes: Mapping[str, Obj],
    ) -> None:
        self._namespace = namespace
        self._volumes_by_claim: dict[str, Obj] = {}
        self._future_volumes: dict[str, str] = {}
        self._stopped: set[str] = set()
        self._images: dict[str, str] = {}
        self._claims: defaultdict[str, set[str]] = defaultdict(set)
        self._nodes: defaultdict[str, set[str]] = defaultdict(set)
        for claim in claims:
            volume = volumes.get(claim["spec"].get("volumeName", ""))
            if volume and docker_name(volume) and is_claimed_by(volume, claim):
                self._volumes_by_claim[claim["metadata"]["name"]] = volume
            request = DockerVolumeRequest.of(claim)
            is_placed = claim["spec"].get("volumeName") or SELECTED_NODE in annotations_of(claim)
            if request and request.adopts and not is_placed:
                self._future_volumes[claim["metadata"]["name"]] = request.name
        for workload in sorted(workloads, key=_newest_last):
            if not is_being_deleted(workload):
                self._add_workload(workload)
        deployed = set(self._images)
        for pod in sorted(pods, key=_newest_last):
            self._add_pod(pod, deployed)

    def _add_workload(self, workload: Obj) -> None:
        template = workload["spec"]["template"]
        for key, container in _containers(workload, template):
            self._images[key] = _image(template, container)
            self._claims[key].update(_claims(template, container))
            if is_stopped(workload):
                self._stopped.add(key)

    def _add_pod(self, pod: Obj, deployed: set[str]) -> None:
        """Add a pod, which may have the volumes of an earlier version, or may have outlasted its workload."""
        for key, container in _containers(pod, pod):
            if services_of(pod) and pod["spec"].get("nodeName"):
                self._images.setdefault(key, _image(pod, container))
                self._nodes[key].add(pod["spec"]["nodeName"])
            if key not in deployed or not is_terminal(pod):
                self._claims[key].update(_claims(pod, container))

    def holds_on(self, node: Obj) -> dict[str, Hold]:
        """Return a node's holds by `PROJECT/SERVICE`."""
        runtime = node.get("status", {}).get("nodeInfo", {}).get("containerRuntimeVersion", "")
        if runtime.startswith("hollow:"):
            return {}
        here = {
            claim: docker_name(volume) for claim, volume in self._volumes_by_claim.items() if fits_node(volume, node)
        }
        earlier: Mapping[str, Hold] = {}
        with suppress(ValueError):  # the new request replaces a damaged one
            earlier = wanted_holds(node, self._namespace)
        holds = {}
        for key, claims in self._claims.items():
            volumes = frozenset(here[claim] for claim in claims if claim in here)
            if key in self._stopped and runtime.startswith("docker:"):
                # After `compose create`, a user may fill a volume that the first start will adopt.
                volumes |= {self._future_volumes[claim] for claim in claims if claim in self._future_volumes}
            image = self._images.get(key, "") if runtime.startswith("docker:") else ""
            # Only the earlier request records where a stopped service ran.
            runs_here = node["metadata"]["name"] in self._nodes[key] if key in self._nodes else key in earlier
            if volumes or (image and runs_here):
                holds[key] = Hold(image, volumes)
        return holds


def _newest_last(obj: Obj) -> tuple[str, str]:
    return obj["metadata"]["creationTimestamp"], obj["metadata"]["name"]


def _containers(obj: Obj, pod: Obj) -> Iterator[tuple[str, Obj]]:
    """Yield each container with the key of its hold. A pod of `compose run` has a hold of its own."""
    for container in pod["spec"]["containers"]:
        name = container["name"] if services_of(obj) else obj["metadata"]["name"]
        yield f"{labels_of(obj)[PROJECT_LABEL]}/{name}", container


def _image(pod: Obj, container: Obj) -> str:
    """Return the image ID to which a container is pinned, or else the name of its image."""
    pins = pairs_in(annotations_of(pod).get(IMAGE_IDS, ""))
    return str(pins.get(container["image"]) or container["image"])


def _claims(pod: Obj, container: Obj) -> Iterator[str]:
    mounted = {mount["name"] for mount in container.get("volumeMounts") or ()}
    for volume in pod["spec"].get("volumes") or ():
        if volume["name"] in mounted and "persistentVolumeClaim" in volume:
            yield volume["persistentVolumeClaim"]["claimName"]

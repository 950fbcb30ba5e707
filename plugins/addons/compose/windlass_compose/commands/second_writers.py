"""Finds, in a rehearsal, the containers for which the node would refuse to start a service."""

from collections.abc import Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from pathlib import PurePosixPath

from windlass import Obj
from windlass.objects import annotations_of
from windlass_compose.facts.docker import inspect_existing, run_docker
from windlass_compose.guard.mounts import data_mounts
from windlass_compose.guard.sharing import NODE_LABEL, Mount, Writer, allowed_names, sharing_of, writer_of
from windlass_compose.markers import IMAGE_PREFIX, SHARES_DATA, SHARES_DATA_WITH
from windlass_compose.status import WORKLOADS
from windlass_compose.translation.inputs import Facts, ImageFacts


def second_writers(objects: Sequence[Obj], facts: Facts) -> Iterator[str]:
    """Yield an error for each container outside the project that writes a service's data. Raises ComposeError."""
    if facts.docker is None or not facts.docker.has_responded:
        return
    stopping = {container.name for container in facts.docker.containers}
    others = [writer for writer in _running() if writer.name not in stopping]
    volumes = (obj["spec"] for obj in objects if obj["kind"] == "PersistentVolume" and "local" in obj["spec"])
    claims = {spec["claimRef"]["name"]: spec["local"]["path"] for spec in volumes}
    for workload in (obj for obj in objects if obj["kind"] in WORKLOADS):
        pod = workload["spec"]["template"]
        allowed = allowed_names(pod)
        unexpected = [writer for writer in others if not any(fnmatchcase(writer.name, name) for name in allowed)]
        for container in pod["spec"]["containers"]:
            name = container["name"]
            image = ImageFacts.from_record(annotations_of(workload).get(IMAGE_PREFIX + name, ""))
            own = Writer(
                name, name, container["image"], image.id if image else "", list(_mounts(pod, container, claims))
            )
            for sharing in filter(None, (sharing_of(own, other, only_second_writers=True) for other in unexpected)):
                advice = f"stop it, or name it in the service's annotation {SHARES_DATA_WITH}"
                yield f"service {name} would not start: {sharing}; {advice}"


def _running() -> Iterator[Writer]:
    """Yield Docker's running containers, except the node's own and those that are labelled as sharing data."""
    ids = run_docker("ps", '--format={{if not (.Label "' + NODE_LABEL + '")}}{{.ID}}{{end}}').split()
    for found in inspect_existing("container", ids):
        labels = found["Config"].get("Labels") or {}
        if labels.get(SHARES_DATA) != "true":
            yield writer_of(found)


def _mounts(pod: Obj, container: Obj, claims: Mapping[str, str]) -> Iterator[Mount]:
    volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes", ())}
    for mount in data_mounts(pod, container):
        volume = volumes[mount["name"]]
        claim = volume.get("persistentVolumeClaim", {}).get("claimName", "")
        path = claims.get(claim) or volume.get("hostPath", {}).get("path")
        if path:
            yield Mount(PurePosixPath(path, mount.get("subPath", "")), PurePosixPath(mount["mountPath"]))

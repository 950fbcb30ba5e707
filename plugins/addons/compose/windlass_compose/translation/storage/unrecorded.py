"""Recovers the storage of a project that has no record of it, from its workloads and claims.

In such a project, a path that had files is a copy, and any other is a directory in the project's claim.
"""

from collections.abc import Iterable, Iterator

from windlass import Obj
from windlass.objects import labels_of
from windlass_compose.markers import SERVICE_LABEL
from windlass_compose.translation.drafts import Project
from windlass_compose.translation.inputs import Contents, Kind, Storage
from windlass_compose.translation.storage.sources import PROJECT_CLAIM, Source

LEGACY_COPY = Storage(Kind.COPY, is_legacy=True)


def record_unrecorded_claim(project: Project) -> None:
    """Record the directories that workloads use in a claim without a record, and that it may have others."""
    deployed = project.facts.deployed
    claim = deployed.claims.get(PROJECT_CLAIM)
    if deployed.storage or claim is None or not project.labels.items() <= labels_of(claim).items():
        return
    project.storage[PROJECT_CLAIM] = Storage(Kind.CLAIM, is_legacy=True)
    for mount, volume in mounts_of(deployed.workloads):
        if volume.get("persistentVolumeClaim", {}).get("claimName") == PROJECT_CLAIM:
            project.storage[f"./{mount.get('subPath', '')}".removesuffix("/")] = Storage(Kind.CLAIM)


def mounted_storage(source: Source) -> Storage | None:
    """Return the copy or host path that a source's service has at its target."""
    draft = source.draft
    workloads = draft.project.facts.deployed.workloads
    own = [workload for workload in workloads if labels_of(workload).get(SERVICE_LABEL) == draft.object_name]
    for mount, volume in mounts_of(own):
        if mount["mountPath"] != source.target:
            continue
        items = volume.get("secret", {}).get("items", ())
        if not source.is_host_path and any(item["key"] == "file-0" for item in items):  # later copies use `copy-0`
            return LEGACY_COPY
        path = volume.get("hostPath", {}).get("path", "")
        is_from_elsewhere = source.requested and source.is_in_project and path.endswith(source.relative[1:])
        if path and (path == str(source.path) or is_from_elsewhere):
            return Storage(Kind.NODE, path=path)
    return None


def possible_storage(source: Source, *, is_written: bool) -> Storage | None:
    """Return where a path would be if a removed service, or a deleted project, has left it in an unrecorded claim."""
    project = source.draft.project
    deployed = project.facts.deployed
    if not (PROJECT_CLAIM in project.storage and PROJECT_CLAIM in deployed.claims and source.is_in_project):
        return None
    contents = source.contents
    if contents in (Contents.MISSING, Contents.EMPTY) and source.section == "volumes":
        return Storage(Kind.CLAIM)
    if contents is Contents.FILES and is_written:
        source.reject(
            f"has files here, but an earlier release may have stored its data in the claim {PROJECT_CLAIM}; "
            "choose with `x-windlass: {storage: claim}` on the mount, or with `node`, `copy` or `writable-copy`"
        )
    return None if deployed.storage else LEGACY_COPY


def mounts_of(workloads: Iterable[Obj], container_name: str = "") -> Iterator[tuple[Obj, Obj]]:
    """Yield each mount with its volume, in all containers or in those of one name."""
    for workload in workloads:
        pod = workload["spec"]["template"]["spec"]
        volumes = {volume["name"]: volume for volume in pod.get("volumes", ())}
        for container in pod["containers"]:
            if container_name in ("", container["name"]):
                yield from ((mount, volumes[mount["name"]]) for mount in container.get("volumeMounts", ()))

"""What a service takes from its image: volumes, the health check, and the version behind the tag."""

import posixpath
from collections.abc import Iterator, Sequence

from windlass import Obj
from windlass_compose.markers import IMAGE_IDS, IMAGE_PREFIX, services_of, template_revision
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.storage.identity import anonymous_claim_name


def apply_images(project: Project) -> None:
    """Add to each service's `source` what its image declares. Call it before any service is assembled."""
    volumes = {name: list(_anonymous_volumes(draft)) for name, draft in project.drafts.items()}
    for name, draft in project.drafts.items():
        image = draft.image
        if image:
            draft.source = {**draft.source, "volumes": [*(draft.source.get("volumes") or ()), *volumes[name]]}
            draft.source["healthcheck"] = _merged(image.healthcheck, draft.section("healthcheck"))
            if image.is_pinned and "@" not in image.image:
                draft.annotations[IMAGE_IDS] = f"{image.image}={image.id}"


def _merged(declared: Obj, check: Obj) -> Obj:
    """Merge health checks as Docker does: a field of the file that is empty or zero takes the image's value."""
    return declared | {key: value for key, value in check.items() if value and value != "0s"}


def _anonymous_volumes(draft: Draft) -> Iterator[Obj]:
    """Yield an entry of `volumes` for each VOLUME. Only a mount at the very same path replaces one."""
    mounted = set(map(posixpath.normpath, _targets(draft, set())))
    mounted |= {posixpath.normpath(entry.partition(":")[0]) for entry in draft.source.get("tmpfs") or ()}
    declared = draft.image.volumes if draft.image else ()
    for path in declared:
        if path in mounted:
            continue
        if draft.replicas <= 1 and not draft.is_global:
            yield {"type": "volume", "target": path}
            continue
        # A Deployment's pods would share one claim, which corrupts what expects a volume of its own.
        text = f"each replica has its own VOLUME {path}, which is lost when the service is recreated"
        text += "; to keep it, list a volume"
        claim = anonymous_claim_name(draft, path)
        if claim in draft.project.facts.deployed.claims:
            text += f". The data of the single replica stays in the claim {claim}"
        draft.warn("image", text)


def _targets(draft: Draft, visited: set[str]) -> Iterator[str]:
    """Yield the paths that the file mounts in a service. `volumes_from` includes the VOLUMEs of the others' images."""
    visited.add(draft.name)
    yield from (use["target"] for use in draft.source.get("volumes") or ())
    for entry in draft.source.get("volumes_from") or ():
        draft.charge(entry)
        other = draft.project.drafts.get(entry.partition(":")[0])
        if other and other.name not in visited:
            if other.image:
                yield from other.image.volumes
            yield from _targets(other, visited)


def record_images(project: Project, workloads: Sequence[Obj]) -> None:
    """Record the facts on the workloads, and protect data that only a running container has."""
    new = {service: workload for workload in workloads for service in services_of(workload)}
    revisions = {template_revision(workload) for workload in project.facts.deployed.workloads}
    for draft in project.drafts.values():
        image = project.facts.images.get(draft.name)
        workload = new.get(draft.object_name)
        if image is None or workload is None:
            continue
        if draft.image:
            workload["metadata"].setdefault("annotations", {})[IMAGE_PREFIX + draft.object_name] = image.to_record()
            continue
        problem = f"only its running container has the data of the image's VOLUME {', '.join(image.unsaved)}"
        advice = (
            f"copy out what you need with `windlass compose cp`, and apply with `-O renew-anon-volumes={draft.name}` "
            "to get an empty volume that lasts"
        )
        if draft.is_one_off or (template_revision(workload) in revisions and not image.is_pinned):
            draft.warn("image", f"{problem}, so a restart loses it; {advice}")
        else:
            draft.reject("image", f"{problem}, which this apply would lose; {advice}")

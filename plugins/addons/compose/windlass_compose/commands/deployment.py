"""Applies some of a project's services, and leaves the others as they are."""

import json
import sys
from collections.abc import Collection, Iterable, Sequence
from contextlib import redirect_stdout
from dataclasses import replace
from importlib.util import find_spec

from windlass import Obj
from windlass.client import Client
from windlass.client.manifests import ApplySet, ObjectResult, ReleaseOptions, apply_manifests, raise_for_failures
from windlass.commands import show_results
from windlass.objects import annotations_of, labels_of
from windlass.plugin.formats import Conversion
from windlass_compose.commands.selection import changed, claims_of
from windlass_compose.commands.target import Target, report
from windlass_compose.conversion import Converter, Rehearsal
from windlass_compose.image_names import builders, has_only_an_image, name_of
from windlass_compose.loading import Project
from windlass_compose.markers import DOCKER_VOLUME, REVISION, SERVICE_LABEL, services_of
from windlass_compose.names import object_name
from windlass_compose.status import WORKLOADS
from windlass_compose.switches import waiting_only_for


async def convert(
    client: Client, target: Target, project: Project, names: Collection[str], *, build: bool | None
) -> Conversion:
    """Convert a project in order to apply some services. `build=None` builds only the images that are missing."""
    converter, reused = await _choose_images(client, target, project, names, build=build)
    return await converter.convert(reused)


async def prepare(
    client: Client, target: Target, project: Project, names: Collection[str], *, build: bool | None
) -> Rehearsal:
    """Check a project, and build and pull the images that `convert` would."""
    converter, reused = await _choose_images(client, target, project, names, build=build)
    return await converter.prepare(reused)


async def _choose_images(
    client: Client, target: Target, project: Project, names: Collection[str], *, build: bool | None
) -> tuple[Converter, dict[str, str]]:
    """Return a converter, and the earlier builds that it is to use."""
    request = target.writing(client)
    building = set(builders(project.model).values())
    if not building or find_spec("windlass_images") is None:
        services = project.model["services"]
        pulled = [name for name in building if build is False or has_only_an_image(services[name])]
        return Converter(_without_builds(project, pulled), request, names), {}
    from windlass_compose.commands.image_choice import choose_images  # noqa: PLC0415 - few projects build

    choice = await choose_images(project, request, target.scope.namespace, names, build=build)
    return Converter(_without_builds(project, choice.pulled), request, names, choice.adopted), choice.reused


def _without_builds(project: Project, names: Iterable[str]) -> Project:
    return changed(project, {name: {"build": None, "image": name_of(project.model, name)} for name in names})


def select_objects(objects: Sequence[Obj], names: Collection[str], kept: Sequence[Obj] = ()) -> list[Obj]:
    """Return what some services need: their own objects, their claims, and what the project shares. Pure.

    Their workloads do not wait for other services, except for the deployed workloads in `kept` that are unchanged.
    """
    keys = set(map(object_name, names))
    workloads = [obj for obj in objects if obj["kind"] in WORKLOADS and keys.intersection(services_of(obj))]
    keys = {key for workload in workloads for key in services_of(workload)}
    revisions = {annotations_of(workload).get(REVISION) for workload in kept}

    def is_awaited(entry: Obj) -> bool:
        return object_name(entry["service"]) in keys or entry["revision"] in revisions

    for workload in workloads:
        fewer = waiting_only_for(workload, is_awaited)
        if fewer:
            workload["metadata"]["annotations"] = {**annotations_of(workload), **fewer}
    claims = {claim for workload in workloads for claim in claims_of(workload["spec"]["template"])}

    def is_needed(obj: Obj) -> bool:
        if obj["kind"] == "PersistentVolumeClaim":
            return obj["metadata"]["name"] in claims
        if obj["kind"] == "PersistentVolume":
            return obj["spec"]["claimRef"]["name"] in claims
        return SERVICE_LABEL not in labels_of(obj) or labels_of(obj)[SERVICE_LABEL] in keys

    return list(filter(is_needed, objects))


async def apply(
    client: Client,
    target: Target,
    conversion: Conversion,
    objects: Sequence[Obj],
    prune: str = "",
    *,
    release: ReleaseOptions | None = None,
) -> list[ObjectResult]:
    """Apply objects as members of the project, and delete its others that the selector `prune` matches.

    Without `release`, the project's history does not show the change.
    """
    for warning in conversion.warnings:
        report(f"warning: {warning}")
    results = await apply_manifests(
        client,
        json.dumps(objects),
        default_namespace=conversion.namespace,
        force=True,
        apply_set=_apply_set(target, conversion, prune),
        release=release or ReleaseOptions(skips_history=True),
    )
    show_problems(results)
    created = {result.name for result in results if result.kind == "PersistentVolume" and result.action == "created"}
    for obj in objects:
        is_new_volume = obj["kind"] == "PersistentVolume" and obj["metadata"]["name"] in created
        if is_new_volume and DOCKER_VOLUME in annotations_of(obj):
            report(f"Docker volume {annotations_of(obj)[DOCKER_VOLUME]} taken over")
    return results


async def preview(client: Client, target: Target, conversion: Conversion, objects: Sequence[Obj]) -> list[ObjectResult]:
    """Return what `apply` would do, without pruning."""
    return await apply_manifests(
        client,
        json.dumps(objects),
        default_namespace=conversion.namespace,
        force=True,
        dry_run=True,
        apply_set=_apply_set(target, conversion, ""),
    )


def _apply_set(target: Target, conversion: Conversion, prune: str) -> ApplySet:
    return ApplySet(
        conversion.apply_set, prune=bool(prune), selector=prune, take_over=target.takes_over, origin=conversion.origin
    )


def show_problems(results: Sequence[ObjectResult], *, dry_run: bool = False) -> None:
    """Print the objects with warnings. Raises ManifestError if one has failed."""
    # The locations are in the generated manifests, which the user does not have.
    results = [replace(result, location="") for result in results]
    with redirect_stdout(sys.stderr):
        show_results([result for result in results if result.warnings and not result.error], dry_run=dry_run)
    raise_for_failures(results)

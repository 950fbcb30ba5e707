"""`compose down` and `rm`."""

import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import replace

import click

from windlass import NotFoundError, Obj
from windlass.apis.resources import PODS
from windlass.client import Client
from windlass.client.manifests import ApplySet, ObjectResult, delete_manifests, raise_for_failures
from windlass.client.rollout import wait_until_deleted
from windlass_compose.commands.deployment import claims_of
from windlass_compose.commands.docker_volumes import release
from windlass_compose.commands.lifecycle import delete_pods, enabled, stop
from windlass_compose.commands.options import flag, ignored, services_argument, timeout_option
from windlass_compose.commands.target import RUN_LABEL, Target, report
from windlass_compose.markers import PROJECT_LABEL, SERVICE_LABEL, services_of
from windlass_compose.origin import origin_of
from windlass_compose.status import WORKLOADS, Service
from windlass_compose.translation.drafts import Project
from windlass_compose.translation.names import namespace_of
from windlass_compose.translation.storage.volumes import claim_name

_ANONYMOUS = re.compile(r".*--[0-9a-f]{10}(-.*)?")
_OF_NO_VOLUME = re.compile(r"(project|host)--(?![0-9a-f]{6}).*")
"""The claims for bind mounts."""


@click.command("down")
@flag("-v --volumes", "Also delete the project's named and anonymous volumes.")
@flag("--remove-orphans", "Also remove the services that the files no longer have.")
@timeout_option
@ignored("--rmi", has_value=True)
@services_argument
@click.pass_obj
def down_command(
    target: Target, names: Sequence[str], timeout: int | None, *, volumes: bool, remove_orphans: bool
) -> None:
    """Stop and remove services. Their volumes are kept without -v."""
    services = enabled(target, names)
    if remove_orphans and target.has_files:
        known = {*target.project.model["services"], *target.project.disabled_services}
        services += [service for service in target.services() if service.name not in known]
    if not services and not names and not volumes:
        report(f'warning: project "{target.name}" has no services to remove')
    _remove(target, services, timeout, is_whole=not names, volumes=volumes)


@click.command("rm")
@flag("-s --stop stops", "Stop running services first.")
@ignored("-f --force -v --volumes")
@services_argument
@click.pass_obj
def rm_command(target: Target, names: Sequence[str], *, stops: bool) -> None:
    """Remove stopped services. Their volumes are kept."""
    services = [service for service in enabled(target, names) if stops or service.state == "exited"]
    _remove(target, services, None, is_whole=False, volumes=False)


def _remove(target: Target, services: Sequence[Service], timeout: int | None, *, is_whole: bool, volumes: bool) -> None:
    keys = {key for service in services for key in services_of(service.workload)}
    others = [service for service in target.services() if service.key not in keys]
    if not (is_whole or keys):
        return
    selector = target.selector
    if others:
        selector += f",{SERVICE_LABEL} notin ({','.join(service.key for service in others)})"
    origin = origin_of(target.project, target.request) if target.has_files else {"label": target.selector}
    members = ApplySet(f"compose-{namespace_of({'name': target.name})}", prune=True, selector=selector, origin=origin)

    async def delete(client: Client, apply_set: ApplySet, *, dry_run: bool = False) -> list[ObjectResult]:
        namespace = target.scope.namespace
        results = await delete_manifests(client, {}, default_namespace=namespace, dry_run=dry_run, apply_set=apply_set)
        raise_for_failures(results)
        return [result for result in results if result.action == "deleted"]

    # The server decides what belongs to these files, and fails for another project of this name, before anything stops.
    owned = target.scope.run(lambda client: delete(client, replace(members, delete_data=True), dry_run=True))
    services = [one for one in services if any(result.uid == one.workload["metadata"]["uid"] for result in owned)]
    stop(target, services, timeout)
    if is_whole:
        delete_pods(target, target.scope.items(PODS, f"{target.selector},{RUN_LABEL}"), timeout)
    # What the services share is removed with the last of them.
    removed = replace(members, selector=f"{selector},{SERVICE_LABEL}") if others else members
    target.scope.run(lambda client: delete(client, removed))
    for service in services:
        report(f"Service {service.name} removed")
    if volumes:
        claims = [result for result in owned if result.kind == "PersistentVolumeClaim"]
        doomed = _deletable(target, {claim.name for claim in claims}, keys, services, is_whole=is_whole)
        target.scope.run(lambda client: _delete_claims(client, [claim for claim in claims if claim.name in doomed]))


def _deletable(
    target: Target, claims: set[str], keys: Collection[str], removed: Sequence[Service], *, is_whole: bool
) -> set[str]:
    """Return the claims of the volumes that the files declare and of anonymous ones, unless something still uses them."""
    claims = {name for name in claims if not _OF_NO_VOLUME.fullmatch(name)}
    if target.has_files:
        model = target.project.model
        declared = {
            claim_name(Project(model, "", None), key)
            for key, volume in model.get("volumes", {}).items()
            if not volume.get("external")
        }
        claims = {name for name in claims if name in declared or _ANONYMOUS.fullmatch(name)}
    if not is_whole:
        claims &= {name for service in removed for name in claims_of(service.workload["spec"]["template"])}
    templates = [obj["spec"]["template"] for resource in WORKLOADS.values() for obj in target.scope.items(resource)]
    pods = [pod for pod in target.scope.items(PODS) if not _is_leaving(pod, target, keys)]
    for name in claims & {name for user in (*templates, *pods) for name in claims_of(user)}:
        report(f"warning: volume {name} is still in use, so it is kept")
        claims.remove(name)
    return claims


def _is_leaving(pod: Obj, target: Target, keys: Collection[str]) -> bool:
    labels = pod["metadata"].get("labels") or {}
    is_ours = target.selector == f"{PROJECT_LABEL}={labels.get(PROJECT_LABEL)}" and labels.get(SERVICE_LABEL) in keys
    return is_ours or "deletionTimestamp" in pod["metadata"]


async def _delete_claims(client: Client, claims: Sequence[ObjectResult]) -> None:
    left = {}
    for claim in claims:
        with suppress(NotFoundError):
            stored = await client.get(claim.resource, claim.name, claim.namespace)
            await client.delete(claim.resource, claim.name, claim.namespace, uid=claim.uid)
            left[claim.name] = await release(client, stored)
    await wait_until_deleted(client, claims)
    for claim in claims:
        note = left.get(claim.name)
        report(f"Volume {claim.name} released: {note}" if note else f"Volume {claim.name} removed")

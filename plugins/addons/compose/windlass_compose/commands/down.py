"""`compose down` and `rm`."""

import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from importlib.util import find_spec

import click

from windlass import NotFoundError, WindlassError
from windlass.apis.resources import PODS
from windlass.client import Client
from windlass.client.manifests import ApplySet, ObjectResult, delete_manifests, raise_for_failures
from windlass.client.rollout import wait_until_deleted
from windlass_compose.commands.deployment import claims_of
from windlass_compose.commands.docker_volumes import release
from windlass_compose.commands.lifecycle import delete_pods, enabled, stop
from windlass_compose.commands.options import flag, ignored, services_argument, take_over_option, timeout_option
from windlass_compose.commands.target import RUN_LABEL, Target, report
from windlass_compose.markers import SERVICE_LABEL, services_of
from windlass_compose.origin import origin_of
from windlass_compose.status import WORKLOADS, Service
from windlass_compose.translation.drafts import Project
from windlass_compose.translation.names import is_anonymous_claim, namespace_of
from windlass_compose.translation.storage.volumes import claim_name

_OF_BIND_MOUNTS = re.compile(r"(project|host)--(?![0-9a-f]{6}).*")


@click.command("down")
@flag("-v --volumes", "Also delete the project's named and anonymous volumes.")
@flag("--remove-orphans", "Also remove the services that the files no longer have.")
@timeout_option
@take_over_option
@click.option(
    "--rmi", type=click.Choice(["local", "all"]), help="Also delete built images; local keeps those with `image`."
)
@services_argument
@click.pass_obj
def down_command(
    target: Target, names: Sequence[str], timeout: int | None, rmi: str | None, *, volumes: bool, remove_orphans: bool
) -> None:
    """Stop and remove services. Their volumes are kept without -v."""
    services = enabled(target, names)
    if remove_orphans and target.has_files:
        services += [service for service in target.services() if target.is_orphan(service)]
    claims = _remove(target, services, timeout, is_whole=not names)
    if rmi and target.has_files:
        _delete_builds(target, names, has_named=rmi == "all")
    mounted = {claim for service in services for claim in claims_of(service.workload["spec"]["template"])}
    claims = [claim for claim in claims if _is_volume(target, claim.name) and (not names or claim.name in mounted)]
    if volumes and claims:
        used = _claims_in_use(target)
        for name in used.intersection(claim.name for claim in claims):
            report(f"warning: volume {name} is still in use, so it is kept")
        target.scope.run(lambda client: _delete_claims(client, [claim for claim in claims if claim.name not in used]))


@click.command("rm")
@flag("-s --stop stops", "Stop running services first.")
@ignored("-f --force -v --volumes")
@services_argument
@click.pass_obj
def rm_command(target: Target, names: Sequence[str], *, stops: bool) -> None:
    """Remove stopped services. Their volumes are kept."""
    services = [service for service in enabled(target, names) if stops or service.state == "exited"]
    _remove(target, services, None, is_whole=False)


def _remove(target: Target, services: Sequence[Service], timeout: int | None, *, is_whole: bool) -> list[ObjectResult]:
    """Remove services, and return the project's claims, which are kept."""
    keys = {key for service in services for key in services_of(service.workload)}
    if not (is_whole or keys):
        return []
    others = ",".join(service.key for service in target.services() if service.key not in keys)
    selector = target.selector + (f",{SERVICE_LABEL} notin ({others})" if others else "")
    origin = origin_of(target.project, target.request) if target.has_files else {"label": target.selector}
    name = f"compose-{namespace_of({'name': target.name})}"
    members = ApplySet(name, prune=True, selector=selector, take_over=target.takes_over, origin=origin)

    async def delete(client: Client, apply_set: ApplySet, *, dry_run: bool = False) -> list[ObjectResult]:
        namespace = target.scope.namespace
        results = await delete_manifests(client, {}, default_namespace=namespace, dry_run=dry_run, apply_set=apply_set)
        raise_for_failures(results)
        return [result for result in results if result.action == "deleted"]

    # The server decides what belongs to these files, before anything is stopped.
    owned = target.scope.run(lambda client: delete(client, replace(members, delete_data=True), dry_run=True))
    for service in services:
        if all(result.uid != service.workload["metadata"]["uid"] for result in owned):
            raise WindlassError(
                f"nothing was changed, because other files have applied service {service.name}; "
                "remove it with `windlass delete`, or first run `windlass compose up -d --take-over`"
            )
    stop(target, services, timeout)
    if is_whole:
        delete_pods(target, target.scope.items(PODS, f"{target.selector},{RUN_LABEL}"), timeout)
    # What the services share is removed with the last of them.
    removed = replace(members, selector=f"{selector},{SERVICE_LABEL}") if others else members
    target.scope.run(lambda client: delete(client, removed))
    for service in services:
        report(f"Service {service.name} removed")
    return [result for result in owned if result.kind == "PersistentVolumeClaim"]


def _delete_builds(target: Target, names: Sequence[str], *, has_named: bool) -> None:
    """Delete built images, so that the next `up` builds again. The nodes remove pulled ones when they need the space."""
    services = {name: target.project.model["services"][name] for name in names or target.project.model["services"]}
    built = [name for name, service in services.items() if "build" in service and (has_named or "image" not in service)]
    if built and find_spec("windlass_images"):
        from windlass_compose.builds import forget_builds  # noqa: PLC0415 - few projects build

        target.scope.run(
            lambda client: forget_builds(client, target.scope.namespace, target.project.model, built, report)
        )


def _is_volume(target: Target, claim: str) -> bool:
    """Return whether a claim is that of an anonymous volume, or of one that the files declare as their own."""
    if not target.has_files:
        return not _OF_BIND_MOUNTS.fullmatch(claim)
    project = Project(target.project.model, "", None)
    own = [key for key, volume in project.model.get("volumes", {}).items() if not volume.get("external")]
    return is_anonymous_claim(claim) or any(claim == claim_name(project, key) for key in own)


def _claims_in_use(target: Target) -> set[str]:
    """Return the claims of the namespace's workloads and pods. Those of the project's own pods are leaving with them."""
    workloads = [obj for resource in WORKLOADS.values() for obj in target.scope.items(resource)]
    strangers = target.scope.items(PODS, target.selector.replace("=", "!="))
    users = (*(workload["spec"]["template"] for workload in workloads), *strangers)
    return {claim for user in users for claim in claims_of(user)}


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

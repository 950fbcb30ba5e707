"""`compose down` and `rm`."""

from collections.abc import Sequence
from dataclasses import replace
from importlib.util import find_spec

import click

from windlass import WindlassError
from windlass.apis.resources import PODS
from windlass.client import Client
from windlass.client.manifests import ApplySet, ObjectResult, delete_manifests, raise_for_failures
from windlass.commands import finishing
from windlass.objects import annotations_of
from windlass_compose.commands.docker_holds import until_released
from windlass_compose.commands.docker_names import until_names_are_free
from windlass_compose.commands.lifecycle import delete_pods, enabled, stop
from windlass_compose.commands.options import flag, ignored, services_argument, take_over_option, timeout_option
from windlass_compose.commands.selection import claims_of
from windlass_compose.commands.target import RUN_LABEL, Target, report
from windlass_compose.commands.volume_removal import (
    anonymous_claims,
    delete_volumes,
    record_mounts,
    retire_anonymous,
    warn_of_invisible,
)
from windlass_compose.markers import GATE_FAILED, SERVICE_LABEL, services_of
from windlass_compose.names import apply_set_of
from windlass_compose.origin import origin_of
from windlass_compose.status import Service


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
@finishing()
def down_command(
    target: Target, names: Sequence[str], timeout: int | None, rmi: str | None, *, volumes: bool, remove_orphans: bool
) -> None:
    """Stop and remove services. Their volumes are kept without -v."""
    click.get_current_context().with_resource(target.locked(names))
    services = enabled(target, names)
    if remove_orphans and target.has_files:
        services += [service for service in target.services() if target.is_orphan(service)]
    claims = _remove(target, services, timeout, is_entire_project=not names)
    if rmi and target.has_files:
        _delete_builds(target, names, has_named=rmi == "all")
    mounted = {claim for service in services for claim in claims_of(service.workload["spec"]["template"])}
    claims = [claim for claim in claims if not names or claim.name in mounted]
    if volumes:
        delete_volumes(target, claims, is_entire_project=not names)
    else:
        warn_of_invisible(target, claims)
    retire_anonymous(target, services)


@click.command("rm")
@flag("-s --stop stops", "Stop running services first.")
@flag("-v --volumes", "Also delete their anonymous volumes.")
@ignored("-f --force")
@services_argument
@click.pass_obj
@finishing()
def rm_command(target: Target, names: Sequence[str], *, stops: bool, volumes: bool) -> None:
    """Remove stopped services. Their named volumes are kept."""
    click.get_current_context().with_resource(target.locked(names))
    services = [service for service in enabled(target, names) if stops or _is_idle(service)]
    claims = _remove(target, services, None, is_entire_project=False)
    if volumes:
        anonymous = anonymous_claims(services)
        delete_volumes(target, [claim for claim in claims if claim.name in anonymous], is_entire_project=False)
    retire_anonymous(target, services)


def _is_idle(service: Service) -> bool:
    has_failed_dependency = service.state == "created" and GATE_FAILED in annotations_of(service.workload)
    return service.is_stopped or service.state == "exited" or has_failed_dependency


def _remove(
    target: Target, services: Sequence[Service], timeout: int | None, *, is_entire_project: bool
) -> list[ObjectResult]:
    """Remove services, and return the project's claims, which are kept."""
    keys = {key for service in services for key in services_of(service.workload)}
    if not (is_entire_project or keys):
        return []
    others = ",".join(service.key for service in target.services() if service.key not in keys)
    selector = target.selector + (f",{SERVICE_LABEL} notin ({others})" if others else "")
    origin = origin_of(target.project, target.request) if target.has_files else {"label": target.selector}
    name = apply_set_of({"name": target.name})
    members = ApplySet(name, prune=True, selector=selector, take_over=target.takes_over, origin=origin)

    async def delete(client: Client, apply_set: ApplySet, *, dry_run: bool = False) -> list[ObjectResult]:
        namespace = target.scope.namespace
        results = await delete_manifests(client, {}, default_namespace=namespace, dry_run=dry_run, apply_set=apply_set)
        raise_for_failures(results)
        return [result for result in results if result.action == "deleted"]

    # The server decides what belongs to these files, before anything is stopped.
    owned = target.scope.run_light(lambda client: delete(client, replace(members, delete_data=True), dry_run=True))
    for service in services:
        if all(result.uid != service.workload["metadata"]["uid"] for result in owned):
            raise WindlassError(
                f"nothing was changed, because other files have applied service {service.name}; "
                "remove it with `windlass delete`, or first run `windlass compose up -d --take-over`"
            )
    stop(target, services, timeout)
    if is_entire_project:
        delete_pods(target, target.scope.items(PODS, f"{target.selector},{RUN_LABEL}"), timeout)
    # What the services share is removed with the last of them.
    removed = replace(members, selector=f"{selector},{SERVICE_LABEL}") if others else members
    target.scope.run_light(lambda client: delete(client, removed))
    record_mounts(target, services)
    until_released(target, lambda held: held in keys or (is_entire_project and held not in others.split(",")))
    until_names_are_free(target, keys)
    for service in services:
        report(f"Service {service.name} removed")
    return [result for result in owned if result.kind == "PersistentVolumeClaim"]


def _delete_builds(target: Target, names: Sequence[str], *, has_named: bool) -> None:
    """Delete built images, so that the next `up` builds again. The nodes remove pulled ones when they need space."""
    services = {name: target.project.model["services"][name] for name in names or target.project.model["services"]}
    built = [name for name, service in services.items() if "build" in service and (has_named or "image" not in service)]
    if built and find_spec("windlass_images"):
        from windlass_compose.builds import forget_builds  # noqa: PLC0415 - few projects build

        target.scope.run_light(
            lambda client: forget_builds(client, target.scope.namespace, target.project.model, built, report)
        )

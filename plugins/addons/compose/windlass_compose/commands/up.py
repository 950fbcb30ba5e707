"""`compose up`."""

import asyncio
import signal
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

import click

from windlass.apis.resources import JOBS, PODS
from windlass.client import Client
from windlass_compose.commands import deployment, waiting
from windlass_compose.commands.lifecycle import patch, stop
from windlass_compose.commands.logs import Logs
from windlass_compose.commands.options import (
    flag,
    ignored,
    pull_option,
    rejected,
    services_argument,
    take_over_option,
    timeout_option,
    value,
    wait_option,
    wait_timeout_option,
)
from windlass_compose.commands.target import Target, report
from windlass_compose.loading import ComposeError, Project
from windlass_compose.markers import SERVICE_LABEL, services_of
from windlass_compose.status import Container, Service
from windlass_compose.switches import restarting, starting
from windlass_compose.translation.names import object_name


@dataclass(frozen=True, slots=True)
class Up:
    """Brings up the services in `names`. Those in `recreated` get new containers, even if nothing has changed."""

    target: Target
    project: Project
    names: Sequence[str]
    build: bool | None = None
    recreated: Sequence[str] = ()
    keeps_existing: bool = False

    def apply(self) -> None:
        """Apply the services, and start those that were stopped."""
        target = self.target
        before = target.services()
        existing = [service for service in before if service.key in map(object_name, self.names)]
        kept = [service for service in existing if self.keeps_existing]
        applied = [name for name in self.names if all(service.key != object_name(name) for service in kept)]
        if applied:
            target.scope.run(lambda client: self._apply(client, applied, before))
        after = {service.key: service for service in target.services()}
        for service in existing:
            workload = after.get(service.key, service).workload
            # An apply leaves the fields alone that stop a Job or a DaemonSet.
            if after.get(service.key, service).is_stopped and (service in kept or workload["kind"] != "Deployment"):
                patch(target, workload, starting(workload, [other.workload for other in after.values()]))
            elif (
                self._is_recreated(service)
                and workload["kind"] != "Job"
                and workload["spec"] == service.workload["spec"]
            ):
                patch(target, workload, restarting(datetime.now(UTC)))
            elif (
                service.is_finished and workload["spec"] == service.workload["spec"] and not self._is_recreated(service)
            ):
                report(f"Service {service.name} has already finished; --force-recreate runs it again")

    def _is_recreated(self, service: Service) -> bool:
        return service.key in map(object_name, self.recreated)

    async def _apply(self, client: Client, names: Sequence[str], before: Sequence[Service]) -> None:
        conversion = await deployment.convert(client, self.target, self.project, names, build=self.build)
        objects = deployment.select_objects(conversion.objects, names)
        for service in filter(self._is_recreated, before):
            if service.workload["kind"] == "Job":
                name = service.workload["metadata"]["name"]
                await client.delete(JOBS, name, conversion.namespace, propagation_policy="Background")
        orphans = {service.key: service.name for service in before if self.target.is_orphan(service)}
        pruned = {*map(object_name, names), *(key for obj in objects for key in services_of(obj))}
        if self.target.removes_orphans:
            pruned.update(orphans)
        elif orphans and not _is_set(self.project, "COMPOSE_IGNORE_ORPHANS"):
            report(f"warning: found orphan services ({', '.join(orphans.values())}); --remove-orphans removes them")
        await deployment.apply(
            client, self.target, conversion, objects, f"{SERVICE_LABEL} in ({','.join(sorted(pruned))})"
        )
        for name in (orphans[key] for key in pruned & orphans.keys()):
            report(f"Service {name} removed")


def _is_set(project: Project, variable: str) -> bool:
    return project.variables.get(variable, "").lower() in ("1", "t", "true")


@click.command("up")
@flag("-d --detach", "Return when the containers have started.")
@wait_option
@wait_timeout_option
@click.option("--build/--no-build", default=None, help="Build images.  [default: those that were never built]")
@pull_option
@flag("--prepare", "Only check the project, and build and pull its images. Docker Compose may still run it.")
@flag("--force-recreate", "Replace containers even if nothing has changed.")
@flag("--always-recreate-deps", "Also replace those of the dependencies.")
@flag("--no-recreate", "Leave existing services as they are.")
@flag("-V --renew-anon-volumes", "Start with new anonymous volumes.")
@flag("--no-deps", "Do not start or wait for dependencies.")
@flag("--remove-orphans", "Remove the services that the files no longer have.")
@value("--scale", "SERVICE=NUMBER", "The number of replicas. Repeatable.", multiple=True)
@flag("--abort-on-container-exit", "Stop all services when a container exits.")
@flag("--abort-on-container-failure", "Stop all services when a container fails.")
@value("--exit-code-from", "SERVICE", "Exit with this service's code. Implies --abort-on-container-exit.")
@value("--attach", "SERVICE", "Show only these logs. Repeatable.", multiple=True)
@value("--no-attach", "SERVICE", "Do not show these logs. Repeatable.", multiple=True)
@flag("--attach-dependencies", "Also show the logs of dependencies.")
@flag("--no-color", "Print logs without colours.")
@flag("--no-log-prefix", "Print logs without the names of containers.")
@flag("--timestamps", "Print logs with their times.")
@timeout_option
@take_over_option
@click.option(
    "--traefik/--no-traefik", default=None, help="Serve Traefik's routers with the ingress. It is remembered."
)
@ignored("--quiet-pull --quiet-build --menu -y --yes")
@rejected("-w --watch", "run `windlass compose up -d --build` after a change")
@rejected("--no-start", "`windlass compose pull` and `build` prepare the images")
@services_argument
@click.pass_obj
def up_command(target: Target, /, names: Sequence[str], **given: Any) -> None:
    """Create or update services and start them. Without -d, show their logs, and stop them on Ctrl-C."""
    _check(given)
    target.named = names
    project = _scaled(target.project, given["scale"])
    named = list(names or project.model["services"])
    if not named:
        raise ComposeError("no service selected")
    chosen = named if given["no_deps"] else deployment.with_dependencies(project.model, named)
    if given["exit_code_from"] not in (None, *chosen):
        raise ComposeError(f"--exit-code-from: no such service: {given['exit_code_from']}")
    if given["pull"] != "policy":
        target.options["pull"] = [given["pull"]]
    if given["traefik"] is not None:
        target.options["traefik"] = [str(given["traefik"]).lower()]
    target.removes_orphans = given["remove_orphans"] or _is_set(project, "COMPOSE_REMOVE_ORPHANS")
    if given["renew_anon_volumes"]:
        target.options["renew-anon-volumes"] = named
    if given["prepare"]:
        target.scope.run(lambda client: deployment.prepare(client, target, project, chosen, build=given["build"]))
        report(f"Project {target.name} is prepared; no service was changed")
        return
    recreated = [name for name in chosen if given["force_recreate" if name in named else "always_recreate_deps"]]
    target.options.setdefault("retranslate", []).extend(recreated)
    up = Up(target, project, chosen, given["build"], recreated, given["no_recreate"])
    if not (given["detach"] or given["wait"]):
        shown = given["attach"] or (chosen if given["attach_dependencies"] else named)
        shown = [name for name in shown if project.model["services"].get(name, {}).get("attach", True)]
        sys.exit(_attached(up, [name for name in shown if name not in given["no_attach"]], given))
    up.apply()
    if given["wait"]:
        target.scope.run(lambda client: waiting.until_healthy(client, target, chosen, given["wait_timeout"]))
    else:
        target.scope.run(lambda client: waiting.until_started(client, target, chosen))


def _check(given: dict[str, Any]) -> None:
    attached = ("abort_on_container_exit", "abort_on_container_failure", "exit_code_from", "attach")
    conflicts = [(detached, other) for detached in ("detach", "wait") for other in attached]
    conflicts += [("no_recreate", other) for other in ("force_recreate", "always_recreate_deps", "renew_anon_volumes")]
    for first, second in conflicts:
        if given[first] and given[second]:
            raise click.UsageError(f"--{first} cannot be combined with --{second}".replace("_", "-"))


def _scaled(project: Project, scales: Sequence[str]) -> Project:
    changes = {}
    for name, _, number in (scale.partition("=") for scale in scales):
        if name not in project.model["services"] or not number.isdecimal():
            raise click.UsageError(f"--scale {name}={number}: use SERVICE=NUMBER, with a service of the project")
        changes[name] = {"scale": int(number)}
    return deployment.changed(project, changes)


def _attached(up: Up, shown: Sequence[str], given: dict[str, Any]) -> int:
    """Apply the services, and print their logs until they have exited or the user interrupts. Return the exit code."""
    target, source = up.target, given["exit_code_from"]
    aborts = given["abort_on_container_exit"] or source
    earlier = [pod for pod in target.objects([PODS]) if pod["status"].get("phase") != "Pending"]
    up.apply()
    logs = Logs(target, target.services(shown) if shown else [], {"tailLines": "0"}, given)
    exited: dict[str, Container] = {}

    def is_over(services: Sequence[Service]) -> bool:
        containers = [one for service in services for one in service.containers if one.is_current]
        for one in containers:
            if one.state in ("exited", "restarting") and exited.setdefault(one.name, one) is one:
                report(f"{one.name} exited with code {one.exit_code}")
        has_failed = given["abort_on_container_failure"] and any(one.exit_code for one in exited.values())
        return bool(has_failed or (aborts and exited) or all(one.state == "exited" for one in containers))

    async def watch(client: Client) -> None:
        await waiting.until_started(client, target, up.names)
        await waiting.poll(target, [*shown, *filter(None, [source])] or up.names, is_over, slowly=True)
        if aborts or given["abort_on_container_failure"]:
            await asyncio.to_thread(lambda: stop(target, target.services(up.names), given["timeout"]))

    try:
        target.scope.run(lambda client: logs.follow(client, earlier, lambda: watch(client)))
    except KeyboardInterrupt:
        report("Stopping. Press Ctrl-C again to leave that to the cluster.")
        stop(target, target.services(up.names), given["timeout"])
        raise
    if not (aborts or given["abort_on_container_failure"]):
        return 0
    codes = [one.exit_code for one in exited.values() if not source or one.key == object_name(source)]
    return next(filter(None, codes), 0) if codes or not source else 128 + signal.SIGTERM

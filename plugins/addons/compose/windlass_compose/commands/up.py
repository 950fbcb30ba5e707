"""`compose up` and `create`."""

import asyncio
import signal
import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Any

import click

from windlass import Obj
from windlass.apis.resources import PODS
from windlass.client import Client
from windlass.client.manifests import ReleaseOptions
from windlass.commands import commit_of, finishing
from windlass.objects import annotations_of
from windlass.plugin.formats import Conversion
from windlass_compose.commands import deployment, waiting
from windlass_compose.commands.docker_holds import until_held
from windlass_compose.commands.lifecycle import stop, stop_in_order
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
from windlass_compose.commands.recreation import discard_files
from windlass_compose.commands.rehearsal import rehearse
from windlass_compose.commands.repetition import only_starts_again
from windlass_compose.commands.selection import changed, with_dependencies
from windlass_compose.commands.starting import patch, start
from windlass_compose.commands.target import Target, report
from windlass_compose.commands.unkept_files import warn_of_unkept_files, warn_of_unkept_services
from windlass_compose.commands.volume_creation import create_unused_volumes, create_volumes
from windlass_compose.loading import ComposeError, Project
from windlass_compose.locking import ProjectLock
from windlass_compose.markers import REVISION, SERVICE_LABEL, VOLUME_KEYS, services_of
from windlass_compose.names import object_name
from windlass_compose.status import WORKLOADS, Container, Service, recorded_exit_codes
from windlass_compose.switches import (
    EXIT_CODES,
    STOPPED,
    as_created,
    is_created,
    restarting,
    starting,
    stopped_replicas,
)
from windlass_compose.translation.storage.identity import volume_keys
from windlass_compose.translation.succession import revision_of

MAX_RELEASE_SECONDS = 24 * 3600


@dataclass(frozen=True, slots=True)
class Up:
    """Brings up the services in `names`. Those in `recreated` get new containers, even if nothing has changed."""

    target: Target
    project: Project
    names: Sequence[str]
    build: bool | None = None
    recreated: Sequence[str] = ()
    keeps_existing: bool = False
    starts: bool = True
    waits: bool = False
    wait_seconds: float = 0
    """0 is no limit for the command, and the default one for the release."""

    def apply(self) -> None:
        """Apply the services, and start those that were stopped or have exited."""
        target = self.target
        with target.locked(target.named) as lock:
            kept = target.services(self.names) if self.keeps_existing else []
            if kept and self.starts:  # first, so that a new service waits for this run of its dependencies
                start(target, kept, [service for service in kept if service.has_exited])
            names = [name for name in self.names if all(service.key != object_name(name) for service in kept)]
            if not names:
                return
            before = target.scope.run_light(lambda client: self._apply(client, lock, names))
            after = target.services(names)
            if self.starts:
                self._start(before, after)
            else:
                created = [service for service in after if is_created(service.workload)]
                replaced = {service.key for service in before if service.state in ("running", "restarting")}
                stop_in_order(target, [service for service in created if service.key in replaced], None)
                for service in created:
                    report(f"Service {service.name} created")

    def _start(self, before: Sequence[Service], after: Sequence[Service]) -> None:
        """Do what an apply does not: it leaves the fields of `stop` alone, and replaces no unchanged container."""
        specs = {service.key: service.workload["spec"] for service in before}
        # For a service without pods, a new template would make its waiting version the previous one, which has no gate.
        with_pods = [service for service in before if any(container.pod for container in service.containers)]
        recreated = {service.key for service in with_pods if self._is_recreated(service)}
        running = [service.workload for service in after]
        for service in after:
            workload = service.workload
            is_unchanged = workload["spec"] == specs.get(service.key)
            if service.is_stopped and workload["kind"] != "Deployment":
                patch(self.target, workload, starting(workload, running))
            elif STOPPED in annotations_of(workload):
                patch(self.target, workload, {"metadata": {"annotations": {STOPPED: None, EXIT_CODES: None}}})
            if is_unchanged and service.key in recreated and workload["kind"] != "Job" and not service.is_stopped:
                patch(self.target, workload, restarting(datetime.now(UTC)))
            elif is_unchanged and {"exited", "running"} <= {container.state for container in service.containers}:
                report(f"warning: service {service.name}: finished replicas run again only when all have exited")

    def _is_kept(self, service: Service) -> bool:
        return self.keeps_existing and service.key in map(object_name, self.names)

    def _is_recreated(self, service: Service) -> bool:
        return service.key in map(object_name, self.recreated) or self._has_other_volume_keys(service)

    def _has_other_volume_keys(self, service: Service) -> bool:
        """Compose recreates a service whose volume has a new key, even if that selects the same data."""
        recorded = annotations_of(service.workload).get(VOLUME_KEYS)
        members = services_of(service.workload)
        sources = (source for name, source in self.project.model["services"].items() if object_name(name) in members)
        return recorded is not None and set(recorded.split()) != volume_keys(sources)

    async def _convert(self, client: Client, names: Sequence[str]) -> tuple[list[Service], Conversion]:
        """Return the deployed services, and the conversion that runs those again that have exited."""
        before = await asyncio.to_thread(self.target.services)
        rerun = {service.key for service in before if self.starts and service.has_exited}
        rerun.update(service.key for service in filter(self._is_recreated, before) if service.workload["kind"] == "Job")
        options = self.target.options
        options.setdefault("retry", ["false"])
        requested = options.get("rerun", [])
        options["rerun"] = [*requested, *(name for name in names if object_name(name) in rerun)]
        try:
            return before, await deployment.convert(client, self.target, self.project, names, build=self.build)
        finally:
            options["rerun"] = requested

    def _unstarted(self, objects: Sequence[Obj], before: Sequence[Service]) -> tuple[list[Obj], set[str]]:
        """Return the objects to apply so that nothing starts, and the keys of the services that stay as they are."""
        deployed = {service.key: service for service in before if not self._is_recreated(service)}
        applied = [obj for obj in objects if obj["kind"] not in WORKLOADS]
        unchanged: set[str] = set()
        for workload in (obj for obj in objects if obj["kind"] in WORKLOADS):
            old = deployed.get(services_of(workload)[0])
            if old is None or _differs(old, workload):
                applied.append(as_created(workload))
            else:
                unchanged.update(services_of(workload))
                if not old.is_stopped and workload["spec"].get("replicas") != old.workload["spec"].get("replicas"):
                    report(f"warning: service {old.name} has been started, so only `up` changes its scale")
        return applied, unchanged

    async def _apply(self, client: Client, lock: ProjectLock, names: Sequence[str]) -> list[Service]:
        """Return the services as they were before."""
        before, conversion = await lock.convert(client, lambda: self._convert(client, names))
        objects = deployment.select_objects(
            conversion.objects, names, [service.workload for service in before if self._is_kept(service)]
        )
        orphans = {service.key: service.name for service in before if self.target.is_orphan(service)}
        pruned = {*map(object_name, names), *(key for obj in objects for key in services_of(obj))}
        if not self.starts:
            objects, unchanged = self._unstarted(objects, before)
            pruned -= unchanged
        if self.target.removes_orphans:
            pruned.update(orphans)
        elif orphans and not _is_set(self.project, "COMPOSE_IGNORE_ORPHANS"):
            report(f"warning: found orphan services ({', '.join(orphans.values())}); --remove-orphans removes them")
        selector = f"{SERVICE_LABEL} in ({','.join(sorted(pruned))})" if pruned else ""
        await warn_of_unkept_files(client)
        warn_of_unkept_services(obj for obj in objects if obj["kind"] in WORKLOADS)
        recreated = {service.key for service in before if self._is_recreated(service)}
        await asyncio.to_thread(discard_files, self.target, before, recreated, objects)
        is_repeated = not pruned & orphans.keys() and await self._is_repeated(client, conversion, objects, before)
        release = None if is_repeated else self._release(conversion, objects, before)
        await deployment.apply(client, self.target, conversion, objects, selector, release=release)
        for name in (orphans[key] for key in pruned & orphans.keys()):
            report(f"Service {name} removed")
        return before

    async def _is_repeated(
        self, client: Client, conversion: Conversion, objects: Sequence[Obj], before: Sequence[Service]
    ) -> bool:
        if not (self.starts and only_starts_again(objects, before)):
            return False
        results = await deployment.preview(client, self.target, conversion, objects)
        return all(result.action == "unchanged" for result in results if result.kind not in WORKLOADS)

    def _release(self, conversion: Conversion, objects: Sequence[Obj], before: Sequence[Service]) -> ReleaseOptions:
        applied = {(obj["kind"], obj["metadata"]["name"]) for obj in objects}
        stopped = [service.workload for service in before if service.is_stopped]
        # `_start` resumes these after the release, which therefore cannot wait for them.
        resumed = {(one["kind"], one["metadata"]["name"]) for one in stopped if one["kind"] != "Deployment"}
        can_wait = self.starts and applied.isdisjoint(resumed)
        # A release whose migration has failed must not become the default target of a rollback.
        has_job = any(kind == "Job" for kind, _ in applied)
        release = ReleaseOptions(
            rolls_back_on_failure=conversion.rolls_back_on_failure and can_wait,
            records_readiness=self.starts and (self.waits or has_job),
            commit=commit_of(self.project.directory),
            report=report,
        )
        return replace(release, timeout_seconds=min(self.wait_seconds, MAX_RELEASE_SECONDS) or release.timeout_seconds)


def _differs(service: Service, manifest: Obj) -> bool:
    """Return whether `create` replaces a deployed service with this workload."""
    if service.is_stopped and manifest["spec"].get("replicas", 1) != stopped_replicas(service.workload):
        return True
    return revision_of(service.workload) != annotations_of(manifest)[REVISION]


def _is_set(project: Project, variable: str) -> bool:
    return project.variables.get(variable, "").lower() in ("1", "t", "true")


@click.command("up")
@flag("-d --detach", "Return when the containers have started.")
@wait_option
@wait_timeout_option
@click.option("--build/--no-build", default=None, help="Build images.  [default: those that were never built]")
@pull_option
@flag("--prepare", "Rehearse: check, build and pull, and report mounts and networks. Change no service.")
@flag("--force-recreate", "Replace containers even if nothing has changed.")
@flag("--always-recreate-deps", "Also replace those of the dependencies.")
@flag("--no-recreate", "Leave existing services as they are.")
@flag("-V --renew-anon-volumes", "Start with new anonymous volumes.")
@flag("--no-start", "Create the services without starting them.")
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
@services_argument
@click.pass_obj
def up_command(target: Target, /, names: Sequence[str], **given: Any) -> None:
    """Create or update services and start them. Without -d, show their logs, and stop them on Ctrl-C."""
    _check(given)
    target.named = names
    project = _scaled(target.project, given["scale"])
    named, chosen = _select(project, names, given)
    if given["pull"] != "policy":
        target.options["pull"] = [given["pull"]]
    if given["traefik"] is not None:
        target.options["traefik"] = [str(given["traefik"]).lower()]
    target.removes_orphans = given["remove_orphans"] or _is_set(project, "COMPOSE_REMOVE_ORPHANS")
    if given["renew_anon_volumes"]:
        target.options["renew-anon-volumes"] = named
        given["force_recreate"] = True  # as in Compose, also for a service without such a volume
    if given["prepare"]:
        target.scope.run_light(lambda client: rehearse(client, target, project, chosen, build=given["build"]))
        report(f"Project {target.name} is prepared; no service was changed")
        return
    recreated = []
    for name in chosen:
        option = "force_recreate" if name in named else "always_recreate_deps"
        if given[option]:
            recreated.append(name)
    target.options.setdefault("retranslate", []).extend(recreated)
    up = Up(target, project, chosen, given["build"], recreated, given["no_recreate"], not given["no_start"])
    up = replace(up, waits=bool(given["wait"]), wait_seconds=given["wait_timeout"])
    kept = {service.key for service in target.services(chosen)} if given["no_recreate"] else set()
    create_unused_volumes(target, named, [name for name in chosen if object_name(name) not in kept])
    if given["no_start"]:
        with finishing():
            up.apply()
            create_volumes(target, chosen)
            until_held(target)
        return
    if not (given["detach"] or given["wait"]):
        shown = given["attach"] or (chosen if given["attach_dependencies"] else named)
        shown = [name for name in shown if project.model["services"].get(name, {}).get("attach", True)]
        sys.exit(_attached(up, [name for name in shown if name not in given["no_attach"]], given))
    with finishing():
        up.apply()
        if given["wait"]:
            target.scope.run_light(lambda client: waiting.until_healthy(client, target, chosen, given["wait_timeout"]))
        else:
            target.scope.run_light(lambda client: waiting.until_started(client, target, chosen))


@click.command("create")
@click.option("--build/--no-build", default=None, help="Build images.  [default: those that were never built]")
@click.option(
    "--pull",
    type=click.Choice(["always", "missing", "never", "build", "policy"]),
    default="policy",
    help="When to pull images.",
)
@flag("--force-recreate", "Replace containers even if nothing has changed.")
@flag("--no-recreate", "Leave existing services as they are.")
@flag("--remove-orphans", "Remove the services that the files no longer have.")
@value("--scale", "SERVICE=NUMBER", "The number of replicas. Repeatable.", multiple=True)
@take_over_option
@ignored("--quiet-pull -y --yes")
@services_argument
@click.pass_context
def create_command(context: click.Context, /, **given: Any) -> None:
    """Create or update services without starting them. One that runs and has changed is stopped."""
    if given["pull"] == "build":
        given |= {"pull": "policy", "build": given["build"] is not False}
    context.invoke(up_command, no_start=True, **given)


def _select(project: Project, names: Sequence[str], given: dict[str, Any]) -> tuple[list[str], list[str]]:
    """Return the named services, or else all, and the services to start, which may include their dependencies."""
    named = list(names or project.model["services"])
    if not named:
        raise ComposeError("no service selected")
    chosen = named if given["no_deps"] else with_dependencies(project.model, named)
    if given["exit_code_from"] not in (None, *chosen):
        raise ComposeError(f"--exit-code-from: no such service: {given['exit_code_from']}")
    return named, chosen


def _check(given: dict[str, Any]) -> None:
    """Raise UsageError for options that exclude each other."""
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
    return changed(project, changes)


def _attached(up: Up, shown: Sequence[str], given: dict[str, Any]) -> int:
    """Apply the services, and print their logs until they have exited or the user interrupts. Return the exit code."""
    target = up.target
    source = given["exit_code_from"]
    aborts = given["abort_on_container_exit"] or source
    # As in Compose, the dependencies of named services keep running. The log of an attached one would never end.
    stopped = {*(target.named or up.names), *shown, *filter(None, [source])}
    earlier = [pod for pod in target.objects([PODS]) if pod["status"].get("phase") != "Pending"]
    with finishing():
        up.apply()
    logs = Logs(target, target.services(shown) if shown else [], {"tailLines": "0"}, given)
    exited: dict[str, Container] = {}

    def is_over(services: Sequence[Service]) -> bool:
        containers = [container for service in services for container in service.containers if container.is_current]
        for container in containers:
            if container.state in ("exited", "restarting") and container.name not in exited:
                exited[container.name] = container
                report(f"{container.name} exited with code {container.exit_code}")
        has_failed = given["abort_on_container_failure"] and any(container.exit_code for container in exited.values())
        return bool(has_failed or (aborts and exited) or all(container.state == "exited" for container in containers))

    async def watch(client: Client) -> None:
        await waiting.until_started(client, target, up.names)
        await waiting.poll(target, [*shown, *filter(None, [source])] or up.names, is_over, slowly=True)
        if aborts or given["abort_on_container_failure"]:
            await asyncio.to_thread(lambda: stop(target, target.services(stopped), given["timeout"]))

    try:
        target.scope.run_light(lambda client: logs.follow(client, earlier, lambda: watch(client)))
    except KeyboardInterrupt:
        report("Stopping. Press Ctrl-C again to leave that to the cluster.")
        stop(target, target.services(stopped), given["timeout"])
        raise
    if not (aborts or given["abort_on_container_failure"]):
        return 0
    return _exit_code(target, list(exited.values()), source)


def _exit_code(target: Target, exited: Sequence[Container], source: str | None) -> int:
    """Return the first exit code other than 0, if any. `source` is the service of `--exit-code-from`."""
    codes = [container.exit_code for container in exited if not source or container.key == object_name(source)]
    if source and not codes:  # another container's exit has stopped it
        for service in target.services([source]):
            if service.is_stopped:
                codes = recorded_exit_codes(service.key, service.workload)
            else:
                codes = [container.exit_code for container in service.containers]
        if not codes:
            return 128 + signal.SIGTERM
    return next((code for code in codes if code), 0)

"""The project that a command works on: its files, and its objects in the cluster."""

import os
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

import click

from windlass import Obj, Resource, WindlassError
from windlass.client import Client
from windlass.client.manifests import ApplySet
from windlass.commands import Scope, connection_of, read_files
from windlass.plugin.formats import FormatRequest
from windlass_compose import project_files
from windlass_compose.format_options import OPTIONS
from windlass_compose.loading import ComposeError, Project
from windlass_compose.markers import PROJECT_LABEL
from windlass_compose.names import namespace_of, object_name
from windlass_compose.status import RESOURCES, Container, Service, describe

if TYPE_CHECKING:
    from windlass_compose.locking import ProjectLock

RUN_LABEL = "compose.windlass.dev/run"
"""On the pod of `compose run`, its service."""


def report(line: str) -> None:
    """Show a line of progress."""
    click.echo(line, err=True)


class Target:
    """Reads files and connects only when a command needs it. `named` are the services on the command line."""

    def __init__(self, context: click.Context, paths: Sequence[str], namespace: str) -> None:
        self.options: dict[str, list[str]] = {}
        self.named: Sequence[str] = ()
        self.takes_over = False
        self.removes_orphans = False
        self._context = context
        self._paths = paths
        self._namespace = namespace

    def add_option(self, option: str) -> None:
        """Add `NAME=VALUE` to the options of the format."""
        name, has_value, text = option.partition("=")
        if name not in OPTIONS or not has_value:
            raise click.UsageError(f"-O {option}: use NAME=VALUE, with one of {', '.join(OPTIONS)}")
        self.options.setdefault(name, []).append(text)

    @cached_property
    def request(self) -> FormatRequest:
        """The files and the options, without a client."""
        files = read_files(self._paths or self._find_files())
        return FormatRequest(files, self._namespace, self.options, is_local=True, report=report)

    def writing(self, client: Client) -> FormatRequest:
        """Return the request of a command that changes the cluster."""
        apply_set = ApplySet("", prune=self.removes_orphans, take_over=self.takes_over)
        return replace(self.request, client=client, may_write=True, apply_set=apply_set)

    def _find_files(self) -> list[str]:
        start = Path(self.options.get("project-directory", ["."])[-1]).absolute()
        for directory in (start, *start.parents):
            found = project_files.files_in(directory)
            if found:
                return list(map(str, found))
        raise ComposeError(f"no configuration file provided: no compose.yaml in or above {start}; name one with -f")

    @cached_property
    def project(self) -> Project:
        """The loaded files. Raises ComposeError, also if they lack a named service."""
        project = project_files.load(self.request, self.named)
        for name in self.named:
            if name not in project.model["services"]:
                raise ComposeError(f"no such service: {name}")
        return project

    @cached_property
    def has_files(self) -> bool:
        """Whether the files count. As in Compose, a name alone is enough for the commands that deploy nothing."""
        if "project-name" in self.options and not self._paths:
            return False
        try:
            return bool(self.request)
        except ComposeError:
            if not os.environ.get("COMPOSE_PROJECT_NAME"):
                raise
            return False

    @cached_property
    def name(self) -> str:
        """The project's name."""
        if self.has_files:
            return str(self.project.model["name"])
        return self.options.get("project-name", [""])[-1] or os.environ["COMPOSE_PROJECT_NAME"]

    @property
    def selector(self) -> str:
        """The label selector of the project's objects."""
        return f"{PROJECT_LABEL}={object_name(self.name)}"

    @cached_property
    def cluster(self) -> Scope:
        """The namespace of `-n`, or else all of them."""
        return Scope(connection_of(self._context), self._namespace)

    @cached_property
    def scope(self) -> Scope:
        """The project's namespace."""
        return self.cluster.within(self._namespace or namespace_of({"name": self.name}))

    def namespace_hint(self) -> str:
        """Return advice for a user who was denied access to the project's default namespace, or ''."""
        own = self.cluster.connection.kubeconfig.namespace
        if self._namespace or own in ("", "default", self.scope.namespace):
            return ""
        return f"a project has a namespace of its own, so to use yours, run `windlass compose -n {own} ...`"

    @contextmanager
    def locked(self, names: Sequence[str]) -> Iterator[ProjectLock]:
        """Keep other commands from changing the project. `names` are the services on the command line."""
        from windlass_compose.locking import ProjectLock  # noqa: PLC0415 - a command that only reads needs no event loop

        self.named = names
        with ProjectLock(self.scope, self.name, report) as lock:
            self.scope.run_light(lock.acquire)
            yield lock

    def objects(self, resources: Iterable[Resource]) -> list[Obj]:
        """Return the project's objects."""
        return [obj for resource in resources for obj in self.scope.items(resource, self.selector)]

    def services(self, names: Collection[str] = (), resources: Iterable[Resource] = RESOURCES) -> list[Service]:
        """Return the deployed services that have these names, or all."""
        keys = set(map(object_name, names))
        return [service for service in describe(self.objects(resources)) if not names or service.key in keys]

    def select(self, names: Sequence[str]) -> list[Service]:
        """Return the deployed services that a command line names, or all. Raises ComposeError for an unknown one."""
        self.named = names
        services = self.services(names)
        if self.has_files:
            return services  # loading the project has checked the names
        for name in names:
            if all(service.key != object_name(name) for service in services):
                raise ComposeError(f"no such service: {name}")
        return services

    def is_orphan(self, service: Service) -> bool:
        """Return whether the files no longer have a deployed service, under any profile."""
        return service.key not in map(object_name, (*self.project.model["services"], *self.project.disabled_services))

    def running(self, name: str, index: int) -> list[Container]:
        """Return a service's running containers, or only number `index` if that is not 0. Raises WindlassError."""
        containers = [container for service in self.select([name]) for container in service.containers]
        chosen = containers[index - 1 : index] if index else containers
        running = [container for container in chosen if container.state == "running"]
        if running:
            return running
        raise WindlassError(f'service "{name}" is not running' + (f" container #{index}" if index else ""))

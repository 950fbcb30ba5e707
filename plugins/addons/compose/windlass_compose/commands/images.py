"""`compose pull` and `build`. Neither changes a running service; the next `up` does."""

from collections.abc import Sequence
from typing import Any

import click

from windlass_compose.commands.deployment import changed, with_dependencies
from windlass_compose.commands.exec import variables_of
from windlass_compose.commands.options import flag, ignored, rejected, services_argument, value
from windlass_compose.commands.target import Target, report
from windlass_compose.conversion import Converter
from windlass_compose.loading import ComposeError


@click.command("pull")
@flag("--include-deps", "Also pull the images of dependencies.")
@flag("--ignore-pull-failures", "Pull what can be pulled, and succeed.")
@ignored("-q --quiet --ignore-buildable --no-parallel --parallel")
@ignored("--policy", has_value=True)
@services_argument
@click.pass_obj
def pull_command(target: Target, names: Sequence[str], *, include_deps: bool, ignore_pull_failures: bool) -> None:
    """Pull the images of services on their nodes."""
    target.named = names
    model = target.project.model
    names = with_dependencies(model, names) if include_deps else names
    for chosen in [[name] for name in names or model["services"]] if ignore_pull_failures else [names]:
        try:
            _pull(target, chosen)
        except ComposeError as error:
            if not ignore_pull_failures:
                raise
            report(f"warning: {error}")


def _pull(target: Target, names: Sequence[str]) -> None:
    target.scope.run(lambda client: Converter(target.project, target.writing(client), names).pull())


@click.command("build")
@value("--build-arg", "NAME[=VALUE]", "Set a variable of the Dockerfile. Repeatable.", multiple=True)
@flag("--no-cache", "Do not use the builder's cache.")
@flag("--pull", "Pull newer base images.")
@value("--ssh", "ID[=PATH]", "Give the build an SSH agent or key.")
@flag("--with-dependencies", "Also build the dependencies.")
@ignored("-q --quiet --parallel --force-rm --no-rm --compress")
@ignored("--progress -m --memory", has_value=True)
@rejected("--push", "the images are pushed to the cluster; for another registry, use `docker compose build --push`")
@services_argument
@click.pass_obj
def build_command(target: Target, /, names: Sequence[str], **given: Any) -> None:
    """Build the images of services, and push them to the cluster."""
    target.named = names
    model = target.project.model
    chosen = with_dependencies(model, names) if given["with_dependencies"] else names
    settings = {key: given[key] for key in ("no_cache", "pull") if given[key]}
    builds = {name: service["build"] | settings for name, service in model["services"].items() if "build" in service}
    for build in builds.values():
        if arguments := variables_of(given["build_arg"]):
            build["args"] = build.get("args", {}) | arguments
        if given["ssh"]:
            build["ssh"] = [*build.get("ssh", ()), given["ssh"]]
    if builds.keys().isdisjoint(chosen or builds):
        report("warning: no services to build")
        return
    project = changed(target.project, {name: {"build": build} for name, build in builds.items()})
    target.scope.run(lambda client: Converter(project, target.writing(client), chosen).build())

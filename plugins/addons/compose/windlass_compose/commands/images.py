"""`compose pull` and `build`. Neither changes a running service; the next `up` does."""

from collections.abc import Sequence
from importlib.util import find_spec
from typing import Any

import click

from windlass.client import Client
from windlass.commands import finishing
from windlass_compose.commands.exec import variables_of
from windlass_compose.commands.options import flag, ignored, rejected, services_argument, value
from windlass_compose.commands.selection import changed, with_dependencies
from windlass_compose.commands.target import Target, report
from windlass_compose.conversion import Converter
from windlass_compose.image_names import builders
from windlass_compose.loading import ComposeError
from windlass_compose.shared_images import pull_policy


@click.command("pull")
@flag("--include-deps", "Also pull the images of dependencies.")
@flag("--ignore-pull-failures", "Pull what can be pulled, and succeed.")
@flag("--ignore-buildable", "Skip the images that can be built.")
@ignored("-q --quiet --no-parallel --parallel")
@ignored("--policy", has_value=True)
@services_argument
@click.pass_obj
@finishing()
def pull_command(
    target: Target, names: Sequence[str], *, include_deps: bool, ignore_pull_failures: bool, ignore_buildable: bool
) -> None:
    """Pull the images of services on their nodes."""
    target.named = names
    model = target.project.model
    names = with_dependencies(model, names) if include_deps else names
    names = names or list(model["services"])
    building = builders(model)
    if building and not ignore_buildable and find_spec("windlass_images"):
        buildable = sorted({building[name] for name in names if name in building})
        target.scope.run_light(lambda client: _pull_buildable(client, target, buildable))
    required = [name for name in names if name not in building]
    if not required:
        return
    # A failure ends its batch, so each service needs its own batch if failures are ignored.
    batches = [[name] for name in required] if ignore_pull_failures else [required]
    for chosen in batches:
        try:
            _pull(target, chosen)
        except ComposeError as error:
            if not ignore_pull_failures:
                raise
            report(f"warning: {error}")


async def _pull_buildable(client: Client, target: Target, names: Sequence[str]) -> None:
    """Pull the images that a registry may have although the project can build them. As in Compose, that may fail."""
    from windlass_compose.commands import image_choice  # noqa: PLC0415 - few projects build

    request = target.writing(client)
    for name in names:
        service = target.project.model["services"][name]
        if image_choice.may_be_published(service) and pull_policy(service, request) != "never":
            await image_choice.pull_instead_of_build(target.project, request, name, "always")


def _pull(target: Target, names: Sequence[str]) -> None:
    target.scope.run_light(lambda client: Converter(target.project, target.writing(client), names).pull())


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
@finishing()
def build_command(target: Target, /, names: Sequence[str], **given: Any) -> None:
    """Build the images of services, and push them to the cluster."""
    target.named = names
    model = target.project.model
    chosen = with_dependencies(model, names) if given["with_dependencies"] else names
    settings = {key: given[key] for key in ("no_cache", "pull") if given[key]}
    builds = {name: service["build"] | settings for name, service in model["services"].items() if "build" in service}
    for build in builds.values():
        arguments = variables_of(given["build_arg"])
        if arguments:
            build["args"] = build.get("args", {}) | arguments
        if given["ssh"]:
            build["ssh"] = [*build.get("ssh", ()), given["ssh"]]
    if builds.keys().isdisjoint(chosen or builds):
        report("warning: no services to build")
        return
    chosen = [name for name in chosen if name in builds]
    project = changed(target.project, {name: {"build": build} for name, build in builds.items()})
    target.scope.run_light(lambda client: Converter(project, target.writing(client), chosen).build())

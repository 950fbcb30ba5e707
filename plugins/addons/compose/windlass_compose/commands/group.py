"""The global options, and the list of commands."""

import signal
from collections.abc import Sequence
from functools import partial
from pkgutil import resolve_name
from typing import Any

import click

from windlass.commands import data_dir_option, kubeconfig_options
from windlass.errors import ForbiddenError, WindlassError
from windlass_compose.commands.options import ignored, rejected, value

COMMANDS = {
    "build": ("images", "Build the images of services, and push them to the cluster."),
    "config": ("listing", "Print the project as it is after merging its files and substituting variables."),
    "cp": ("cp", "Copy files between SERVICE:PATH and a local path, or - for a tar archive."),
    "create": ("up", "Create or update services without starting them."),
    "down": ("down", "Stop and remove services."),
    "exec": ("exec", "Run a command in a service's running container, and exit with its exit code."),
    "kill": ("lifecycle", "Stop services without waiting for them to exit."),
    "logs": ("logs", "Print the logs of services."),
    "ls": ("listing", "List projects."),
    "port": ("listing", "Print the address on which a container's port is published."),
    "ps": ("listing", "List containers."),
    "pull": ("images", "Pull the images of services on their nodes."),
    "restart": ("lifecycle", "Restart services, without reading changes of the file."),
    "rm": ("down", "Remove stopped services."),
    "run": ("run", "Run a command in a new container of a service, and exit with its exit code."),
    "start": ("lifecycle", "Start services that were stopped or have exited, and their dependencies."),
    "stop": ("lifecycle", "Stop services."),
    "top": ("top", "List the processes of the running containers."),
    "up": ("up", "Create or update services and start them."),
    "version": ("listing", "Print the version of Docker Compose that Windlass follows."),
    "wait": ("wait", "Wait until the containers of services have exited, and exit with the code of the last one."),
}
"""Each command's module and the first sentence of its help, so that `--help` imports none of them."""

INSTEAD = {
    "events": "use `windlass get events -n PROJECT`",
    "images": "use `windlass compose config --images`",
    "push": "`windlass compose build` pushes to the cluster; for another registry, use `docker compose push`",
    "watch": "run `windlass compose up -d --build` after a change",
    "scale": "use `windlass compose up -d --scale SERVICE=NUMBER`",
    "stats": "use `windlass top pods -n PROJECT`",
    **dict.fromkeys(("pause", "unpause"), "use `windlass compose stop` and `start`"),
}


def _interrupt_once(*_: object) -> None:
    """Treat SIGTERM as Ctrl-C. `timeout` sends it twice, and a second Ctrl-C would abort the cleanup."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    signal.raise_signal(signal.SIGINT)


def _show_version(context: click.Context, _option: click.Parameter, is_given: bool) -> None:  # noqa: FBT001
    if is_given:
        context.invoke(resolve_name(f"{__package__}.listing:version_command"))
        context.exit()


class ComposeGroup(click.Group):
    """Imports a command on first use, and exits with Compose's codes."""

    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002
        """Return the names of all commands."""
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Import a command."""
        if cmd_name in INSTEAD and not ctx.resilient_parsing:
            ctx.fail(f"`{cmd_name}` is not supported; {INSTEAD[cmd_name]}")
        if cmd_name not in COMMANDS:
            return None
        module, _ = COMMANDS[cmd_name]
        command: click.Command = resolve_name(f"{__package__}.{module}:{cmd_name}_command")
        return command

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List the commands without importing them."""
        summaries = [click.Command(name, help=summary) for name, (_, summary) in COMMANDS.items()]
        click.Group(commands=summaries).format_commands(ctx, formatter)

    def invoke(self, ctx: click.Context) -> Any:
        """Run a command so that it can clean up after SIGINT and SIGTERM."""
        # A background job inherits that SIGINT is ignored.
        previous_sigint = signal.signal(signal.SIGINT, signal.default_int_handler)
        ctx.call_on_close(partial(signal.signal, signal.SIGINT, previous_sigint))
        previous_sigterm = signal.signal(signal.SIGTERM, _interrupt_once)
        ctx.call_on_close(partial(signal.signal, signal.SIGTERM, previous_sigterm))
        try:
            return super().invoke(ctx)
        except click.UsageError as error:
            error.show()
            ctx.exit(1)
        except ForbiddenError as error:
            hint = ctx.obj.namespace_hint()
            if hint:
                raise WindlassError(f"{error}; {hint}") from None
            raise
        except KeyboardInterrupt:
            ctx.exit(128 + signal.SIGINT)


@click.command(cls=ComposeGroup)
@value("-f --file paths", "FILE", "A Compose file. Repeatable.  [default: found in or above here]", multiple=True)
@value("-p --project-name", "NAME", "The project's name.")
@value("--profile", "NAME", "A profile to enable. Repeatable.", multiple=True)
@value("--env-file", "FILE", "A file of variables, instead of .env. Repeatable.", multiple=True)
@value("--project-directory", "DIR", "The start of relative paths.  [default: the first file's directory]")
@value("-O --option options", "NAME=VALUE", "An option of the format, as for `windlass apply`.", multiple=True)
@value("-n --namespace", "NAME", "The namespace.  [default: the project's name]", default="")
@click.option(
    "-v",
    "--version",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_show_version,
    help="Print the version.",
)
@click.option("--ansi", hidden=True)
@click.option("--no-ansi", is_flag=True, hidden=True)
@ignored("--progress --parallel", has_value=True)
@ignored("--compatibility --all-resources --verbose")
@rejected("--dry-run", "use `windlass diff -f .`")
@kubeconfig_options
@data_dir_option
@click.pass_context
def compose(ctx: click.Context, /, paths: Sequence[str], options: Sequence[str], namespace: str, **given: Any) -> None:
    """Run a Docker Compose project, with the commands and options of `docker compose`."""
    from windlass_compose.commands.target import Target  # noqa: PLC0415 - `--help` needs no project

    if given["no_ansi"] or given["ansi"] == "never":
        ctx.color = False
    ctx.obj = Target(ctx, paths, namespace)
    for name in ("project-name", "profile", "env-file", "project-directory"):
        values = given[name.replace("-", "_")]
        if values:
            ctx.obj.options[name] = [values] if isinstance(values, str) else list(values)
    for option in options:
        ctx.obj.add_option(option)

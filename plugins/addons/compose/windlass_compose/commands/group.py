"""The global options, and the list of commands."""

import signal
from collections.abc import Sequence
from functools import partial
from pkgutil import resolve_name
from typing import Any

import click

from windlass.commands import data_dir_option, kubeconfig_options
from windlass_compose.commands.options import ignored, rejected, value
from windlass_compose.commands.target import Target

MODULES = {
    **dict.fromkeys(("up", "create"), "up"),
    "wait": "wait",
    **dict.fromkeys(("down", "rm"), "down"),
    "logs": "logs",
    "exec": "exec",
    "run": "run",
    "cp": "cp",
    "top": "top",
    **dict.fromkeys(("pull", "build"), "images"),
    **dict.fromkeys(("ps", "ls", "port", "config", "version"), "listing"),
    **dict.fromkeys(("start", "stop", "restart", "kill"), "lifecycle"),
}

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
        return sorted(MODULES)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Import a command."""
        if cmd_name in INSTEAD and not ctx.resilient_parsing:
            ctx.fail(f"`{cmd_name}` is not supported; {INSTEAD[cmd_name]}")
        module = MODULES.get(cmd_name)
        return resolve_name(f"{__package__}.{module}:{cmd_name}_command") if module else None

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
    if given["no_ansi"] or given["ansi"] == "never":
        ctx.color = False
    ctx.obj = Target(ctx, paths, namespace)
    for name in ("project-name", "profile", "env-file", "project-directory"):
        values = given[name.replace("-", "_")]
        if values:
            ctx.obj.options[name] = [values] if isinstance(values, str) else list(values)
    for option in options:
        ctx.obj.add_option(option)

"""Makes a click command behave like one of kubectl's: its spellings of options, and a quiet end when it is interrupted."""

import math
import os
import signal
import sys
from collections.abc import Callable, Iterator
from typing import Any

import click

from windlass import WindlassError
from windlass.commands import Connection, Seconds, plugin_options, submission_options
from windlass_apps.cli.completion import complete_containers, complete_namespaces
from windlass_apps.cli.scope import Scope

KUBECTL = (
    "For what windlass lacks, install kubectl (https://kubernetes.io/docs/tasks/tools/) "
    "and run `export KUBECONFIG=$(windlass kubeconfig)`."
)
KILLED_BY = 128
"""A shell reports this plus the number of the signal that terminated a process."""
FLAG_VALUES = {"true": True, "false": False}
DRY_RUN_VALUES = {**FLAG_VALUES, "client": True, "server": True, "none": False}

selector_option = click.option("-l", "--selector", default="", help="Label selector, such as app=web.")
all_namespaces_option = click.option("-A", "--all-namespaces", is_flag=True, help="Look in every namespace.")
container_option = click.option(
    "-c", "--container", default="", shell_complete=complete_containers, help="Container.  [default: the first]"
)
no_headers_option = click.option("--no-headers", is_flag=True, help="Do not print the names of the columns.")
dry_run_option = click.option("--dry-run", is_flag=True, help="Only print what would be done.")


class Timeout(Seconds):
    """A duration. As in kubectl, 0 means no limit."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Return the number of seconds."""
        return math.inf if value in ("0", "0s") else super().convert(value, param, ctx)


class AppCommand(click.Command):
    """A command of this plugin. An expected error ends it with `error_exit_code`."""

    error_exit_code = 1

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Also accept `-o=wide`, `--flag=false` and `--dry-run=server`."""
        end = args.index("--") if "--" in args else len(args)
        options = [word for argument in args[:end] for word in self._respell(argument)]
        try:
            return super().parse_args(ctx, [*options, *args[end:]])
        except click.NoSuchOption as error:
            raise click.UsageError(f"{error.format_message()}\n{KUBECTL}", ctx) from error

    def _respell(self, argument: str) -> Iterator[str]:
        name, equals, value = argument.partition("=")
        option = next((param for param in self.params if isinstance(param, click.Option) and name in param.opts), None)
        values = DRY_RUN_VALUES if name == "--dry-run" else FLAG_VALUES
        if option is None or not equals:
            yield argument
        elif option.is_flag and value in values:
            yield from [name] if values[value] else option.secondary_opts[:1]
        elif option.is_flag or name.startswith("--"):
            yield argument
        else:
            yield from (name, value)

    def invoke(self, ctx: click.Context) -> Any:
        """Run the command. After Ctrl-C or a closed pipe, exit without a message, as if the signal had been fatal."""
        try:
            return super().invoke(ctx)
        except KeyboardInterrupt:
            ctx.exit(KILLED_BY + signal.SIGINT)
        except BrokenPipeError:
            # Python flushes stdout at exit, which would fail again.
            os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
            ctx.exit(KILLED_BY + signal.SIGPIPE)
        except WindlassError as error:
            report(error)
            ctx.exit(self.error_exit_code)


def app_command(name: str | None = None, cls: type[AppCommand] = AppCommand) -> Callable[..., click.Command]:
    """Declare a command like `click.command`, and pass it the `scope` that `-n`, `-A` and the kubeconfig select."""

    def decorate(function: Callable[..., None]) -> click.Command:
        def run(connection: Connection, namespace: str, *, all_namespaces: bool = False, **arguments: Any) -> None:
            chosen = "" if all_namespaces else namespace or connection.kubeconfig.namespace or "default"
            function(scope=Scope(connection, chosen), **arguments)

        namespace_option = click.option(
            "-n",
            "--namespace",
            default="",
            shell_complete=complete_namespaces,
            help="Namespace.  [default: the context's]",
        )
        command = click.command(name, cls)(function)
        connected = click.command()(namespace_option(plugin_options("windlass-apps")(run)))
        command.params += connected.params
        command.callback = connected.callback
        return command

    return decorate


def file_options(*, required: bool) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Add `-f`, which is passed as `paths`, `-R`, and the options of `read_submission`."""
    files = click.option(
        "-f",
        "--filename",
        "paths",
        multiple=True,
        required=required,
        type=click.Path(),
        metavar="FILE|DIR|-",
        help="A manifest or Compose file, a directory, or - for standard input. Repeatable.",
    )
    recursive = click.option("-R", "--recursive", is_flag=True, help="Also read subdirectories.")
    return lambda command: files(recursive(submission_options(command)))


def given_namespace() -> str:
    """Return the value of `-n`, or ''. Unlike the context's namespace, it rejects manifests that name another."""
    return str(click.get_current_context().params["namespace"])


def report(error: object) -> None:
    """Print an error in the form that `windlass` uses."""
    click.echo(f"windlass: {error}", err=True)
    for line in getattr(error, "hint", "").splitlines():
        click.echo(f"hint: {line}", err=True)

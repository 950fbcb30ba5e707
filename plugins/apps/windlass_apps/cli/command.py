"""Makes a click command behave like one of kubectl's: its spellings of options, and a quiet end when it is interrupted."""

import os
import signal
import sys
from collections.abc import Callable, Iterator
from typing import Any

import click

from windlass import WindlassError
from windlass.commands import Connection, plugin_options
from windlass_apps.cli.completion import complete_namespaces
from windlass_apps.cli.scope import Scope

KUBECTL = (
    "For what windlass lacks, install kubectl (https://kubernetes.io/docs/tasks/tools/) "
    "and run `export KUBECONFIG=$(windlass kubeconfig)`."
)
KILLED_BY = 128
"""A shell reports this plus the number of the signal that terminated a process."""

selector_option = click.option("-l", "--selector", default="", help="Label selector, such as app=web.")
all_namespaces_option = click.option("-A", "--all-namespaces", is_flag=True, help="Look in every namespace.")
no_headers_option = click.option("--no-headers", is_flag=True, help="Do not print the names of the columns.")


class AppCommand(click.Command):
    """A command of this plugin. An expected error ends it with `error_exit_code`."""

    error_exit_code = 1

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Also accept `-o=wide` and `--flag=false`."""
        end = args.index("--") if "--" in args else len(args)
        options = [word for argument in args[:end] for word in self._respell(argument)]
        try:
            return super().parse_args(ctx, [*options, *args[end:]])
        except click.NoSuchOption as error:
            raise click.UsageError(f"{error.format_message()}\n{KUBECTL}", ctx) from error

    def _respell(self, argument: str) -> Iterator[str]:
        name, equals, value = argument.partition("=")
        option = next((one for one in self.params if isinstance(one, click.Option) and name in one.opts), None)
        if option is None or not equals:
            yield argument
        elif option.is_flag and value in ("true", "false"):
            yield from [name] if value == "true" else option.secondary_opts[:1]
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


def report(error: object) -> None:
    """Print an error in the form that `windlass` uses."""
    click.echo(f"windlass: {error}", err=True)

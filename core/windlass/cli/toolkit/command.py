"""Makes a click command behave like one of kubectl's.

It accepts kubectl's spellings of options, and exits quietly when it is interrupted.
"""

import functools
import signal
from collections.abc import Callable
from typing import Any

import click

from windlass import NotFoundError, WindlassError
from windlass.cli.connection import connection_of, kubeconfig_options
from windlass.cli.disconnects import discard_disconnected_output
from windlass.cli.hints import directory_hint
from windlass.cli.kubectl.spelling import KubectlCommand
from windlass.cli.manifest_files import path_options
from windlass.cli.options import data_dir_option
from windlass.cli.toolkit.completion import complete_namespaces
from windlass.cli.toolkit.scope import Scope

SCOPE_PARAMETERS = ("namespace", "all_namespaces", "kubeconfig", "context", "data_dir")
KILLED_BY = 128
"""A shell reports this plus the number of the signal that terminated a process."""

selector_option = click.option("-l", "--selector", default="", help="Label selector, such as app=web.")
field_selector_option = click.option(
    "--field-selector", default="", help="Field selector, such as status.phase=Running."
)
all_namespaces_option = click.option("-A", "--all-namespaces", is_flag=True, help="Look in every namespace.")
"""Adds `-A` to a `scoped_command`."""
no_headers_option = click.option("--no-headers", is_flag=True, help="Do not print the names of the columns.")
dry_run_option = click.option("--dry-run", is_flag=True, help="Only print what would be done.")


class ScopedCommand(KubectlCommand):
    """A command that works in a `Scope`. An expected error ends it with `error_exit_code`."""

    error_exit_code = 1

    def invoke(self, ctx: click.Context) -> Any:
        """Run the command. After Ctrl-C or a closed pipe, exit without a message, as if the signal had been fatal."""
        try:
            return super().invoke(ctx)
        except KeyboardInterrupt:
            ctx.exit(KILLED_BY + signal.SIGINT)
        except BrokenPipeError:
            discard_disconnected_output()
            ctx.exit(KILLED_BY + signal.SIGPIPE)
        except WindlassError as error:
            report(error)
            if isinstance(error, NotFoundError):
                advice = directory_hint(str(self.name))
                if advice:
                    click.echo(f"hint: {advice}", err=True)
            ctx.exit(self.error_exit_code)


def scoped_command(
    name: str | None = None, cls: type[ScopedCommand] = ScopedCommand, *, connects: bool = True
) -> Callable[..., click.Command]:
    """Declare a command like `click.command`, and pass it the `scope` that `-n`, `-A` and the kubeconfig select.

    Without `connects`, the command works without a kubeconfig, and calls `current_scope` when it needs one.
    """

    def decorate(function: Callable[..., None]) -> click.Command:
        def run(**arguments: Any) -> None:
            own = {key: value for key, value in arguments.items() if key not in SCOPE_PARAMETERS}
            if connects:
                own["scope"] = current_scope()
            function(**own)

        namespace_option = click.option(
            "-n",
            "--namespace",
            default="",
            shell_complete=complete_namespaces,
            help="Namespace.  [default: the context's]",
        )
        command = click.command(name, cls)(function)
        command.params += click.command()(namespace_option(kubeconfig_options(data_dir_option(run)))).params
        command.callback = run
        return command

    return decorate


def current_scope() -> Scope:
    """Return the scope that the command line selects. Raises ConfigError."""
    ctx = click.get_current_context()
    connection = connection_of(ctx)
    if ctx.params.get("all_namespaces"):
        return Scope(connection, "")
    return Scope(connection, given_namespace() or connection.kubeconfig.namespace or "default")


def naming_file_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add `-f` and `-k`, which are passed as `paths`, and `-R`, which `select` reads."""

    @path_options(required=False, what="Instead of names: a manifest file")
    @functools.wraps(command)
    def run(*, recursive: bool, **arguments: Any) -> None:  # noqa: ARG001
        command(**arguments)

    return run


def given_namespace() -> str:
    """Return the value of `-n`, or ''. Unlike the context's namespace, it rejects manifests that name another."""
    return str(click.get_current_context().params["namespace"])


def report(error: object) -> None:
    """Print an error in the form that `windlass` uses."""
    click.echo(f"windlass: {error}", err=True)
    for line in getattr(error, "hint", "").splitlines():
        click.echo(f"hint: {line}", err=True)

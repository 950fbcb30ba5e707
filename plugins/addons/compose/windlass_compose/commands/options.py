"""Short declarations for Compose's many options. Names are separated by spaces."""

from collections.abc import Callable
from typing import Any

import click

PASSES_ARGUMENTS = {"allow_interspersed_args": False}
"""The settings of a command whose options end at the service, since the rest is the container's command line."""


def flag[F: Callable[..., Any]](names: str, text: str) -> Callable[[F], F]:
    """Add an option without a value."""
    return click.option(*names.split(), is_flag=True, help=text)


def value[F: Callable[..., Any]](names: str, metavar: str, text: str, **settings: Any) -> Callable[[F], F]:
    """Add an option with a value."""
    return click.option(*names.split(), metavar=metavar, help=text, **settings)


def ignored[F: Callable[..., Any]](names: str, *, has_value: bool = False) -> Callable[[F], F]:
    """Accept options that change nothing here."""
    return click.option(*names.split(), is_flag=not has_value, hidden=True, expose_value=False)


def rejected[F: Callable[..., Any]](names: str, advice: str) -> Callable[[F], F]:
    """Reject options that cannot be obeyed."""

    def reject(_context: click.Context, _option: click.Parameter, is_given: bool) -> None:  # noqa: FBT001
        if is_given:
            raise click.UsageError(f"{' or '.join(names.split())} is not supported; {advice}")

    return click.option(*names.split(), is_flag=True, hidden=True, expose_value=False, callback=reject)


def _take_over(context: click.Context, _option: click.Parameter, is_given: bool) -> None:  # noqa: FBT001
    context.obj.takes_over = is_given


take_over_option = click.option(
    "--take-over",
    is_flag=True,
    expose_value=False,
    callback=_take_over,
    help="Confirm that the project has moved here.",
)
services_argument = click.argument("names", nargs=-1, metavar="[SERVICE]...")
timeout_option = value(
    "-t --timeout", "SECONDS", "Time for containers to exit.  [default: stop_grace_period]", type=click.IntRange(0)
)
index_option = value("--index", "NUMBER", "The replica.", type=click.IntRange(0), default=0)
wait_option = flag("--wait", "Wait until the services are running and healthy.")
wait_timeout_option = value("--wait-timeout", "SECONDS", "Limit for --wait.", type=click.IntRange(0), default=0)
pull_option = click.option(
    "--pull", type=click.Choice(["always", "missing", "never", "policy"]), default="policy", help="When to pull images."
)

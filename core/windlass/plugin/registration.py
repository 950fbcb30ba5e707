"""A named driver or command, as `register_*` hooks return it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Literal

CommandGroup = Literal["applications", "cluster", "plugins", "daemons"]


@dataclass(frozen=True, slots=True)
class DriverRegistration:
    """A named driver.

    `build` receives the context that the hook names, such as a `NodeContext`, and returns the driver.

    A name must be unique per driver kind across all plugins. A duplicate is a start-up error that names both plugins.
    `replaces` names the registrations of the same hook that this one turns off. It may reuse such a name.
    `requires` names the plugins and registrations, such as `kinds/Pod`, without which it is left out.
    """

    name: str
    build: Callable[[Any], Any]
    description: str = ""
    replaces: str | Sequence[str] = ()
    requires: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class CommandRegistration:
    """A click command that is imported only when it runs, so that it does not slow down `windlass --help`.

        CommandRegistration("prices", "node_prices.cli:prices", "List the nodes' prices.", group="cluster")

    `target` is `module:attribute`. `summary` is the command's line in `--help`, under the heading of its `group`.
    A higher `priority` comes first there. Equal ones keep the order of their plugins and of their registration.
    With `needs_linux`, as for all daemons, running it on another system is an error.

    A command that changes something sets `finishes`, and then runs within `windlass.commands.finishing`, except with
    `--dry-run` or `--foreground`. A group gives the names of such subcommands, or True for all.
    """

    name: str
    target: str
    summary: str
    group: CommandGroup = "plugins"
    needs_linux: bool = False
    finishes: bool | tuple[str, ...] = False
    priority: int = 0

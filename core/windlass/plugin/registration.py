"""A named driver or command, as `register_*` hooks return it."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from windlass.signatures import signature_of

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

    def __post_init__(self) -> None:
        if context := _declared_context(self.build):
            object.__setattr__(self, "build", _TypedBuilder(self.build, context))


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


@dataclass(frozen=True, slots=True)
class _TypedBuilder:
    """Lets wrappers and tests that were written for Windlass 0.3 call a builder with a plain dictionary."""

    builder: Callable[[Any], Any]
    context: Any

    def __call__(self, values: Mapping[str, Any]) -> Any:
        return self.builder(self.context.of(values))


def builder_of(registration: object) -> Any:
    """Return the function or class that a registration was given as `build`; None if it has none."""
    build = getattr(registration, "build", None)
    return build.builder if isinstance(build, _TypedBuilder) else build


def _declared_context(build: Callable[..., Any]) -> type | None:
    """Return the context type with which a builder's parameter is annotated, also as a string."""
    try:
        annotation = next(iter(signature_of(build).parameters.values())).annotation
    except StopIteration, TypeError, ValueError:  # no parameter, or a signature that cannot be read
        return None
    name = str(getattr(annotation, "__forward_arg__", getattr(annotation, "__name__", annotation))).rpartition(".")[2]
    if not name.endswith("Context"):
        return None
    from windlass.plugin import contexts  # noqa: PLC0415 - every command imports this module

    return getattr(contexts, name, None)

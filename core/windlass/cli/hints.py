"""Lets a built-in group of commands point out that the user may have meant its subcommand of the same name.

The group's name is an entry point in `windlass.hints`, whose target is a module with the functions of `Hints`. No
plugin is loaded, so a broken one cannot keep `windlass down` from running.
"""

from collections.abc import Collection
from pkgutil import resolve_name
from typing import Protocol

GROUP = "windlass.hints"


class Hints(Protocol):
    """The hints of one group. Each is '' if it does not apply."""

    def for_unknown_command(self, name: str) -> str:
        """Return a sentence about a command that `windlass` itself lacks."""
        ...

    def for_directory(self, name: str) -> str:
        """Return a clause if the working directory suggests that the group's subcommand was meant."""
        ...

    def application_in_directory(self, namespace: str) -> tuple[str, str] | None:
        """Return the namespace and name of the group's application in the working directory. `namespace` is `-n`."""
        ...


def unknown_command_hints(name: str, known: Collection[str]) -> list[str]:
    """Return the sentences of the groups that are among the `known` commands."""
    sentences = [hints.for_unknown_command(name) for group, hints in _load().items() if group in known]
    return [sentence for sentence in sentences if sentence]


def directory_hint(name: str) -> str:
    """Return what the user may have meant by this command in the working directory, or ''."""
    clauses = [hints.for_directory(name) for hints in _load().values()]
    return "; ".join(clause for clause in clauses if clause)


def application_in_directory(namespace: str) -> tuple[str, str] | None:
    """Return the namespace and name of the application whose files are in the working directory, if a group has one."""
    return next(filter(None, (hints.application_in_directory(namespace) for hints in _load().values())), None)


def _load() -> dict[str, Hints]:
    from windlass.plugin.loading.entry_points import own_entry_points  # noqa: PLC0415 - few commands give a hint

    return {group: resolve_name(target) for group, target in own_entry_points(GROUP).items()}

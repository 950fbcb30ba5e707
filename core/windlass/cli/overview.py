"""The list of commands in `windlass --help`, and the advice for a name that is not in it. No command is imported."""

import inspect
from collections.abc import Collection, Mapping
from typing import get_args

import click

from windlass.cli.hints import unknown_command_hints
from windlass.cli.own_commands import Command
from windlass.plugin.registration import CommandGroup, CommandRegistration
from windlass.version import is_core_alone, needs_full_install

GROUPS = get_args(CommandGroup)
KUBECTL_COMMANDS = """
    annotate api-resources api-versions apply attach auth autoscale certificate cluster-info completion config cordon cp
    create debug delete describe diff drain edit events exec explain expose get kustomize label logs options patch
    plugin port-forward proxy replace rollout run scale set taint top uncordon version wait
"""
CORE_ALONE = "Run an orchestrator on the core of Windlass. Pods, Nodes and their commands need a full installation."
SYNONYMS = {
    "deploy": "apply",
    "inspect": "describe",
    "ls": "get",
    "list": "get",
    "plugin": "plugins",
    "ps": "get",
    "rm": "delete",
    **{name: f"rollout {name}" for name in ("pause", "resume", "undo")},
    "start": "up",
    "stop": "down",
    "help": "--help",
}
"""What users of other tools type, which no comparison of spellings would find."""


def summary(command: Command) -> str:
    """Return a command's description in full. Click's own short help is cut off at the terminal's width."""
    if isinstance(command, CommandRegistration):
        return command.summary
    return " ".join((command.short_help or inspect.cleandoc(command.help or "").partition("\n\n")[0]).split())


def write_groups(formatter: click.HelpFormatter, commands: Mapping[str, Command]) -> None:
    """Write one section per group, with the descriptions of all sections aligned."""
    width = max(map(len, commands))
    commands = dict(sorted(commands.items(), key=lambda item: -_priority(item[1])))
    for group in GROUPS:
        if rows := [
            (name.ljust(width), summary(command)) for name, command in commands.items() if _group(command) == group
        ]:
            with formatter.section(group.capitalize()):
                formatter.write_dl(rows)


def unknown_command(name: str, known: Collection[str]) -> str:
    """Return the error for a command that does not exist."""
    error = _with_advice(name, known)
    if is_core_alone():  # it cannot know the commands of plugins that are not installed
        return f"{error}\nhint: {needs_full_install('a command of the other built-in plugins')}"
    return error


def _with_advice(name: str, known: Collection[str]) -> str:
    error = f"No such command {name!r}."
    advice = "".join(f" {sentence}" for sentence in unknown_command_hints(name, known))
    if name in ("start", "stop"):
        return f"{error}{advice} `windlass {SYNONYMS[name]}` {name}s the whole cluster on this machine."
    if name in KUBECTL_COMMANDS.split() and name not in SYNONYMS:
        return f"{error} It is a command of kubectl.{advice}"
    # difflib rates `gte` as far from `get`.
    swapped = [candidate for candidate in known if sorted(candidate) == sorted(name)]
    from difflib import get_close_matches  # noqa: PLC0415 - only an error needs it

    close = [SYNONYMS[name]] if name in SYNONYMS else swapped or get_close_matches(name.lower(), known, n=2, cutoff=0.7)
    guess = f" Did you mean {' or '.join(f'`windlass {candidate}`' for candidate in close)}?" if close else ""
    return error + guess + advice


def _group(command: Command) -> str:
    return command.group if isinstance(command, CommandRegistration) and command.group in GROUPS else "plugins"


def _priority(command: Command) -> int:
    return command.priority if isinstance(command, CommandRegistration) else 0

"""The CLI reference. It reads click's objects instead of `--help`, whose layout depends on the version and terminal."""

import inspect
import re
from importlib import metadata

import click

from tests.meta.reference.markdown import anchor, code, prose, table
from windlass.cli.own_commands import OWN_COMMANDS, resolve
from windlass.version import OWN_DISTRIBUTION

STATED_DEFAULT = re.compile(r"\s*\[default: (.*)\]$")


def builtin_plugins():
    """Return the plugins of Windlass' own distribution by name, whatever else is installed."""
    entry_points = metadata.distribution(OWN_DISTRIBUTION).entry_points.select(group="windlass")
    return {one.name: one.load() for one in sorted(entry_points, key=lambda one: one.name)}


def walk(path, command):
    if not command.hidden:
        yield path, command
        context = click.Context(command)
        for name in sorted(command.list_commands(context)) if isinstance(command, click.Group) else ():
            yield from walk(f"{path} {name}", command.get_command(context, name))


def usage(path, command):
    words = [path, "[OPTIONS]"] if options(command) else [path]
    for argument in (one for one in command.params if isinstance(one, click.Argument)):
        word = argument.metavar or (argument.name.upper() if argument.required else f"[{argument.name.upper()}]")
        words.append(word + "..." * (argument.nargs != 1 and not argument.metavar))
    return " ".join(words + ["COMMAND"] * isinstance(command, click.Group))


def options(command):
    return [one for one in command.params if isinstance(one, click.Option) and not one.hidden]


def default(option):
    if stated := STATED_DEFAULT.search(option.help or ""):
        return stated[1]
    if isinstance(option.show_default, str):
        return option.show_default
    if option.required:
        return "required"
    if option.is_flag:
        chosen = option.opts if option.default is True else option.secondary_opts
        return f"`{chosen[-1]}`" if option.secondary_opts and isinstance(option.default, bool) else ""
    values = option.default if isinstance(option.default, tuple | list) else [option.default]
    return ", ".join(f"`{value}`" for value in values if isinstance(value, str | int | float) and value != "")


def row(option):
    flags = ", ".join([*option.opts, *option.secondary_opts])
    value = "" if option.is_flag or option.count else " " + (option.metavar or option.type.name.split()[0].upper())
    notes = [STATED_DEFAULT.sub("", option.help or "")]
    if choices := getattr(option.type, "choices", None):
        notes.append("One of " + ", ".join(f"`{choice}`" for choice in choices) + ".")
    if option.multiple and "repeat" not in notes[0].lower():
        notes.append("Repeatable.")
    if option.envvar:
        notes.append(f"Environment: `{option.envvar}`.")
    return f"`{flags}{value}`", default(option), " ".join(notes)


def render():
    plugins = builtin_plugins()
    top = {one.name: resolve(one) for one in plugins.pop("windlass-cluster").register_commands()}
    top |= {name: resolve(one) for name, one in OWN_COMMANDS.items()}
    for plugin in plugins.values():
        top |= {one.name: resolve(one) for one in getattr(plugin, "register_commands", list)()}
    commands = [found for name, command in top.items() for found in walk(f"windlass {name}", command)]
    summaries = [(f"[{path}](#{anchor(path)})", inspect.cleandoc(one.help).split("\n\n")[0]) for path, one in commands]
    yield table(("Command", "Purpose"), summaries)
    for path, command in commands:
        yield from (f"{'#' * len(path.split())} {path}", code(usage(path, command)), prose(command.help))
        if options(command):
            yield table(("Option", "Default", "Description"), map(row, options(command)))
        yield prose(command.epilog)

"""Describe what programs and users can depend on: names, signatures, hooks, plugins, commands and settings.

At a release, `python -m tests.meta.public_surface` replaces `public_surface.json` with its surface. An entry
maps a name to None, or to its parameters: `name` is required, `name=` is optional, `*` starts the keyword-only ones.
"""

import dataclasses
import enum
import inspect
import json
from annotationlib import Format, get_annotations
from importlib import metadata
from pathlib import Path

import click
import marshmallow
import pluggy

from tests.meta.reference import public_types
from windlass.signatures import signature_of
from windlass.version import OWN_DISTRIBUTION

RECORD = Path(__file__).with_suffix(".json")
REMOVED = RECORD.with_name("removed.txt")


def parameters(function):
    try:
        signature = signature_of(function)
    except TypeError, ValueError:
        return None
    found = []
    for one in signature.parameters.values():
        if one.kind in (one.KEYWORD_ONLY, one.VAR_POSITIONAL) and "*" not in found:
            found.append("*")
        if one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD):
            found.append("*args=" if one.kind is one.VAR_POSITIONAL else "**kwargs=")
        else:
            found.append(one.name + "=" * (one.default is not one.empty))
    return " ".join(found)


def describe(module, name):
    """Yield the entries of one importable name: itself and, for a class, its public members. Nothing if it is missing."""
    key = f"import {module}:{name}"
    try:
        value = getattr(__import__(module, fromlist=[name]), name)
    except ImportError, AttributeError:
        return
    is_ours = getattr(value, "__module__", "").startswith("windlass")
    # The signatures of these classes are Python's, and differ between its versions.
    is_standard = getattr(value, "_is_protocol", False) or isinstance(value, enum.EnumType)
    yield key, parameters(value) if is_ours and callable(value) and not is_standard else None
    if not (is_ours and inspect.isclass(value)):
        return
    for base in reversed([one for one in value.__mro__ if one.__module__.startswith("windlass")]):
        for member in (*get_annotations(base, format=Format.STRING), *vars(base)):
            if not member.startswith(("_", "test_")):
                method = vars(base).get(member)
                method = getattr(method, "__func__", method)
                yield f"{key}.{member}", parameters(method) if inspect.isfunction(method) else None


def settings(prefix, schema):
    for name, field in schema.fields.items():
        key = f"{prefix}.{field.data_key or name}"
        yield key, None
        inner = getattr(field, "value_field", None) or getattr(field, "inner", None) or field
        if isinstance(inner, marshmallow.fields.Nested):
            yield from settings(key, inner.schema)


def plugins():
    for entry_point in metadata.distribution(OWN_DISTRIBUTION).entry_points:
        yield f"entry-point {entry_point.group} {entry_point.name}", None
        if entry_point.group != "windlass":
            continue
        module = entry_point.load()
        if hasattr(module, "add_hooks"):  # its other hooks rely on that call
            module.add_hooks(pluggy.PluginManager("windlass"))
        for hook, function in vars(module).items():
            if hook == "register_config_schema":
                yield from settings(f"setting plugins.config.{function()['section']}", function()["schema"]())
            elif hook.startswith("register_") and hasattr(function, "windlass_impl"):
                for one in () if inspect.isgeneratorfunction(function) else function():  # a wrapper needs pluggy
                    name = getattr(one, "name", None) or f"{one.group}/{one.version}/{one.kind}"
                    yield f"registration {entry_point.name} {hook} {name}", None


def commands(command, path="windlass"):
    arguments = [one for one in command.params if isinstance(one, click.Argument)]
    required = [one.opts[-1] for one in command.params if one.required and one not in arguments]
    yield f"command {path}", " ".join([*(one.name + "=" * (not one.required) for one in arguments), "*", *required])
    for option in (one for one in command.params if one not in arguments):
        for flag in (*option.opts, *option.secondary_opts):
            yield f"option {path} {flag}", None
            yield from ((f"option {path} {flag}={choice}", None) for choice in getattr(option.type, "choices", ()))
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from commands(command.get_command(context, name), f"{path} {name}")


def surface(names):
    """Return the installed Windlass' surface. `names` are the (module, name) pairs to describe."""
    from windlass.cli.main import cli
    from windlass.config import PluginsConfig
    from windlass.plugin import hookspecs

    entries = dict(entry for module, name in sorted(names) for entry in describe(module, name))
    hooks = {name: spec for name, spec in vars(hookspecs).items() if hasattr(spec, "windlass_spec")}
    entries |= {f"hook {name}": parameters(spec) for name, spec in hooks.items()}
    entries |= {f"setting plugins.{field.name}": None for field in dataclasses.fields(PluginsConfig)}
    return entries | dict(plugins()) | dict(commands(cli))


if __name__ == "__main__":
    RECORD.write_text(json.dumps(surface(public_types.public_names()), indent=0, sort_keys=True) + "\n")

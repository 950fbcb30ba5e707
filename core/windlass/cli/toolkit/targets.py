"""Parses the arguments that name objects: `KIND`, `KIND NAME...`, `KIND,KIND` and `KIND/NAME...`."""

from collections.abc import Sequence
from typing import NamedTuple

import click

from windlass.cli.toolkit.kinds import Kind, Kinds


class Target(NamedTuple):
    """One object or, without a name, the objects of a kind."""

    kind: Kind
    name: str = ""
    namespace: str = ""
    """Set if the object need not be in the command's namespace."""

    @property
    def label(self) -> str:
        """The object as kubectl prints it: `deployment.apps/web`."""
        return self.kind.label(self.name)


def parse_targets(kinds: Kinds, arguments: Sequence[str]) -> list[Target]:
    """Return what the arguments name, in their order and without repetitions."""
    if not arguments:
        raise click.UsageError("name a kind or an object, such as `pods` or `deployment/web`")
    # An unset shell variable must not select every object.
    if not all(arguments):
        raise click.UsageError("a name may not be empty")
    with_kind = ["/" in argument for argument in arguments]
    if all(with_kind):
        return list(dict.fromkeys(parse_target(kinds, argument) for argument in arguments))
    if any(with_kind):
        raise click.UsageError("write either KIND NAME... or KIND/NAME..., but not both")
    names = dict.fromkeys(arguments[1:] or [""])
    return [Target(kind, name) for kind in kinds.expand(arguments[0]) for name in names]


def parse_target(kinds: Kinds, argument: str) -> Target:
    """Return the object that `KIND/NAME` names. A plain `NAME` is that of a pod."""
    kind, name = argument.split("/", 1) if "/" in argument else ("pods", argument)
    if not kind or not name or "/" in name:
        raise click.UsageError(f'"{argument}" is not of the form KIND/NAME')
    return Target(kinds.find(kind), name)

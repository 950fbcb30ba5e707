"""Shell completion of kinds, objects and namespaces.

The shell runs `windlass` for each Tab, and shows whatever it prints. So every failure is just an empty list.
"""

import functools
import re
from collections.abc import Callable, Iterable

import click

from windlass import Resource, WindlassError
from windlass.apis.resources import NAMESPACES
from windlass.cli.connection import connection_of
from windlass.cli.toolkit.kinds import Kind
from windlass.cli.toolkit.scope import Scope
from windlass.client.messages import path_of

TIMEOUT_SECONDS = 2.0
METADATA_ONLY = {"Accept": "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"}
PLAIN_WORD = re.compile(r"[\w.:/@-]+", re.ASCII)
"""The shell inserts a completion into the command line unquoted, and a Role's name can contain anything."""

Completer = Callable[[click.Context, click.Parameter, str], list[str]]


def completing(candidates: Callable[[Scope, click.Context, str], Iterable[str]]) -> Completer:
    """Make a completer of a function that returns the candidates for what was typed."""

    @functools.wraps(candidates)
    def complete(ctx: click.Context, _param: click.Parameter, typed: str) -> list[str]:
        try:
            connection = connection_of(ctx)
            namespace = ctx.params.get("namespace") or connection.kubeconfig.namespace or "default"
            found = set(candidates(Scope(connection, namespace, TIMEOUT_SECONDS), ctx, typed))
        except WindlassError, click.UsageError:
            return []
        return sorted(word for word in found if word.startswith(typed) and PLAIN_WORD.fullmatch(word))

    return complete


def listed_names(scope: Scope, resource: Resource) -> list[str]:
    """Return the names of a resource's objects."""
    listed = scope.read(path_of(resource, scope.namespace), headers=METADATA_ONLY)
    return [item["metadata"]["name"] for item in listed.get("items") or ()]


def qualified_names(scope: Scope, kind: str) -> list[str]:
    """Return `KIND/NAME` for each object of a kind."""
    return [f"{kind}/{name}" for name in listed_names(scope, scope.kinds.find(kind).resource)]


def completer(is_suitable: Callable[[Kind], bool]) -> Completer:
    """Return a completer of `KIND NAME...` and `KIND/NAME...` that offers the suitable kinds."""

    def candidates(scope: Scope, ctx: click.Context, typed: str) -> Iterable[str]:
        earlier = ctx.params.get("arguments") or ()
        if "/" in typed:
            return qualified_names(scope, typed.partition("/")[0])
        if earlier and "/" not in earlier[0]:
            return set(listed_names(scope, scope.kinds.find(earlier[0]).resource)) - set(earlier[1:])
        return [kind.resource.plural for kind in scope.kinds if "list" in kind.verbs and is_suitable(kind)]

    return completing(candidates)


complete_targets = completer(lambda _kind: True)
"""The `shell_complete` of an argument named `arguments`, for `parse_targets`."""


@completing
def complete_namespaces(scope: Scope, _ctx: click.Context, _typed: str) -> Iterable[str]:
    """Complete a namespace."""
    return listed_names(scope, NAMESPACES)

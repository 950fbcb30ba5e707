"""Shell completion of kinds, objects, namespaces and containers.

The shell runs `windlass` for each Tab, and shows whatever it prints. So every failure is just an empty list.
"""

import functools
import re
from collections.abc import Callable, Iterable

import click

from windlass import Resource, WindlassError
from windlass.apis.resources import NAMESPACES, NODES, PODS
from windlass.commands import connection_of
from windlass_cli.toolkit.kinds import Kind, path_of
from windlass_cli.toolkit.scope import Scope
from windlass_cli.toolkit.targets import parse_target

TIMEOUT_SECONDS = 2.0
METADATA_ONLY = {"Accept": "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"}
PLAIN_WORD = re.compile(r"[\w.:/@-]+", re.ASCII)
"""The shell inserts a completion into the command line unquoted, and a Role's name can contain anything."""
POD_OWNERS = ("deployment", "statefulset", "daemonset", "replicaset", "job", "service", "pod")

Completer = Callable[[click.Context, click.Parameter, str], list[str]]


def _completer(candidates: Callable[[Scope, click.Context, str], Iterable[str]]) -> Completer:
    @functools.wraps(candidates)
    def complete(ctx: click.Context, _param: click.Parameter, typed: str) -> list[str]:
        try:
            connection = connection_of(ctx)
            namespace = ctx.params.get("namespace") or connection.kubeconfig.namespace or "default"
            found = set(candidates(Scope(connection, namespace, TIMEOUT_SECONDS), ctx, typed))
        except (WindlassError, click.UsageError):
            return []
        return sorted(word for word in found if word.startswith(typed) and PLAIN_WORD.fullmatch(word))

    return complete


def _names(scope: Scope, resource: Resource) -> list[str]:
    listed = scope.read(path_of(resource, scope.namespace), headers=METADATA_ONLY)
    return [item["metadata"]["name"] for item in listed.get("items") or ()]


def _qualified_names(scope: Scope, kind: str) -> list[str]:
    return [f"{kind}/{name}" for name in _names(scope, scope.kinds.find(kind).resource)]


def completer(is_suitable: Callable[[Kind], bool]) -> Completer:
    """Return a completer of `KIND NAME...` and `KIND/NAME...` that offers the suitable kinds."""

    def candidates(scope: Scope, ctx: click.Context, typed: str) -> Iterable[str]:
        earlier = ctx.params.get("arguments") or ()
        if "/" in typed:
            return _qualified_names(scope, typed.partition("/")[0])
        if earlier and "/" not in earlier[0]:
            return set(_names(scope, scope.kinds.find(earlier[0]).resource)) - set(earlier[1:])
        return [kind.resource.plural for kind in scope.kinds if "list" in kind.verbs and is_suitable(kind)]

    return _completer(candidates)


complete_targets = completer(lambda _kind: True)


@_completer
def complete_pod_owners(scope: Scope, _ctx: click.Context, typed: str) -> Iterable[str]:
    """Complete a pod's name, or `KIND/NAME` once the beginning of a kind is typed."""
    if "/" in typed:
        return _qualified_names(scope, typed.partition("/")[0])
    kinds = [kind for kind in POD_OWNERS if typed and kind.startswith(typed)]
    return [*_names(scope, PODS), *(name for kind in kinds for name in _qualified_names(scope, kind))]


@_completer
def complete_containers(scope: Scope, ctx: click.Context, _typed: str) -> Iterable[str]:
    """Complete a container of the pod or workload that the command line names."""
    from windlass_cli.toolkit.pods import container_names  # noqa: PLC0415 - every command imports this module

    # Click has not assigned the arguments if the line ends with an option that lacks its value.
    target = parse_target(scope.kinds, ctx.params.get("name") or next(iter(ctx.args), ""))
    obj = scope.get(target.kind.resource, target.name)
    return container_names(obj.get("spec", {}).get("template") or {"spec": {}, **obj})


@_completer
def complete_namespaces(scope: Scope, _ctx: click.Context, _typed: str) -> Iterable[str]:
    """Complete a namespace."""
    return _names(scope, NAMESPACES)


@_completer
def complete_nodes(scope: Scope, _ctx: click.Context, _typed: str) -> Iterable[str]:
    """Complete a node."""
    return _names(scope, NODES)

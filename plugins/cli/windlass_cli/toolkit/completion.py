"""Shell completion of pods, containers and nodes."""

from collections.abc import Iterable

import click

from windlass.apis.resources import NODES, PODS
from windlass.cli.toolkit.completion import completing, listed_names, qualified_names
from windlass.cli.toolkit.targets import parse_target
from windlass.commands import Scope
from windlass_cli.toolkit.pods import container_names

POD_OWNERS = ("deployment", "statefulset", "daemonset", "replicaset", "job", "service", "pod")


@completing
def complete_pod_owners(scope: Scope, _ctx: click.Context, typed: str) -> Iterable[str]:
    """Complete a pod's name, or `KIND/NAME` once the beginning of a kind is typed."""
    if "/" in typed:
        return qualified_names(scope, typed.partition("/")[0])
    kinds = [kind for kind in POD_OWNERS if typed and kind.startswith(typed)]
    return [*listed_names(scope, PODS), *(name for kind in kinds for name in qualified_names(scope, kind))]


@completing
def complete_containers(scope: Scope, ctx: click.Context, _typed: str) -> Iterable[str]:
    """Complete a container of the pod or workload that the command line names."""
    # Click has not assigned the arguments if the line ends with an option that lacks its value.
    target = parse_target(scope.kinds, ctx.params.get("name") or next(iter(ctx.args), ""))
    obj = scope.get(target.kind.resource, target.name)
    return container_names(obj.get("spec", {}).get("template") or {"spec": {}, **obj})


@completing
def complete_nodes(scope: Scope, _ctx: click.Context, _typed: str) -> Iterable[str]:
    """Complete a node."""
    return listed_names(scope, NODES)

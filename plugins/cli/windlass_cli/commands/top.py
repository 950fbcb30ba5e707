"""`windlass top`."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import click

from windlass import NotFoundError, Obj, Resource, WindlassError
from windlass.apimachinery.quantity import cpu_millis, int_value
from windlass.apis.resources import NODES, PODS
from windlass.cli.toolkit.command import no_headers_option, selector_option
from windlass.cli.toolkit.selection import report_empty
from windlass.cli.toolkit.tables import Columns
from windlass.commands import Scope, all_namespaces_option, scoped_command
from windlass_cli.toolkit.completion import complete_nodes, complete_pod_owners
from windlass_cli.toolkit.options import AppGroup

POD_METRICS = Resource("metrics.k8s.io", "v1beta1", "pods")
NODE_METRICS = Resource("metrics.k8s.io", "v1beta1", "nodes", namespaced=False)
UNKNOWN = "<unknown>"
NOT_YET = "no metrics yet: usage is measured a few seconds after a container or a node has started"
NOT_SERVED = (
    "the API server does not serve metrics.k8s.io; check that it loads the plugin windlass-api-resource-metrics"
)

sort_option = click.option("--sort-by", type=click.Choice(["cpu", "memory"]), help="Put the largest first.")


class Usage(NamedTuple):
    """CPU in millicores and memory in bytes."""

    cpu: int
    memory: int

    @classmethod
    def total(cls, amounts: Sequence[Obj]) -> Usage:
        """Add maps of quantities."""
        cpu = sum(cpu_millis(amount.get("cpu", "0")) for amount in amounts)
        return cls(cpu, sum(int_value(amount.get("memory", "0")) for amount in amounts))

    def cells(self) -> tuple[str, str]:
        """Return both as kubectl prints them."""
        return f"{self.cpu}m", f"{self.memory // 2**20}Mi"


@scoped_command()
@click.argument("name", default="", shell_complete=complete_pod_owners)
@selector_option
@all_namespaces_option
@click.option("--containers", is_flag=True, help="Show each container.")
@sort_option
@no_headers_option
def pods(*, scope: Scope, name: str, selector: str, containers: bool, sort_by: str | None, no_headers: bool) -> None:
    """Show the CPU and memory usage of pods."""
    rows = []
    for pod in _metrics(scope, POD_METRICS, PODS, name, selector):
        names = [*([] if scope.namespace else [pod["metadata"]["namespace"]]), pod["metadata"]["name"]]
        parts = pod.get("containers") or ()
        if containers:
            rows += [([*names, container["name"]], Usage.total([container["usage"]])) for container in parts]
        else:
            rows.append((names, Usage.total([container["usage"] for container in parts])))
    header = [*([] if scope.namespace else ["NAMESPACE"]), *(["POD"] if containers else []), "NAME"]
    cells = [[*names, *usage.cells()] for names, usage in sorted(rows, key=_order(sort_by))]
    _print(scope, [] if no_headers else [*header, "CPU(cores)", "MEMORY(bytes)"], cells)


@scoped_command()
@click.argument("name", default="", shell_complete=complete_nodes)
@selector_option
@sort_option
@no_headers_option
def nodes(*, scope: Scope, name: str, selector: str, sort_by: str | None, no_headers: bool) -> None:
    """Show the CPU and memory usage of nodes."""
    found = [scope.get(NODES, name)] if name else scope.items(NODES, selector)
    allocatable = {node["metadata"]["name"]: Usage.total([node["status"].get("allocatable", {})]) for node in found}
    metrics = _metrics(scope, NODE_METRICS, NODES, name, selector)
    rows = [([item["metadata"]["name"]], Usage.total([item["usage"]])) for item in metrics]
    cells = [
        _node_cells(node, usage, allocatable.get(node, Usage(0, 0)))
        for (node,), usage in sorted(rows, key=_order(sort_by))
    ]
    measured = {node for (node,), _ in rows}
    cells += [[node, *[UNKNOWN] * 4] for node in allocatable if node not in measured]
    _print(scope, [] if no_headers else ["NAME", "CPU(cores)", "CPU(%)", "MEMORY(bytes)", "MEMORY(%)"], cells)


@scoped_command()
@click.argument("node", default="", shell_complete=complete_nodes)
@selector_option
@no_headers_option
def devices(*, scope: Scope, node: str, selector: str, no_headers: bool) -> None:
    """Show the devices of nodes, their health, and the pods that hold them."""
    from windlass_cli.describe.devices import DeviceRow, read_devices  # noqa: PLC0415 - `top pods` does not need it

    found = [scope.get(NODES, node)] if node else scope.items(NODES, selector)
    rows = read_devices(scope, found, with_shared=not (node or selector))
    _print(scope.within(""), [] if no_headers else [column.upper() for column in DeviceRow._fields], rows)


top = AppGroup(
    "top",
    [pods, nodes, devices],
    aliases={"pod": "pods", "po": "pods", "node": "nodes", "no": "nodes", "device": "devices"},
    help="Show the CPU and memory usage of pods or nodes, or devices.",
)


def _metrics(scope: Scope, metrics: Resource, measured: Resource, name: str, selector: str) -> list[Obj]:
    """Return the metrics. Raises WindlassError if they are not served, or the objects have not been measured."""
    try:
        found = [scope.get(metrics, name)] if name else scope.items(metrics, selector)
    except NotFoundError:
        if not any(group["name"] == metrics.group for group in scope.read("/apis")["groups"]):
            raise WindlassError(NOT_SERVED) from None
        if not name:
            raise
        scope.get(measured, name)
        raise WindlassError(f"{name} has {NOT_YET}") from None
    if not found and scope.items(measured, selector, "status.phase=Running" if measured == PODS else ""):
        raise WindlassError(NOT_YET)
    return found


def _order(sort_by: str | None) -> Callable[[tuple[list[str], Usage]], Any]:
    return lambda row: (-getattr(row[1], sort_by) if sort_by else 0, row[0])


def _node_cells(name: str, usage: Usage, allocatable: Usage) -> list[str]:
    cpu, memory = usage.cells()
    shares = [f"{100 * used // total}%" if total else UNKNOWN for used, total in zip(usage, allocatable, strict=True)]
    return [name, cpu, shares[0], memory, shares[1]]


def _print(scope: Scope, header: Sequence[str], rows: Sequence[Sequence[str]]) -> None:
    if rows:
        click.echo("\n".join(Columns().align(filter(None, [header, *rows]))))
    else:
        report_empty(scope)

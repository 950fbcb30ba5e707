"""`windlass queues`."""

import json
from collections.abc import Mapping, Sequence

import click

from windlass import ForbiddenError, NotFoundError, Obj, WindlassError
from windlass.commands import Columns, Scope, all_namespaces_option, scoped_command
from windlass.objects import cpu_millis, int_value, is_extended
from windlass_queues.command_table import PATH

Rows = list[list[str]]
NONE = "<none>"
GIB = 1 << 30


@scoped_command("queues")
@all_namespaces_option
@click.option("-o", "--output", type=click.Choice(["json"]), help="Print JSON instead of tables.")
def queues(scope: Scope, output: str | None) -> None:
    """Show the Queues, your place and the free GPUs.

    Prints what each Queue uses, what is free on each node, and what the namespace's work waits for. It needs only the
    permission to list the namespace's Jobs.
    """
    found = _read(scope)
    if output:
        click.echo(json.dumps(found, indent=2))
        return
    where = f"the namespace {scope.namespace}" if scope.namespace else "any namespace"
    parts = [
        _table(_queue_rows(found["queues"]), "The cluster has no Queues."),
        _table(_node_rows(found["nodes"]), "The cluster has no nodes."),
        _table(_waiting_rows(found["waiting"], scope.namespace), f"Nothing waits in {where}."),
    ]
    if found["priorities"]:
        parts.append(f"Granted priorities: {', '.join(found['priorities'])}")
    click.echo("\n\n".join(parts))


def _read(scope: Scope) -> Obj:
    try:
        return scope.read(PATH, {"namespace": scope.namespace})
    except (ForbiddenError, NotFoundError) as error:
        if isinstance(error, ForbiddenError) and PATH not in error.message:  # it is about Jobs, not an unknown path
            raise
        raise WindlassError(f"the cluster does not serve {PATH}; unblock its plugin windlass-queues") from error


def _table(rows: Rows, if_empty: str) -> str:
    return "\n".join(line.rstrip() for line in Columns().align(rows)) if rows[1:] else if_empty


def _number(resource: str, quantity: str) -> str:
    if resource == "memory":
        return f"{round(int_value(quantity) / GIB, 1):.10g}Gi"
    if resource == "cpu" or is_extended(resource):
        return f"{cpu_millis(quantity) / 1000:.10g}"
    return quantity


def _amounts(amounts: Mapping[str, str]) -> str:
    return ",".join(f"{name}={_number(name, quantity)}" for name, quantity in sorted(amounts.items())) or NONE


def _queue_rows(entries: Sequence[Obj]) -> Rows:
    rows = [["QUEUE", "GRANTED", "GUARANTEED", "LIMIT", "USED", "RUNNING", "WAITING"]]
    for queue in entries:
        granted = "yes" if queue["granted"] else "no"
        amounts = [_amounts(queue[key]) for key in ("guaranteed", "limit", "used")]
        rows.append([queue["name"], granted, *amounts, str(queue["running"]), str(queue["waiting"])])
    return rows


def _free(node: Obj, resource: str) -> str:
    free = _number(resource, node["free"].get(resource, "0"))
    return f"{free} of {_number(resource, node['allocatable'].get(resource, '0'))}"


def _node_rows(nodes: Sequence[Obj]) -> Rows:
    rows = [["NODE", "STATE", "FREE CPUS", "FREE MEMORY", "FREE DEVICES"]]
    for node in nodes:
        devices = ", ".join(f"{_free(node, name)} {name}" for name in filter(is_extended, node["allocatable"]))
        if devices and node["model"]:
            devices += f" ({node['model']})"
        rows.append([node["name"], node["state"], _free(node, "cpu"), _free(node, "memory"), devices or NONE])
    return rows


def _waiting_rows(entries: Sequence[Obj], namespace: str) -> Rows:
    rows = [["NAMESPACE", "WAITING", "QUEUE", "PLACE", "REASON"]]
    for entry in entries:
        owner, _, name = entry["job"].partition("/")
        kind = entry.get("kind", "Job").lower()
        rows.append([owner, f"{kind}/{name}", entry["queue"], str(entry.get("place", "-")), entry.get("message", "")])
    return [row[1:] for row in rows] if namespace else rows

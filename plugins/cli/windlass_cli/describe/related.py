"""Reads the other objects that belong in a description.

These are events, the pods of a workload, Service or node, and devices.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial
from typing import Any

from windlass import ApiError, Obj, Resource
from windlass.apimachinery.selectors import format_label_selector
from windlass.apis.resources import EVENTS, PODS
from windlass.cli.toolkit.tables import AS_TABLE, NONE
from windlass.client.messages import path_of
from windlass.commands import Scope
from windlass_cli.describe.outline import Table

POD_COLUMNS = ("Name", "Ready", "Status", "Restarts", "Age", "IP", "Node")
EVENT_COLUMNS = ("Type", "Reason", "Last Seen", "Count", "Source", "Message")
SELECT_PODS = ("Service", "ReplicationController", "Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job")


def cells_by_column(table: Obj, row: Obj) -> dict[str, Any]:
    """Return the cells of a Table's row."""
    return {column["name"]: cell for column, cell in zip(table["columnDefinitions"], row["cells"], strict=False)}


def related(scope: Scope, obj: Obj, *, with_events: bool = True) -> Obj:
    """Return the fields to show below an object. What the user may not read shows the reason instead."""
    scope = scope.within(obj["metadata"].get("namespace", ""))
    readers: dict[str, Callable[[], object]] = {"pods": partial(_pods, scope, obj)}
    if (obj["apiVersion"], obj["kind"]) == ("v1", "Node"):
        readers = _node_readers(scope, obj)
    if with_events:
        readers["events"] = partial(_events, scope, obj)
    return {field: _or_error(read) for field, read in readers.items()}


def _node_readers(scope: Scope, node: Obj) -> dict[str, Callable[[], object]]:
    from windlass_cli.describe.allocation import POD_SHARES, allocated_resources, pod_shares  # noqa: PLC0415 - as below

    selector = f"spec.nodeName={node['metadata']['name']},status.phase!=Succeeded,status.phase!=Failed"
    rows = cache(partial(_rows, scope, PODS, {"fieldSelector": selector, "includeObject": "Object"}))

    def pods() -> Table:
        cells = [{**row, **pod_shares(node, pod), "Namespace": pod["metadata"]["namespace"]} for pod, row in rows()]
        return _table(("Namespace", "Name", "Status", *POD_SHARES, "Age"), cells)

    return {
        "devices": partial(_devices, scope, node),
        "pods": pods,
        "allocatedResources": lambda: allocated_resources(node, [pod for pod, _ in rows()]),
    }


def _or_error(read: Callable[[], object]) -> object:
    try:
        return read()
    except ApiError as error:
        return f"<{error}>"


def _devices(scope: Scope, node: Obj) -> Table | None:
    from windlass_cli.describe.devices import DeviceRow, read_devices  # noqa: PLC0415 - only a node needs it

    rows = read_devices(scope, [node])
    return Table([column.title() for column in DeviceRow._fields[1:]], [row[1:] for row in rows]) if rows else None


def _pods(scope: Scope, obj: Obj) -> Table | None:
    if obj["kind"] in SELECT_PODS:
        selector = obj.get("spec", {}).get("selector")
        if isinstance(selector, dict):
            rows = _rows(scope, PODS, {"labelSelector": format_label_selector(selector)})
            return _table(POD_COLUMNS, [row for _, row in rows])
    return None


def _events(scope: Scope, obj: Obj) -> Table:
    name = obj["metadata"]["name"]
    escaped = name.replace("\\", "\\\\").replace(",", "\\,").replace("=", "\\=")
    selector = f"involvedObject.kind={obj['kind']},involvedObject.name={escaped}"
    rows = _rows(scope, EVENTS, {"fieldSelector": selector, "includeObject": "Object"})
    # An earlier object of the same name had another UID. A node's own events have its name as the UID.
    own = [pair for pair in rows if pair[0]["involvedObject"].get("uid") in (obj["metadata"].get("uid"), name, None)]
    return _table(EVENT_COLUMNS, [row for _, row in sorted(own, key=lambda pair: _order(pair[0]))])


def _order(event: Obj) -> tuple[str, int]:
    """Sort events by time. Timestamps have whole seconds, and within one the order of the writes decides."""
    time = event.get("lastTimestamp") or (event.get("series") or {}).get("lastObservedTime") or event.get("eventTime")
    return (time or "")[: len("2000-01-01T00:00:00")], int(event["metadata"]["resourceVersion"])


def _rows(scope: Scope, resource: Resource, params: Mapping[str, str]) -> list[tuple[Obj, Obj]]:
    pages = scope.pages(path_of(resource, scope.namespace), params, AS_TABLE)
    return [(row["object"], cells_by_column(page, row)) for page in pages for row in page.get("rows") or ()]


def _table(columns: Sequence[str], rows: Sequence[Obj]) -> Table:
    return Table(columns, [[str(row.get(column, NONE)).replace("\n", " ") for column in columns] for row in rows])

"""Builds a claim's `status.allocation` from a solution, and reads the devices that one occupies. Pure."""

from collections.abc import Iterator, Sequence

from windlass import Obj, ObjView
from windlass_devices.allocation.demands import Demand, FindClass, applies_to
from windlass_devices.allocation.pools import Device
from windlass_devices.allocation.search import Solution


def used_devices(allocation: ObjView | None) -> list[str]:
    """Return the keys of an allocation's devices. Admin access does not occupy a device."""
    results = ((allocation or {}).get("devices") or {}).get("results") or ()
    keys = (f"{item['driver']}/{item['pool']}/{item['device']}" for item in results if not item.get("adminAccess"))
    return list(dict.fromkeys(keys))


def build_allocation(claim: ObjView, solution: Solution, find_class: FindClass) -> Obj:
    """Return the allocation of a claim. `solution` has only the requests of this claim."""
    spec = claim["spec"].get("devices") or {}
    order = [request["name"] for request in spec.get("requests") or ()]
    solution = sorted(solution, key=lambda item: order.index(item[0].name.partition("/")[0]))
    results = [_result(demand, device) for demand, devices in solution for device in devices]
    config = list(_configurations(spec, [demand for demand, _ in solution], find_class))
    allocation: Obj = {"devices": {"results": results, "config": config}}
    term = _node_term([device for _, devices in solution for device in devices])
    if term:
        allocation["nodeSelector"] = {"nodeSelectorTerms": [term]}
    return allocation


def _result(demand: Demand, device: Device) -> Obj:
    result: Obj = {
        "request": demand.name,
        "driver": device.driver,
        "pool": device.slice_spec["pool"]["name"],
        "device": device.fields["name"],
    }
    if demand.is_admin:
        result["adminAccess"] = True
    return result


def _configurations(spec: ObjView, demands: Sequence[Demand], find_class: FindClass) -> Iterator[Obj]:
    """Yield the classes' configurations, then the claim's: for a driver, later ones take precedence."""
    names_by_class: dict[str, list[str]] = {}
    for demand in demands:
        names_by_class.setdefault(demand.class_name, []).append(demand.name)
    for class_name, names in names_by_class.items():
        class_spec = (find_class(class_name) or {}).get("spec") or {}
        for config in class_spec.get("config") or ():
            yield {"source": "FromClass", "requests": names, **config}
    for config in spec.get("config") or ():
        if not config.get("requests") or any(applies_to(config, demand.name) for demand in demands):
            yield {"source": "FromClaim", **config}


def _node_term(devices: Sequence[Device]) -> Obj:
    """Return the node selector term of the nodes that can use all devices. It is empty if every node can."""
    term: Obj = {}
    for device in devices:
        if node_name := device.slice_spec.get("nodeName"):
            return {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node_name]}]}
        for other in (device.slice_spec.get("nodeSelector") or {}).get("nodeSelectorTerms") or ():
            for field, requirements in other.items():
                known = term.setdefault(field, [])
                known += [requirement for requirement in requirements if requirement not in known]
    return term

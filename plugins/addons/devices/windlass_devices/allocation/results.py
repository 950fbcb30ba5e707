"""Builds a claim's `status.allocation` from a solution, and reads the devices that one occupies. Pure."""

from collections.abc import Iterator, Sequence
from uuid import uuid4

from windlass import Obj, ObjView
from windlass_devices.allocation.capacity import consumed_capacity
from windlass_devices.allocation.demands import Demand, FindClass, applies_to
from windlass_devices.allocation.pools import Device
from windlass_devices.allocation.search import Solution
from windlass_devices.claims.references import device_key, only_node, request_of, results_of


def occupying_results(allocation: ObjView | None) -> list[ObjView]:
    """Return an allocation's results, except those with admin access, which does not occupy a device."""
    return [result for result in results_of(allocation) if not result.get("adminAccess")]


def used_devices(allocation: ObjView | None) -> list[str]:
    """Return the keys of the devices that an allocation occupies, wholly or in part."""
    return list(dict.fromkeys(map(device_key, occupying_results(allocation))))


def build_allocation(claim: ObjView, solution: Solution, find_class: FindClass, node_name: str) -> Obj:
    """Return the allocation of a claim. `solution` has only the requests of this claim."""
    spec = claim["spec"].get("devices") or {}
    order = [request["name"] for request in spec.get("requests") or ()]
    solution = sorted(solution, key=lambda item: order.index(item[0].name.partition("/")[0]))
    results = [_result(claim, demand, device) for demand, devices in solution for device in devices]
    config = list(_configurations(spec, [demand for demand, _ in solution], find_class))
    allocation: Obj = {"devices": {"results": results, "config": config}}
    term = _node_term([device for _, devices in solution for device in devices], node_name)
    if term:
        allocation["nodeSelector"] = {"nodeSelectorTerms": [term]}
    return allocation


def _result(claim: ObjView, demand: Demand, device: Device) -> Obj:
    result: Obj = {
        "request": demand.name,
        "driver": device.driver,
        "pool": device.slice_spec["pool"]["name"],
        "device": device.fields["name"],
    }
    if demand.is_admin:
        result["adminAccess"] = True
    if demand.tolerations:
        result["tolerations"] = request_of(claim, demand.name)["tolerations"]
    if device.is_shareable:
        result["shareID"] = str(uuid4())
        result["consumedCapacity"] = consumed_capacity(demand, device)
    for field in ("bindingConditions", "bindingFailureConditions"):
        if field in device.fields:
            result[field] = device.fields[field]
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


def _node_term(devices: Sequence[Device], node_name: str) -> Obj:
    """Return the node selector term of the nodes that can use all devices. It is empty if every node can."""
    term: Obj = {}
    for device in devices:
        terms = (device.location.get("nodeSelector") or {}).get("nodeSelectorTerms") or ()
        # Several terms are alternatives, which one term cannot express.
        if "nodeName" in device.location or device.fields.get("bindsToNode") or len(terms) > 1:
            return only_node(node_name)
        for other in terms:
            for field, requirements in other.items():
                known = term.setdefault(field, [])
                known += [requirement for requirement in requirements if requirement not in known]
    return term

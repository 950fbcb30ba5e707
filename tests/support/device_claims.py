"""Builders for the kinds of dynamic resource allocation."""

from windlass.apis import resources

DRIVER = "gpu.example.org"
RESOURCES = {
    "Node": resources.NODES,
    "Pod": resources.PODS,
    "DeviceClass": resources.DEVICECLASSES,
    "ResourceSlice": resources.RESOURCESLICES,
    "ResourceClaim": resources.RESOURCECLAIMS,
    "ResourceClaimTemplate": resources.RESOURCECLAIMTEMPLATES,
}
NOT_READY = {"key": "node.kubernetes.io/not-ready", "operator": "Exists"}
"""The API server taints a new Node, and no controller removes the taint of one without an agent."""


def _object(kind, name, spec, **metadata):
    return {
        "apiVersion": RESOURCES[kind].api_version,
        "kind": kind,
        "metadata": {"name": name, **metadata},
        "spec": spec,
    }


def selectors(expressions):
    return {"selectors": [{"cel": {"expression": text}} for text in expressions]} if expressions else {}


def node(name, **labels):
    amounts = {"cpu": "4", "memory": "8Gi", "pods": "300"}
    return {**_object("Node", name, {}, labels=labels), "status": {"allocatable": amounts, "capacity": amounts}}


def device_class(name="gpu", *expressions, **spec):
    return _object("DeviceClass", name, {**selectors(expressions), **spec})


def device(name, **attributes):
    types = {str: "string", int: "int", bool: "bool"}
    return {"name": name, "attributes": {key: {types[type(value)]: value} for key, value in attributes.items()}}


def resource_slice(name, devices, *, driver=DRIVER, pool=None, generation=0, slices=1, **where):
    """Build a slice. `devices` may be a number. Without `where`, it is for the node of the same name."""
    if isinstance(devices, int):
        devices = [device(f"gpu-{index}", index=index) for index in range(devices)]
    pool = {"name": pool or name, "generation": generation, "resourceSliceCount": slices}
    return _object(
        "ResourceSlice", name, {"driver": driver, "pool": pool, "devices": devices, **(where or {"nodeName": name})}
    )


def demand(*expressions, count=1, class_name="gpu", **fields):
    """Build `exactly` or an alternative. `count` may be 'All'."""
    amount = {"allocationMode": "All"} if count == "All" else {"allocationMode": "ExactCount", "count": count}
    return {"deviceClassName": class_name, **amount, **selectors(expressions), **fields}


def claim(name, *demands, **devices):
    """Build a claim with the requests r0, r1, ... A list of demands becomes the alternatives a0, a1, ..."""
    requests = []
    for index, item in enumerate(demands or [demand()]):
        if isinstance(item, list):
            alternatives = [{"name": f"a{position}", **fields} for position, fields in enumerate(item)]
            requests.append({"name": f"r{index}", "firstAvailable": alternatives})
        else:
            requests.append({"name": f"r{index}", "exactly": item})
    return _object("ResourceClaim", name, {"devices": {"requests": requests, **devices}}, namespace="default")


def template(name, *demands, **metadata):
    spec = {"metadata": metadata, "spec": claim(name, *demands)["spec"]}
    return _object("ResourceClaimTemplate", name, spec, namespace="default")


def pod(name, *claims, templates=(), **spec):
    entries = [{"name": f"c{index}", "resourceClaimName": claim} for index, claim in enumerate(claims)]
    entries += [{"name": f"t{index}", "resourceClaimTemplateName": item} for index, item in enumerate(templates)]
    container = {
        "name": "main",
        "image": "app:1",
        "resources": {"claims": [{"name": item["name"]} for item in entries]},
    }
    fields = {"containers": [container], "resourceClaims": entries, "tolerations": [NOT_READY], **spec}
    return _object("Pod", name, fields, namespace="default")


def allocated(obj):
    """Return a claim's devices as `POOL/DEVICE`."""
    allocation = obj.get("status", {}).get("allocation", {})
    return [f"{item['pool']}/{item['device']}" for item in allocation.get("devices", {}).get("results", ())]


def scheduling_message(obj):
    conditions = obj.get("status", {}).get("conditions", ())
    return next((item.get("message", "") for item in conditions if item["type"] == "PodScheduled"), "")

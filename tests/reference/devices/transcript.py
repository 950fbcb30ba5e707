"""Describes calls and responses in short lines that do not depend on the run. The kubelet builds its lists from sets and maps."""

import json


def describe(value):
    """Return a message's fields as one line, with sorted lists."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key}: {describe(item)}" for key, item in sorted(value.items())) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(sorted(map(describe, value))) + "]"
    return str(value)


def describe_pod(pod):
    """Return a line for each container, device and claim in a response of the pod resources API."""
    lines = []
    for container in pod["containers"]:
        prefix = f"{pod['namespace']}/{pod['name']}/{container['name']}"
        lines.append(f"{prefix} has {sorted(container.keys() - {'name'})}")
        lines += [f"{prefix} {describe(device)}" for device in container.get("devices", ())]
        lines += [f"{prefix} {_describe_claim(claim)}" for claim in container.get("dynamic_resources", ())]
    return sorted(lines)


def _describe_claim(claim):
    """The kubelet lists a claim's devices once more after each preparation, each with the CDI names of those before it."""
    resources = claim["claim_resources"]
    devices = {"{driver_name}/{pool_name}/{device_name}".format(**resource) for resource in resources}
    cdi_names = {device["name"] for resource in resources for device in resource["cdi_devices"]}
    return describe({**claim, "claim_resources": list(devices), "cdi_devices": list(cdi_names)})


def with_aliases(steps, aliases):
    """Replace uids and generated names."""
    text = json.dumps(steps)
    for original, alias in aliases.items():
        text = text.replace(original, alias)
    return json.loads(text)

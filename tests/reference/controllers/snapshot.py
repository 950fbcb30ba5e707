"""The objects of a cluster as flat values, without what differs between two runs: names, hashes, times and addresses."""

import json
import re
from collections import defaultdict

PLURALS = (
    "pods", "deployments", "replicasets", "replicationcontrollers", "statefulsets", "daemonsets", "controllerrevisions",
    "jobs", "cronjobs", "endpoints", "endpointslices", "persistentvolumeclaims", "resourcequotas", "poddisruptionbudgets",
    "horizontalpodautoscalers",
)  # fmt: skip
LETTER = "[bcdfghjklmnpqrstvwxz2456789]"
GENERATED = {
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}": "UID",
    r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ": "TIME",
    r"\b100?\.\d+\.\d+\.\d+": "IP",
    rf"(?<=kube-api-access-){LETTER}{{5}}": "RANDOM",
}
IGNORED = re.compile(
    r"resourceVersion$|^metadata\.managedFields|conditions\.\w+\.message$|pending-charges$|terminatingReplicas$"
)
"""The wording of messages does not count, as in the other comparisons. Pending charges are the API server's.
The reference, kube-controller-manager 1.34, does not count terminating replicas."""
SCHEDULER_CONDITIONS = ("PodScheduled", "DisruptionTarget")


def _aliases(objects):
    """Return a stable text for each generated name and hash. A hash is named after its template."""
    names, hashes = {}, {}
    for obj in objects:
        metadata = obj["metadata"]
        if obj["kind"] in ("Pod", "EndpointSlice") and re.search(rf"-{LETTER}{{5}}$", metadata["name"]):
            names[metadata["name"]] = f"{metadata['name'][:-5]}RANDOM"
        if obj["kind"] in ("ReplicaSet", "ControllerRevision") and "ownerReferences" in metadata:
            spec = obj.get("data", obj)["spec"]["template"]["spec"]
            hashes[metadata["name"].rpartition("-")[2]] = spec["containers"][0]["image"] + "+host" * (
                "hostNetwork" in spec
            )
    return names | hashes


def _without_node_status(obj):
    """Keep only the part of a pod's status that the scheduler and the controllers write."""
    if obj["kind"] != "Pod":
        return obj
    conditions = [one for one in obj["status"].get("conditions", ()) if one["type"] in SCHEDULER_CONDITIONS]
    return {**obj, "status": {"phase": obj["status"]["phase"], "conditions": conditions}}


def _flatten(value, path=""):
    if isinstance(value, dict) and value:
        for name, member in value.items():
            yield from _flatten(member, f"{path}.{name}" if path else name)
    elif isinstance(value, list) and value:
        items = sorted(value, key=lambda one: json.dumps(one, sort_keys=True))
        for index, item in enumerate(items):
            yield from _flatten(item, f"{path}.{item['type'] if path.endswith('conditions') else index}")
    elif not IGNORED.search(path):
        yield path, value


def _values(objects):
    text = json.dumps([_without_node_status(obj) for obj in objects])
    for old, new in _aliases(objects).items():
        text = text.replace(old, new)
    for pattern, new in GENERATED.items():
        text = re.sub(pattern, new, text)
    found = defaultdict(list)
    for obj in json.loads(text):
        found[f"{obj['kind']}/{obj['metadata']['name']}"].append(sorted(_flatten(obj)))
    return {
        f"{name}{f'#{index}' if index else ''} {path}": value
        for name, twins in found.items()
        for index, values in enumerate(sorted(twins, key=str))
        for path, value in values
    }


def snapshot(cluster):
    """Return the values of each namespace, by `Kind/name path`."""
    namespaces = defaultdict(list)
    for plural in PLURALS:
        for obj in cluster.list(plural, ""):
            namespaces[obj["metadata"]["namespace"]].append(obj)
    return {namespace: _values(objects) for namespace, objects in namespaces.items()}

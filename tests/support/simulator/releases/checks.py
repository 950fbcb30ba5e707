"""Compare a namespace with a release's files, without the code that applies them."""

import difflib
import json
from copy import deepcopy

REFERENCE = "fresh"
"""An empty namespace, for dry runs."""
KINDS = ("Deployment", "Service", "ConfigMap", "Secret", "PersistentVolumeClaim")
INFRASTRUCTURE = {("ConfigMap", "kube-root-ca.crt"), ("ConfigMap", "windlass-applyset-shop")}
RECORDS = (
    "applyset.kubernetes.io/",
    "windlass.dev/applyset-",
    "deployment.kubernetes.io/revision",
    "pv.kubernetes.io/",
    "volume.kubernetes.io/",
    "volume.beta.kubernetes.io/",
    "kubectl.kubernetes.io/last-applied-configuration",
)
"""The prefixes of labels and annotations that no file declares."""


def stored_objects(api, namespace):
    """Return the application's objects by kind and name. Hooks are left out, because they stay after a failure."""
    objects = {(kind, obj["metadata"]["name"]): obj for kind in KINDS for obj in api.list(kind, namespace)}
    return {key: obj for key, obj in objects.items() if key not in INFRASTRUCTURE}


def check_objects(api, namespace, files, may_stay):
    """`may_stay` are the kinds and names of the objects that need not be in the files."""
    stored = stored_objects(api, namespace)
    declared = {(obj["kind"], obj["metadata"]["name"]): obj for obj in files.objects() if obj["kind"] in KINDS}
    assert not declared.keys() - stored.keys(), f"missing: {declared.keys() - stored.keys()}"
    surplus = stored.keys() - declared.keys() - may_stay
    assert not surplus, f"not in the files: {surplus}"
    for key, obj in declared.items():
        fresh = api.request("POST", f"{api.path(obj['kind'], REFERENCE)}?dryRun=All", obj)
        lines = difflib.unified_diff(_comparable(fresh), _comparable(stored[key]), "fresh", "stored", lineterm="")
        difference = "\n".join(lines)
        assert not difference, f"{key} differs from a fresh one:\n{difference}"


def _comparable(obj):
    content = {key: deepcopy(value) for key, value in obj.items() if key not in ("apiVersion", "kind", "status")}
    content["metadata"] = {
        part: {key: value for key, value in obj["metadata"].get(part, {}).items() if not key.startswith(RECORDS)}
        for part in ("labels", "annotations")
    }
    spec = content.get("spec", {})
    for assigned in ("clusterIP", "clusterIPs", "volumeName"):
        spec.pop(assigned, None)
    if "template" in spec:
        annotations = spec["template"]["metadata"].setdefault("annotations", {})
        for restart in ("windlass.dev/settings-revision", "kubectl.kubernetes.io/restartedAt"):
            annotations.pop(restart, None)
    return json.dumps(content, indent=1, sort_keys=True).splitlines()


def inputs_of(pod_spec):
    """Return the kinds and names of the ConfigMap and the Secret that one of the shop's pods reads."""
    settings, secrets = pod_spec["containers"][0]["envFrom"]
    return {("ConfigMap", settings["configMapRef"]["name"]), ("Secret", secrets["secretRef"]["name"])}


def parse_starts(text):
    """Return the variables that each container has recorded at its start."""
    return [dict(word.split("=") for word in line.split()) for line in text.splitlines()]


def check_starts(starts, pods, files):
    """`pods` are the names of the servers and workers that run now."""
    early = [start for start in starts if start["ROLE"] != "migrate" and start["FOUND"] != "yes"]
    assert not early, f"started before the migration: {early}"
    expected = {"CODE": files.code, "SCHEMA": str(files.schema), **files.settings, **files.secrets}
    latest = {start["POD"]: start for start in starts}
    for pod in pods:
        seen = {key: value for key, value in latest[pod].items() if key not in ("ROLE", "POD", "FOUND")}
        assert seen == expected, f"pod {pod} runs with {seen}, and the files have {expected}"

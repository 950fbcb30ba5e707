"""The objects that run a FileStore. Pure."""

from importlib.resources import files

from windlass import Obj
from windlass.objects import labels_of
from windlass_garage import names
from windlass_garage.names import LABEL, NAME, POOL_LABEL, SYSTEM

SCRIPT = files(__package__).joinpath("start.sh").read_text()
METADATA = {"name": NAME, "namespace": SYSTEM, "labels": {LABEL: NAME}}
SECRET_KEY = "rpc-secret"  # noqa: S105 - the key's name
FAST_DISCONNECTS = {"name": "net.ipv4.tcp_retries2", "value": "2"}
"""Garage sends reads to a dead peer until their connection breaks. This breaks it after 1.4 to 3 seconds.

That time starts with the next packet. If the peer has died during a request, that is a mount's retry, 5 seconds later.
"""


def secret(rpc_secret: str) -> Obj:
    """Return the Secret with which the servers authenticate each other."""
    return {"kind": "Secret", "metadata": METADATA, "immutable": True, "stringData": {SECRET_KEY: rpc_secret}}


def service(address: str) -> Obj:
    """Return the Service. Clients have stored its `address`, unless that is ''."""
    spec = {
        "selector": {LABEL: NAME},
        "ports": [{"name": "s3", "port": names.S3_PORT}],
        "trafficDistribution": "PreferSameNode",
    }
    if address:
        spec["clusterIP"] = address
    return {"kind": "Service", "metadata": METADATA, "spec": spec}


def is_selected(node: Obj, spec: Obj) -> bool:
    """Return whether a store's spec wants a server on a node. A pool's machines do not last."""
    labels = labels_of(node)
    return POOL_LABEL not in labels and spec.get("nodeSelector", {}).items() <= labels.items()


def daemon_set(store: Obj) -> Obj:
    """Return the DaemonSet. A drain leaves its pods, so the other pods can still upload while they stop."""
    spec = store["spec"]
    outside_pools = {"matchExpressions": [{"key": POOL_LABEL, "operator": "DoesNotExist"}]}
    directory = f"{spec['directory'].rstrip('/')}/{store['metadata']['uid']}"
    pod = {
        "containers": [_container(spec["image"])],
        "volumes": [{"name": "data", "hostPath": {"path": directory, "type": "DirectoryOrCreate"}}],
        "nodeSelector": spec.get("nodeSelector", {}),
        "affinity": {
            "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [outside_pools]}}
        },
        "readinessGates": [{"conditionType": names.JOINED}],
        "securityContext": {"sysctls": [FAST_DISCONNECTS]},
        "priorityClassName": "system-node-critical",
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
    }
    metadata = {"labels": {LABEL: NAME}, "annotations": {"windlass.dev/namespaced-sysctls": "true"}}
    return {
        "kind": "DaemonSet",
        "metadata": METADATA,
        "spec": {"selector": {"matchLabels": {LABEL: NAME}}, "template": {"metadata": metadata, "spec": pod}},
    }


def _container(image: str) -> Obj:
    values = {
        "GARAGE_CONFIG_FILE": "/data/garage.toml",
        "RUST_LOG": "warn",
        "REGION": names.REGION,
        "S3_PORT": names.S3_PORT,
        "RPC_PORT": names.RPC_PORT,
        "ADMIN_PORT": names.ADMIN_PORT,
        "RPC_TIMEOUT_SECONDS": names.RPC_TIMEOUT_SECONDS,
    }
    fields = {"NODE_NAME": "spec.nodeName", "POD_IP": "status.podIP", "POD_UID": "metadata.uid"}
    return {
        "name": "garage",
        "image": image,
        "command": ["sh", "-c", SCRIPT],
        "env": [
            *({"name": name, "value": str(value)} for name, value in values.items()),
            *({"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}} for name, path in fields.items()),
            {"name": "GARAGE_RPC_SECRET", "valueFrom": {"secretKeyRef": {"name": NAME, "key": SECRET_KEY}}},
        ],
        # Simulated hosts share a disk.
        "volumeMounts": [{"name": "data", "mountPath": "/data", "subPathExpr": "$(NODE_NAME)"}],
        "readinessProbe": {
            "httpGet": {"path": "/health", "port": names.ADMIN_PORT},
            "periodSeconds": 2,
            "timeoutSeconds": 2,
        },
        "resources": {"requests": {"cpu": "50m", "memory": "128Mi"}},
        "securityContext": {"runAsUser": 0, "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }

"""The objects that a database owns, besides its application's Secret. Pure."""

import hashlib
import json
from functools import cache
from importlib.resources import files

from windlass import Obj, ObjView, Resource
from windlass.apis.resources import CONFIGMAPS, PODDISRUPTIONBUDGETS, ROLEBINDINGS, ROLES, SERVICEACCOUNTS, SERVICES
from windlass.plugin.interfaces.proxy import RESET_CONNECTIONS
from windlass_postgres.archiving import add_archive
from windlass_postgres.names import (
    CONTAINER,
    IMAGE,
    MAX_INSTANCES,
    PORT,
    SCRIPTS,
    SETTINGS_DIGEST,
    TEMPLATE_DIGEST,
    Names,
)

USER_ID = 999
PATRONI_PORT = 8008
DEFAULT_RESOURCES = {"requests": {"cpu": "100m", "memory": "256Mi"}}


def default_image(namespace: str) -> str:
    """Return the image that `windlass postgres build` pushes."""
    return f"windlass.internal/{namespace}/{IMAGE}"


def supporting_objects(names: Names, ordinals: range) -> list[tuple[Resource, Obj]]:
    """Return what the pods need."""
    # An instance that is being removed still reports its state.
    pods = [names.pod(ordinal) for ordinal in range(ordinals.start, ordinals.start + MAX_INSTANCES)]
    rules = [
        {"apiGroups": [""], "resources": ["endpoints", "pods"], "verbs": ["list", "watch"]},
        {"apiGroups": [""], "resources": ["endpoints"], "resourceNames": names.records, "verbs": ["get", "patch"]},
        {"apiGroups": [""], "resources": ["pods"], "resourceNames": pods, "verbs": ["patch"]},
    ]
    binding = {
        "kind": "RoleBinding",
        "roleRef": {"apiGroup": ROLES.group, "kind": "Role", "name": names.scope},
        "subjects": [{"kind": "ServiceAccount", "name": names.scope, "namespace": names.namespace}],
    }
    # It has no selector: Patroni writes the primary's address together with the lease.
    service = {
        "kind": "Service",
        "metadata": {"annotations": {RESET_CONNECTIONS: "true"}},
        "spec": {"ports": [{"name": "postgres", "port": PORT}]},
    }
    budget = {"maxUnavailable": 1, "selector": {"matchLabels": names.labels}}
    return [
        (SERVICEACCOUNTS, {"kind": "ServiceAccount"}),
        (ROLES, {"kind": "Role", "rules": rules}),
        (ROLEBINDINGS, binding),
        (CONFIGMAPS, {"kind": "ConfigMap", "data": scripts()}),
        (SERVICES, service),
        (PODDISRUPTIONBUDGETS, {"kind": "PodDisruptionBudget", "spec": budget}),
    ]


@cache
def scripts() -> dict[str, str]:
    """Return the files of `pod/`. They are not in the image, so that a user's own image works too."""
    folder = files("windlass_postgres.pod")
    return {name: folder.joinpath(name).read_text() for name in ("archive.py", "instance.py", "load_dump.py")}


def stateful_set_spec(database: ObjView, ordinals: range, existing: ObjView | None) -> Obj:
    """Return the spec of the StatefulSet. It replaces no pod by itself, because the primary must be the last."""
    names = Names.of(database)
    spec = database["spec"]
    # The template cannot change, so the operator enlarges the claims themselves.
    size = existing["spec"]["volumeClaimTemplates"][0]["spec"]["resources"] if existing else None
    claim: Obj = {"accessModes": ["ReadWriteOnce"], "resources": size or {"requests": {"storage": spec["size"]}}}
    if spec.get("storageClassName"):
        claim["storageClassName"] = spec["storageClassName"]
    return {
        "replicas": len(ordinals),
        "ordinals": {"start": ordinals.start},
        "podManagementPolicy": "Parallel",
        "updateStrategy": {"type": "OnDelete"},
        "selector": {"matchLabels": names.labels},
        "template": pod_template(database),
        "volumeClaimTemplates": [{"metadata": {"name": "data", "labels": names.labels}, "spec": claim}],
    }


def pod_template(database: ObjView) -> Obj:
    """Return the template of the instances' pods."""
    names = Names.of(database)
    spec = database["spec"]
    apart = {"labelSelector": {"matchLabels": names.labels}, "topologyKey": "kubernetes.io/hostname"}
    pod = {
        "serviceAccountName": names.scope,
        "enableServiceLinks": False,
        "terminationGracePeriodSeconds": 120,
        "nodeSelector": spec.get("nodeSelector") or {},
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]}},
        # An instance cannot move without its volume, so an eviction would only stop one that may still work.
        "tolerations": [
            {"key": f"node.kubernetes.io/{taint}", "operator": "Exists", "effect": "NoExecute"}
            for taint in ("not-ready", "unreachable")
        ],
        "securityContext": {
            "runAsNonRoot": True,
            "runAsUser": USER_ID,
            "runAsGroup": USER_ID,
            "fsGroup": USER_ID,
            "fsGroupChangePolicy": "OnRootMismatch",
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "containers": [_container(names, spec)],
        "volumes": [
            {"name": "scripts", "configMap": {"name": names.scope}},
            {"name": "server", "secret": {"secretName": names.server_secret, "defaultMode": 0o640}},
        ],
    }
    if spec.get("backup"):
        add_archive(pod, names, spec)
    annotations = {
        TEMPLATE_DIGEST: _digest(pod),
        SETTINGS_DIGEST: parameters_digest(spec),
        "kubectl.kubernetes.io/default-container": CONTAINER,
    }
    return {"metadata": {"labels": names.labels, "annotations": annotations}, "spec": pod}


def _container(names: Names, spec: ObjView) -> Obj:
    variables = {
        "SCOPE": names.scope,
        "NAMESPACE": names.namespace,
        "MAJOR_VERSION": str(spec["version"]),
        "PATH": f"/usr/lib/postgresql/{spec['version']}/bin:/usr/local/bin:/usr/bin:/bin",
        "LANG": "C.UTF-8",
        "PGHOST": "/data/run",
        "PATRONICTL_CONFIG_FILE": "/data/run/patroni.yaml",
    }
    fields = {"POD_NAME": "metadata.name", "POD_IP": "status.podIP"}
    patroni = {"port": PATRONI_PORT, "scheme": "HTTPS"}
    return {
        "name": CONTAINER,
        "image": spec.get("image") or default_image(names.namespace),
        "command": ["python3", f"{SCRIPTS}/instance.py", "start"],
        "env": [
            *({"name": name, "value": value} for name, value in variables.items()),
            *({"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}} for name, path in fields.items()),
        ],
        "ports": [{"name": "postgres", "containerPort": PORT}, {"name": "patroni", "containerPort": PATRONI_PORT}],
        "resources": spec.get("resources") or DEFAULT_RESOURCES,
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        "lifecycle": {"preStop": {"exec": {"command": ["python3", f"{SCRIPTS}/instance.py", "hand-over"]}}},
        "readinessProbe": {
            "httpGet": {"path": "/read-only?lag=256MB", **patroni},
            "periodSeconds": 3,
            "timeoutSeconds": 3,
        },
        "livenessProbe": {"httpGet": {"path": "/liveness", **patroni}, "failureThreshold": 12, "timeoutSeconds": 5},
        "volumeMounts": [
            {"name": "data", "mountPath": "/data"},
            {"name": "scripts", "mountPath": SCRIPTS},
            {"name": "server", "mountPath": "/etc/windlass/server"},
        ],
    }


def parameters_digest(spec: ObjView) -> str:
    """Return a short text that changes with `spec.parameters`."""
    return _digest(spec.get("parameters") or {})


def _digest(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:16]

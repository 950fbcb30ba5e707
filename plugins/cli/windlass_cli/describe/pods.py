"""Shortens pods and pod templates, and shows each container together with its state. Pure."""

from collections.abc import Mapping
from typing import Any

from windlass import Obj
from windlass_cli.describe.outline import Verbatim
from windlass_cli.toolkit.pods import CONTAINER_LISTS, container_statuses

DEFAULTS: Mapping[str, Any] = {
    "dnsPolicy": "ClusterFirst",
    "enableServiceLinks": True,
    "preemptionPolicy": "PreemptLowerPriority",
    "priority": 0,
    "resources": {},
    "schedulerName": "default-scheduler",
    "securityContext": {},
    "terminationMessagePath": "/dev/termination-log",
    "terminationMessagePolicy": "File",
}
"""Values that nearly every pod or container has."""
ACTIONS = ("exec", "httpGet", "tcpSocket", "grpc")


def pod_sections(pod: Obj) -> Obj:
    """Return the fields to show of a pod."""
    spec = _pod_spec(pod["spec"], {status["name"]: status for status in container_statuses(pod)})
    status = {key: value for key, value in pod.get("status", {}).items() if not key.endswith("ontainerStatuses")}
    containers = {key: spec.get(key) for key in CONTAINER_LISTS}
    spec = {key: value for key, value in spec.items() if key not in containers}
    addresses = {
        "podIPs": [entry["ip"] for entry in status.get("podIPs") or ()] or None,
        "podIP": None,
        "hostIPs": None,
    }
    return {**containers, "spec": spec, "status": status | addresses}


def pod_template(template: Obj) -> Obj:
    """Return the fields to show of a pod template."""
    metadata = template.get("metadata") or {}
    identity = {"labels": metadata.get("labels"), "annotations": metadata.get("annotations")}
    return {**identity, **_pod_spec(template.get("spec") or {}, {})}


def _pod_spec(spec: Obj, statuses: Mapping[str, Obj]) -> Obj:
    containers = {
        key: Verbatim(
            {container["name"]: _container(container, statuses.get(container["name"], {})) for container in spec[key]}
        )
        for key in CONTAINER_LISTS
        if spec.get(key)
    }
    volumes = Verbatim({volume["name"]: _volume(volume) for volume in spec["volumes"]}) if spec.get("volumes") else None
    others = {key: value for key, value in _without_defaults(spec).items() if key not in CONTAINER_LISTS}
    # serviceAccount is the deprecated copy of serviceAccountName.
    return {**containers, **others, "volumes": volumes, "serviceAccount": None}


def _without_defaults(fields: Obj) -> Obj:
    return {key: value for key, value in fields.items() if DEFAULTS.get(key) != value}


def _container(container: Obj, status: Obj) -> Obj:
    return {
        "image": container.get("image"),
        "state": _state(status.get("state")),
        "lastState": _state(status.get("lastState")),
        "ready": status.get("ready"),
        "restartCount": status.get("restartCount"),
        **_without_defaults(container),
        **{key: _probe(value) for key, value in container.items() if key.endswith("Probe")},
        "env": [_variable(variable) for variable in container.get("env") or ()] or None,
        "volumeMounts": [_mount(mount) for mount in container.get("volumeMounts") or ()] or None,
        "name": None,
    }


def _state(state: Obj | None) -> str | None:
    """Return a text such as `Terminated: Error, exit code 1`, with the times and the message below it."""
    for name, details in (state or {}).items():
        code = f"exit code {details['exitCode']}" if "exitCode" in details else ""
        causes = ", ".join(filter(None, (details.get("reason"), code)))
        start = details.get("startedAt")
        end = details.get("finishedAt")
        period = ""
        if start:
            period = f"from {start} to {end}" if end else f"since {start}"
        lines = (f"{name.capitalize()}: {causes}".removesuffix(": "), period, details.get("message"))
        return "\n".join(filter(None, lines))
    return None


def _variable(variable: Obj) -> str:
    source = _choice(variable.get("valueFrom") or {})
    return f"{variable['name']}={f'<{source}>' if source else variable.get('value', '')}"


def _probe(probe: Obj) -> str:
    action = _choice({name: probe[name] for name in ACTIONS if name in probe})
    return f"{action}\n{_pairs({key: value for key, value in probe.items() if key not in ACTIONS})}"


def _mount(mount: Obj) -> str:
    part = mount.get("subPath") or mount.get("subPathExpr")
    source = f"{mount['name']}/{part}" if part else mount["name"]
    return f"{mount['mountPath']} from {source} ({'ro' if mount.get('readOnly') else 'rw'})"


def _volume(volume: Obj) -> Obj | str:
    """Return a volume's source, on one line if it is simple."""
    sources = {key: value for key, value in volume.items() if key != "name"}
    if "projected" in sources:
        parts = (pair for source in sources["projected"].get("sources") or () for pair in source.items())
        return "projected " + ", ".join(f"{kind} {details.get('name', '')}".strip() for kind, details in parts)
    is_nested = any(isinstance(value, dict | list) for source in sources.values() for value in source.values())
    return sources if is_nested else _choice(sources)


def _choice(fields: Obj) -> str:
    """Return the one field that is set of several alternatives, such as `httpGet path=/ port=80`."""
    return " ".join(f"{name} {_pairs(details)}".strip() for name, details in fields.items())


def _pairs(fields: Obj) -> str:
    return " ".join(f"{key}={value}" for key, value in fields.items())

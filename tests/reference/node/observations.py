"""What is kept of a pod's status, and how two observations differ. Pure."""

import difflib
import json
import re

CONTAINER_LISTS = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")
GENERATED = {
    r"1970-01-01T00:00:00Z": "EPOCH",
    r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)": "TIME",
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}": "UID",
    r"kube-api-access-\w{5}": "kube-api-access",
}
WRITTEN_BY_CONTAINER = ("Completed", "Error")
"""The reasons of a terminated container whose message is its own, and not the node's wording."""


def facts(pod):
    """Return the words that a step can wait for, such as `Running`, `Ready`, `!Ready`, `ended` or `main.restarts=1`.

    `settled` means that the node has acted on the newest spec, and has finished any resize.
    """
    status = pod["status"]
    found = {status["phase"], f"generation={pod['metadata'].get('generation')}"}
    if status["phase"] in ("Succeeded", "Failed"):
        found.add("ended")
    is_resizing = any(one["type"].startswith("PodResize") for one in status.get("conditions") or ())
    if not is_resizing and status.get("observedGeneration") == pod["metadata"].get("generation"):
        found.add("settled")
    found |= {("" if one["status"] == "True" else "!") + one["type"] for one in status.get("conditions") or ()}
    found |= {f"{one['type']}.{one.get('reason')}" for one in status.get("conditions") or ()}
    for one in (one for key in CONTAINER_LISTS for one in status.get(key) or ()):
        words = [f"restarts={one['restartCount']}", *(flag for flag in ("ready", "started") if one.get(flag))]
        words += [word for state, details in one["state"].items() for word in (state, details.get("reason")) if word]
        found |= {f"{one['name']}.{word}" for word in words}
    return found


def status_of(pod, *, with_users=False):
    """Return a pod's whole status. Lists are keyed by name; of IDs and the node's messages, only their presence is kept.

    A kubelet reports the containers' users only with containerd 2.
    """
    status = _without_wording(pod["status"])
    for field in ("allocatedResources", "resources"):  # the recorded kubelet is 1.34, and these came with 1.36
        status.pop(field, None)
    for one in () if with_users else (one for key in CONTAINER_LISTS for one in status.get(key) or ()):
        one.pop("user", None)
    for key, name in (("conditions", "type"), *((key, "name") for key in CONTAINER_LISTS)):
        if items := status.get(key):
            status[key] = {"order": " ".join(one[name] for one in items)} | {one.pop(name): one for one in items}
    return status


def _without_wording(value):
    if isinstance(value, list):
        return [_without_wording(one) for one in value]
    if not isinstance(value, dict):
        return value
    is_own = "exitCode" in value and value.get("reason") in WRITTEN_BY_CONTAINER
    opaque = {"containerID", "imageID"} | (set() if is_own else {"message"})
    return {key: "..." if key in opaque and one else _without_wording(one) for key, one in value.items()}


def events_of(events):
    """Return which events occurred. Their number and order depend on timing."""
    return sorted(
        {f"{one['type']} {one['reason']} {one['involvedObject'].get('fieldPath', '')}".strip() for one in events}
    )


def lines_of(output):
    """Return a program's output as lines that keep their ends."""
    return shortened(output.decode(errors="backslashreplace")).splitlines(keepends=True)


def shortened(text):
    """Write a long run of one character as `x*4096`."""
    return re.sub(r"(.)\1{99,}", lambda run: f"{run[1]}*{len(run[0])}", text)


def without_version(text):
    """Hide the version in a probe's User-Agent, because the kubelet is older than the API that Windlass serves."""
    return re.sub(r"kube-probe/1\.\d+", "kube-probe/VERSION", text)


def anonymous(observation, names):
    """Replace generated values by their kind, and the keys of `names`, such as addresses, by their values."""
    text = without_version(json.dumps(observation))
    for pattern, name in GENERATED.items():
        text = re.sub(pattern, name, text)
    for value, name in names.items():
        text = re.sub(rf"(?<!\d){re.escape(value)}(?!\d)", name, text)
    return json.loads(text)


def differences(expected, actual, path=""):
    """Yield one line for each difference between Kubernetes (K) and Windlass (W)."""
    if isinstance(expected, dict) and isinstance(actual, dict):
        for key in expected | actual:
            inner = f"{path}.{key}" if path else key
            if key in expected and key in actual:
                yield from differences(expected[key], actual[key], inner)
            else:
                side, value = ("K", expected[key]) if key in expected else ("W", actual[key])
                yield f"{inner}: only {side}: {json.dumps(value)}"
    elif isinstance(expected, list) and isinstance(actual, list):
        sides = {"-": "K", "+": "W"}
        lines = difflib.ndiff([*map(json.dumps, expected)], [*map(json.dumps, actual)])
        yield from (f"{path}: only {sides[line[0]]}: {line[2:]}" for line in lines if line[0] in sides)
    elif expected != actual:
        yield shortened(f"{path}: K={json.dumps(expected)} W={json.dumps(actual)}")

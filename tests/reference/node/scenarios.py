"""Loads `scenarios/*.yaml`. Each file maps names to scenarios, which have these keys:

    main        the container `main` of the pod `test`: a shell script, or its fields with an optional `script`
    containers  more containers by name, in the same form; `init` has the init containers
    spec        other fields of the pod's spec; `volumes` maps names to sources, and `mounts` in a container paths to volumes
    metadata    the pod's labels and annotations
    peers       other pods by name, each with the keys above
    objects     what is created before the pods, as {KIND/NAME: fields}
    steps       see `Steps`; by default, wait until the pod has ended and observe its status and logs
    variants    one scenario for each entry, which is merged into the rest
    each        one scenario for each combination of these values, which replace <KEY>
    needs       features in the Node's status, such as `userNamespaces`; a node without them skips the scenario.
                To record it, put containerd 2 and runc 1.2 first on the PATH
    unstable    regular expressions for the differences that two runs on the real node have

Every container has the busybox of `images.py`, and shares an emptyDir at /work. Keys that start with a dot hold YAML anchors.
"""

import hashlib
import itertools
import json
from dataclasses import dataclass
from pathlib import Path

import yaml

from tests.reference.node.images import BUSYBOX

NODE, POD = "node1", "test"
DEFAULT_STEPS = [{"status": "ended"}, {"logs": {}}]
DEFAULT_SPEC = {"restartPolicy": "Never", "automountServiceAccountToken": False, "terminationGracePeriodSeconds": 300}


@dataclass(frozen=True)
class Scenario:
    name: str
    objects: list
    steps: list
    unstable: list
    needs: list

    @property
    def digest(self):
        """Changes whenever the recorded result may."""
        return hashlib.sha256(json.dumps([self.objects, self.steps]).encode()).hexdigest()[:12]


def load():
    """Return all scenarios, named FILE/NAME[/VARIANT][/VALUE...]."""
    return [
        _scenario(name, fields)
        for file in sorted(Path(__file__).with_name("scenarios").glob("*.yaml"))
        for key, written in yaml.load(file.read_text(), yaml.CSafeLoader).items()
        if not key.startswith(".")
        for name, fields in _expanded(f"{file.stem}/{key}", written)
    ]


def _expanded(name, written):
    for variant, changes in written.get("variants", {"": {}}).items():
        fields = _merged(written, changes)
        each = fields.get("each", {})
        for values in itertools.product(*each.values()):
            text = json.dumps(fields)
            for key, value in zip(each, values, strict=True):
                text = text.replace(f'"<{key}>"', json.dumps(value)).replace(f"<{key}>", str(value))
            yield "/".join(filter(None, (name, variant, *map(str, values)))), json.loads(text)


def _merged(first, second):
    if not (isinstance(first, dict) and isinstance(second, dict)):
        return second
    return first | {key: _merged(first.get(key), value) for key, value in second.items()}


def _scenario(name, fields):
    pods = [pod(*one) for one in (*fields.get("peers", {}).items(), (POD, fields))]
    objects = [*manifests(fields.get("objects", {})), *pods]
    return Scenario(
        name, objects, fields.get("steps", DEFAULT_STEPS), fields.get("unstable", []), fields.get("needs", [])
    )


def manifests(objects):
    """Return the objects of the core group that {KIND/NAME: fields} describes."""
    named = ((*key.split("/"), fields) for key, fields in objects.items())
    return [{"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **fields} for kind, name, fields in named]


def pod(name, fields):
    """Return a pod's manifest."""
    spec = DEFAULT_SPEC | fields.get("spec", {})
    volumes = {"work": {"emptyDir": {}}} | spec.get("volumes", {})
    spec["volumes"] = [{"name": volume, **source} for volume, source in volumes.items()]
    spec["initContainers"] = [container(*one) for one in fields.get("init", {}).items()]
    spec["containers"] = [container(*one) for one in ({"main": fields["main"]} | fields.get("containers", {})).items()]
    metadata = _merged({"name": name, "labels": {"app": name}}, fields.get("metadata", {}))
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def container(name, written):
    """Return a container's manifest."""
    fields = {"script": written} if isinstance(written, str) else dict(written)
    if script := fields.pop("script", None):
        fields["command"] = ["sh", "-c", script]
    mounts = {"/work": "work"} | fields.pop("mounts", {})
    fields["volumeMounts"] = [
        {"mountPath": path, **({"name": mount} if isinstance(mount, str) else mount)} for path, mount in mounts.items()
    ]
    return {"name": name, "image": BUSYBOX, **fields}

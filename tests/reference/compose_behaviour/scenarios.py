"""Loads `scenarios/*.yaml`. Each file maps names to scenarios, which have these keys:

    source    where the behaviour is described: spec/PAGE in compose-spec, cli/COMMAND in Compose's reference, or issues/NUMBER
    files     more files in the project's directory, by path. A mapping is a Compose file in the form described here
    steps     see below
    the rest  compose.yaml

A service has the image of `images.py`, the variables NAME and V, and the directory ./out at /out. It runs `idle`, unless it has:

    script    a shell script, whose output goes to out/NAME
    first     the same, followed by `idle`. A service that is a string has only this key
    plain     true for a service that gets neither the mount nor the variables

Steps run in the project's directory, with the functions of `shell.sh`, and the variables of `projects.Project`:

    SCRIPT         run it, and record its exit status. `compose` is `docker-compose` or `windlass compose`
    out: SCRIPT    also record its output
    see: SCRIPT    record the output once it stops changing. A comparison repeats the script until it has that output
    edit: CHANGES  change compose.yaml with a JSON merge patch
    load: CONFIG   give Docker an image with this configuration, as $IMAGE
    push: CONFIG   put such an image into the registry as $REMOTE, and into the one with a password as $PRIVATE
    reboot         cut the machine's power, and start it again

No step may depend on timing. To show that something did not happen, first wait for something that would have come after it.
"""

import hashlib
import json
from dataclasses import dataclass
from pathlib import Path

import yaml

from tests.reference.compose_behaviour.images import BUSYBOX

REBOOT = "reboot"


@dataclass(frozen=True)
class Scenario:
    name: str
    source: str
    model: dict
    files: dict
    steps: list
    """Pairs of a kind and its argument."""

    @property
    def digest(self):
        """Changes whenever the recorded result may."""
        return hashlib.sha256(json.dumps([self.model, self.files, self.steps]).encode()).hexdigest()[:12]

    @property
    def reboots(self):
        return (REBOOT, None) in self.steps

    @property
    def needs_docker(self):
        """Whether it is about Docker's own images or volumes. The others also run on the process runtime."""
        return self.name.startswith(("images/", "reboot/", "tags/", "takeover/")) or any(
            kind == "load" for kind, _ in self.steps
        )


def load():
    """Return all scenarios, named FILE/NAME."""
    return [
        _scenario(f"{file.stem}/{key}", **written)
        for file in sorted(Path(__file__).with_name("scenarios").glob("*.yaml"))
        for key, written in yaml.load(file.read_text(), yaml.CSafeLoader).items()
    ]


def _scenario(name, /, source, steps, files=None, **model):
    return Scenario(name, source, model, files or {}, [_step(step) for step in steps])


def _step(written):
    if isinstance(written, dict):
        [step] = written.items()
        return step
    return (REBOOT, None) if written == REBOOT else ("run", written)


def patched(model, changes):
    """Apply a JSON merge patch."""
    if not isinstance(changes, dict):
        return changes
    model = model if isinstance(model, dict) else {}
    merged = model | {key: patched(model.get(key), value) for key, value in changes.items()}
    return {key: value for key, value in merged.items() if changes.get(key, True) is not None}


def compose_file(model):
    """Return the text of a Compose file."""
    services = {name: _service(name, written) for name, written in model["services"].items()}
    return yaml.dump(model | {"services": services}, Dumper=yaml.CSafeDumper)


def _service(name, written):
    fields = {"first": written} if isinstance(written, str) else dict(written)
    for key, rest in (("script", ""), ("first", "; exec idle")):
        if script := fields.pop(key, None):
            script = f"umask 0; exec >>/out/{name} 2>&1; umask 022; {script.strip()}{rest}"
            fields["command"] = ["sh", "-c", script.replace("$", "$$")]
    if not fields.pop("plain", False):
        fields["volumes"] = [*fields.get("volumes", ()), "./out:/out"]
        fields["environment"] = {"NAME": name, "V": "${V:-}", **fields.get("environment", {})}
    # Containers stop at once. The long period only keeps a busy machine from killing one before it has noted the signal.
    return {**({} if "build" in fields else {"image": BUSYBOX}), "stop_grace_period": "2m", **fields}

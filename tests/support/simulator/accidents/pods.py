"""The witness, and the culprits that a seed chooses."""

import random
from dataclasses import dataclass

from tests.support.pods import pod_manifest

IMAGE = "rows:1"
REMOTE_CLASS = "remote"
FLOOD = "dd if=/dev/zero bs=1M"
SMALL_PROCESSES = "while :; do dd if=/dev/zero bs=2M 2>/dev/null | sleep 1d & usleep 5000; done"
SCRIPTS = {
    "claim": {
        "one-file": f"{FLOOD} of=/data/flood",
        "many-files": f"while {FLOOD} count=2 of=/data/$((n += 1)) 2>/dev/null; do :; done",
    },
    "layer": {
        "one-file": f"{FLOOD} of=/flood",
        "many-files": f"while {FLOOD} count=2 of=/$((n += 1)) 2>/dev/null; do :; done",
    },
    "log": {"long-lines": "yes $(printf %08000d 0) | head -c 29000000"},
    "spool": {
        "open-file": "chunk=$(printf %01000000d 0); (while echo $chunk; do :; done; exec sleep 1d) >/data/flood",
        "full-server": f"{FLOOD} of=/data/flood",
    },
    "memory": {
        "one-process": "tail /dev/zero",
        "small-processes": f"({SMALL_PROCESSES})",
        "tmpfs": f"{FLOOD} of=/memory/flood",
    },
    "processes": {
        "sleepers": "(while :; do sleep 1d & done)",
        "fork-bomb": "(bomb() { while :; do (bomb &) 2>/dev/null; sleep 1; done; }; bomb)",
    },
}
"""By accident and variant."""
LOGGING_CONTAINERS = 8
"""A container keeps only 30 MiB of its log."""
RESOURCES = ({}, {"requests": {"memory": "16Mi"}})
GUARANTEED = {"limits": {"memory": "300Mi", "cpu": "1"}}
"""The scheduler admits it, but the servers leave less."""
WITNESS_SCRIPT = """
echo "$SECRET" >/claim/data
echo "$SECRET" >/scratch/data
dd if=/dev/zero bs=12M 2>/dev/null | sleep 1d &
echo started
wait $!
"""
"""One of its processes is larger than any of a culprit with small processes, so the kernel would choose it."""


def claim_manifest(name, **spec):
    spec |= {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Mi"}}}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec}


def _container(name, script, mounts, **fields):
    volume_mounts = [{"name": volume, "mountPath": f"/{volume}"} for volume in mounts]
    return {"name": name, "image": IMAGE, "command": ["sh", "-c", script], "volumeMounts": volume_mounts, **fields}


def _pod(name, containers, volumes, **spec):
    declared = [{"name": volume, **source} for volume, source in volumes.items()]
    return pod_manifest(name, containers=containers, volumes=declared, terminationGracePeriodSeconds=1, **spec)


def witness_objects(secret):
    """It requests nothing, so no rule of Kubernetes prefers it to a culprit."""
    volumes = {"claim": {"persistentVolumeClaim": {"claimName": "witness"}}, "scratch": {"emptyDir": {}}}
    container = _container("main", WITNESS_SCRIPT, volumes, env=[{"name": "SECRET", "value": secret}])
    return [claim_manifest("witness"), _pod("witness", [container], volumes)]


@dataclass(frozen=True)
class Culprit:
    """A pod that idles until a file with its name appears. A node under pressure would not admit it later."""

    accident: str
    variant: str
    resources: dict
    restart_policy: str

    @property
    def name(self):
        return f"fills-{self.accident}"

    @property
    def has_claim(self):
        return self.accident in ("claim", "spool")

    def objects(self, triggers):
        volumes = {"triggers": {"hostPath": {"path": str(triggers)}}}
        claims = []
        if self.has_claim:
            volumes["data"] = {"persistentVolumeClaim": {"claimName": self.name}}
            storage = {"storageClassName": REMOTE_CLASS} if self.accident == "spool" else {}
            claims.append(claim_manifest(self.name, **storage))
        if self.variant == "tmpfs":
            volumes["memory"] = {"emptyDir": {"medium": "Memory"}}
        accident = SCRIPTS[self.accident][self.variant]
        script = f"until [ -e /triggers/{self.name} ]; do sleep 1; done; {accident}; while :; do sleep 1d; done"
        count = LOGGING_CONTAINERS if self.accident == "log" else 1
        resources = self.resources if count == 1 else {}
        containers = [_container(f"c{number}", script, volumes, resources=resources) for number in range(count)]
        return [*claims, _pod(self.name, containers, volumes, restartPolicy=self.restart_policy)]


def culprits(seed):
    """Return one culprit for each accident, in the order of their turns."""
    choices = random.Random(seed)
    return [
        Culprit(
            accident,
            choices.choice(sorted(SCRIPTS[accident])),
            choices.choice([*RESOURCES, GUARANTEED] if accident == "memory" else RESOURCES),
            choices.choice(["Always", "Never"]),
        )
        for accident in choices.sample(sorted(SCRIPTS), len(SCRIPTS))
    ]

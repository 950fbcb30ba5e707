"""The objects of a run. Pure.

Every run is an Indexed Job, also one with a single pod. That gives ranks and trials their numbers and host names, and
it lets `cancel` stop the Job without deleting it.
"""

import base64
import math
import posixpath
import re
import shlex
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from windlass import ConfigError, Obj
from windlass.objects import cpu_millis, random_suffix
from windlass_kinds.objects.devices import SHARE_ANNOTATION, WHOLE_DEVICE
from windlass_run import names
from windlass_run.options import Options, Volume
from windlass_run.programs import CODE, Package
from windlass_run.retention import DAY_SECONDS, set_period

MAX_RESTARTS = 6
"""A pod that is evicted for using too much of its node would otherwise restart forever."""
MASTER_PORT = 29500
HOME = "/home/run"
SCRATCH = "/work"
NOTIFY_VALUES = {"end": "true", "failure": "failure"}
INDEX_PLACEHOLDER = "{index}"
AWAIT_MASTER = """import os, socket, sys, time
while True:
    try:
        socket.getaddrinfo(os.environ["MASTER_ADDR"], 0)
        break
    except socket.gaierror:
        time.sleep(0.2)
os.execvp(sys.argv[1], sys.argv[1:])"""
"""The name of rank 0 resolves only a moment after its pod has started, and few libraries try again."""


class _Mount(NamedTuple):
    """A pod's volume and its path, which may be relative to the working directory."""

    volume: Obj
    path: str
    is_read_only: bool = False


def new_name(stem: str) -> str:
    """Return a name that is valid for a Service, and leaves room for the suffixes of pods and claims."""
    label = re.sub("[^a-z0-9]+", "-", stem.lower())
    label = label.lstrip("-0123456789")  # a Service's name starts with a letter
    label = label[:30].strip("-") or "run"
    return f"{label}-{random_suffix()}"


def objects_of(job: Obj, package: Package, options: Options) -> list[Obj]:
    """Return a Job, and then the objects that its pods need."""
    name = job["metadata"]["name"]
    spec = job["spec"]["template"]["spec"]
    metadata = {"name": name, "namespace": job["metadata"]["namespace"], "labels": {names.LABEL: name}}
    objects = [job]
    if package.files:
        data = {f"file-{at}": base64.b64encode(content).decode() for at, content in enumerate(package.files.values())}
        objects.append({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "binaryData": data})
    if "subdomain" in spec:
        service = {"clusterIP": "None", "selector": {names.LABEL: name}, "publishNotReadyAddresses": True}
        objects.append({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": service})
    if any(volume["name"] == names.VOLUME and "persistentVolumeClaim" in volume for volume in spec["volumes"]):
        metadata = metadata | {"name": f"{name}-{names.VOLUME}"}
        claim = claim_spec(options.output_size)
        objects.append({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": claim})
    return objects


def job(  # noqa: PLR0913 - the shape of a run, by keyword
    name: str,
    namespace: str,
    package: Package,
    command: Sequence[str],
    options: Options,
    *,
    pods: int = 1,
    is_gang: bool = False,
    is_array: bool = False,
) -> Obj:
    """Return the Job of a run. Its pods pass Pod Security `restricted`, unless the options ask for more."""
    labels = {names.LABEL: name} | ({names.QUEUE: options.queue} if options.queue else {})
    annotations = {
        names.COMMAND: shlex.join(command)[:200],
        names.GANG: str(is_gang or (pods == 1 and not is_array)).lower(),
    }
    if options.output:
        annotations[names.OUTPUT] = "python" if package.directory else "tar"
    if options.notify in NOTIFY_VALUES:
        annotations[names.NOTIFY] = NOTIFY_VALUES[options.notify]
    pod = _pod(name, package, command, options, has_own_claims=pods > 1)
    container = pod["spec"]["containers"][0]
    if is_gang:
        pod["spec"] |= {"subdomain": name, "affinity": _anti_affinity(name)}
        container["env"][:0] = _variables_of_ranks(name, pods, options)
        if package.directory:  # an existing image may have no Python
            container["command"][:0] = ["python", "-I", "-S", "-c", AWAIT_MASTER]
    elif is_array:
        container["env"][:0] = [_index("WINDLASS_INDEX"), {"name": "WINDLASS_COUNT", "value": str(pods)}]
        words = container.get("command", [])
        words[:] = [word.replace(INDEX_PLACEHOLDER, "$(WINDLASS_INDEX)") for word in words]
    spec = {
        "completionMode": "Indexed",
        "completions": pods,
        "parallelism": pods,
        **_restarts(is_gang=is_gang, is_independent=annotations[names.GANG] == "false"),
        "ttlSecondsAfterFinished": options.keep or DAY_SECONDS,
        "template": pod,
    }
    metadata = {"name": name, "namespace": namespace, "labels": labels, "annotations": annotations}
    built = {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec}
    if options.output:
        set_period(built, options.keep)
    return built


def _restarts(*, is_gang: bool, is_independent: bool) -> Obj:
    """Restart a pod after an eviction or a preemption, never after its own failure. A Queue restarts a gang."""
    if is_gang:
        return {"backoffLimit": 0}
    # Every pod that ran is scheduled. A rule for exit codes would miss a program that exits with 0 at its time limit.
    rules = [
        {"action": "Count", "onPodConditions": [{"type": "DisruptionTarget"}]},
        {"action": "FailIndex" if is_independent else "FailJob", "onPodConditions": [{"type": "PodScheduled"}]},
    ]
    return {
        "backoffLimitPerIndex" if is_independent else "backoffLimit": MAX_RESTARTS,
        "podFailurePolicy": {"rules": rules},
    }


def _literal(text: str) -> str:
    """Keep a node from expanding `$(NAME)` and `$$`."""
    return text.replace("$", "$$") if re.search(r"\$[$(]", text) else text


def _index(variable: str) -> Obj:
    return {"name": variable, "valueFrom": {"fieldRef": {"fieldPath": f"metadata.annotations['{names.INDEX}']"}}}


def _variables_of_ranks(name: str, nodes: int, options: Options) -> list[Obj]:
    """Return what `torch.distributed` reads, and with the prefix PET_ the defaults of `torchrun`'s options."""
    shared = {"MASTER_ADDR": f"{name}-0.{name}", "MASTER_PORT": MASTER_PORT}
    values = shared | {f"PET_{key}": value for key, value in shared.items()}
    values |= {
        "WORLD_SIZE": nodes,
        "LOCAL_RANK": 0,
        "PET_NNODES": nodes,
        "PET_NPROC_PER_NODE": math.ceil(options.gpus) or 1,
    }
    ranks = map(_index, ("RANK", "NODE_RANK", "PET_NODE_RANK"))
    return [*ranks, *({"name": key, "value": str(value)} for key, value in values.items())]


def _anti_affinity(name: str) -> Obj:
    term = {"labelSelector": {"matchLabels": {names.LABEL: name}}, "topologyKey": "kubernetes.io/hostname"}
    preferred = [{"weight": 100, "podAffinityTerm": term}]
    return {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}}


def _pod(name: str, package: Package, command: Sequence[str], options: Options, *, has_own_claims: bool) -> Obj:
    mounts = list(_mounts(name, package, options, has_own_claims=has_own_claims))
    # Only an existing image knows its working directory, so a relative path needs another one.
    has_relative_path = any(not mount.path.startswith("/") for mount in mounts)
    directory = package.directory or (SCRATCH if has_relative_path else "")
    if directory == SCRATCH:
        mounts.insert(0, _Mount({"name": "work", "emptyDir": {}}, SCRATCH))
    placed = [_volume_mount(mount, directory) for mount in mounts]
    if any(f"{package.directory}/".startswith(f"{mount['mountPath']}/") for mount in placed):
        raise ConfigError(
            "a volume or the output would hide the code; name a directory inside the project, such as `out`"
        )
    resources = _resources(options)
    container = {
        "name": names.CONTAINER,
        "image": package.image,
        "command": list(map(_literal, command)),
        "workingDir": directory,
        "env": [{"name": key, "value": _literal(value)} for key, value in _variables(name, options).items()],
        "envFrom": [{"secretRef": {"name": secret}} for secret in options.secrets if ":" not in secret],
        "resources": resources and {"requests": resources, "limits": dict(resources)},
        "volumeMounts": placed,
        "securityContext": options.user and {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    spec = {
        "restartPolicy": "Never",
        "activeDeadlineSeconds": options.time,
        "priorityClassName": options.priority,
        "shareProcessNamespace": True,  # as process 1, Python would ignore SIGTERM and leave zombies
        "nodeSelector": _node_selector(package, options),
        "securityContext": _identity(options),
        "containers": [_without_empty(container)],
        "volumes": [mount.volume for mount in mounts],
    }
    share = {}
    if 0 < options.gpus < 1:
        share[SHARE_ANNOTATION] = f"{options.gpu_resource}={round(options.gpus * WHOLE_DEVICE)}"
    spec = _without_empty(spec) | {"automountServiceAccountToken": False, "enableServiceLinks": False}
    accounts = {names.ACCOUNTS: f"root:x:0:0::/root:/bin/sh\nrun:x:{options.user}:{options.user}::{HOME}:/bin/sh\n"}
    annotations = accounts | share | shared_claims(spec)
    return {"metadata": {"labels": {names.LABEL: name}, "annotations": annotations}, "spec": spec}


def _node_selector(package: Package, options: Options) -> dict[str, str]:
    architecture = {"kubernetes.io/arch": package.architecture} if package.architecture else {}
    return architecture | dict(options.node_selector)


def _volume_mount(mount: _Mount, directory: str) -> Obj:
    entry: Obj = {"name": mount.volume["name"], "mountPath": posixpath.normpath(posixpath.join(directory, mount.path))}
    if mount.is_read_only:
        entry["readOnly"] = True
    if mount.volume["name"] == "accounts":
        entry["subPath"] = "passwd"
    return entry


def shared_claims(spec: Obj) -> dict[str, str]:
    """Return the annotation without which, under SELinux, each new pod would lock the others out of a claim."""
    claims = [volume for volume in spec["volumes"] if volume.keys() & {"persistentVolumeClaim", "ephemeral"}]
    entries = " ".join(f"{volume['name']}=shared" for volume in claims)
    return {names.SELINUX_RELABEL: entries} if entries else {}


def _without_empty(fields: Obj) -> Obj:
    return {key: value for key, value in fields.items() if value}


def _identity(options: Options) -> Obj:
    identity = {"runAsUser": options.user, "runAsGroup": options.user, "seccompProfile": {"type": "RuntimeDefault"}}
    # A node would also give every file in the user's own claims to that group.
    group = {"fsGroup": options.user} if options.output and not options.volumes else {}
    return identity | ({"runAsNonRoot": True, **group} if options.user else {})


def _resources(options: Options) -> Obj:
    gpus = math.ceil(options.gpus)
    return _without_empty({"cpu": options.cpus, "memory": options.memory, options.gpu_resource: gpus and str(gpus)})


def _variables(name: str, options: Options) -> dict[str, str]:
    variables = {"WINDLASS_RUN": name, "PYTHONUNBUFFERED": "1"}
    if options.user:  # an existing image has no account for the user, and libraries look for its name and its caches
        variables |= {"HOME": HOME, "USER": "run"}
    # Logs are read by the line. With these, tqdm ends a line after each update, and updates less often.
    variables |= {"TQDM_POSITION": "-1", "TQDM_MININTERVAL": "10"}
    if options.cpus:  # or libraries start a thread for each CPU of the node
        variables["OMP_NUM_THREADS"] = str(math.ceil(cpu_millis(options.cpus) / 1000))
    return variables | dict(options.env)


def _mounts(name: str, package: Package, options: Options, *, has_own_claims: bool) -> Iterator[_Mount]:
    yield _Mount({"name": "shm", "emptyDir": {"medium": "Memory"}}, "/dev/shm")  # noqa: S108
    if options.user:
        yield _Mount({"name": "home", "emptyDir": {}}, HOME)
    if options.user and package.directory:
        items = [{"path": "passwd", "fieldRef": {"fieldPath": f"metadata.annotations['{names.ACCOUNTS}']"}}]
        yield _Mount({"name": "accounts", "downwardAPI": {"items": items}}, "/etc/passwd", is_read_only=True)
    if package.files:
        items = [{"key": f"file-{at}", "path": path} for at, path in enumerate(package.files)]
        yield _Mount({"name": "code", "configMap": {"name": name, "items": items}}, CODE, is_read_only=True)
    for at, (secret, _, path) in enumerate(text.partition(":") for text in options.secrets if ":" in text):
        yield _Mount({"name": f"secret-{at}", "secret": {"secretName": secret}}, path, is_read_only=True)
    for at, volume in enumerate(options.volumes):
        yield _Mount({"name": f"data-{at}", **_source(volume)}, volume.path, volume.is_read_only)
    if options.output:
        template = {"metadata": {"labels": {names.LABEL: name}}, "spec": claim_spec(options.output_size)}
        source: Obj = {"persistentVolumeClaim": {"claimName": f"{name}-{names.VOLUME}"}}
        if has_own_claims:
            source = {"ephemeral": {"volumeClaimTemplate": template}}
        yield _Mount({"name": names.VOLUME, **source}, options.outputs[0].rpartition(":")[2])


def claim_spec(size: str) -> Obj:
    """Return the spec of the claim for a run's files."""
    return {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}


def _source(volume: Volume) -> Obj:
    if volume.source.startswith("/"):
        return {"hostPath": {"path": volume.source, "type": "Directory"}}
    return {"persistentVolumeClaim": {"claimName": volume.source}}

"""Brings a run's files back.

They are in claims that the Job owns, so they outlive a pod that is killed or preempted, and the run holds no GPU while they
wait. A finished pod runs no commands, so a small pod on each node mounts the claims and packs them.
"""

import asyncio
import os
import tarfile
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from windlass import ApiError, ConfigError, ForbiddenError, Obj, WindlassError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PODS
from windlass.client import Client
from windlass.commands import Scope
from windlass.objects import annotations_of
from windlass_cli.public import run_in_container
from windlass_run import names, states
from windlass_run.extraction import Extraction
from windlass_run.manifests import KEEP_OUTPUT_SECONDS, new_name, shared_claims
from windlass_run.programs import Report
from windlass_run.submission import owned_by

SELECTED_NODE = "volume.kubernetes.io/selected-node"
CLAIMS_PER_POD = 50
READER_SECONDS = 12 * 3600
"""It ends the pod of a command that was killed."""
POLL_SECONDS, QUIET_SECONDS, START_SECONDS = 0.05, 3, 600
UNDER_QUOTA = {"requests": {"cpu": "10m", "memory": "32Mi"}, "limits": {"cpu": "500m", "memory": "128Mi"}}
PACK = "import sys, tarfile\nwith tarfile.open(fileobj=sys.stdout.buffer, mode='w|', bufsize=1 << 16) as tar: tar.add(sys.argv[1], '.')"
COMMANDS = {
    "python": (["python", "-I", "-c", f"import time; time.sleep({READER_SECONDS})"], ["python", "-I", "-c", PACK]),
    "tar": (["sleep", str(READER_SECONDS)], ["sh", "-c", 'exec tar -cf - -C "$0" .']),
}
"""How a reader waits, and how it packs a directory."""


def _record_of(job: Obj) -> Path:
    directory = Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state", "windlass", "runs")
    return directory / Path(job["metadata"]["uid"]).name


def remember_directory(job: Obj, directory: Path) -> None:
    """Record where a run's output goes. In the Job, other users of the namespace could change that."""
    record = _record_of(job)
    with suppress(OSError):  # the output then goes to a directory with the run's name
        record.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        record.symlink_to(directory)
        for other in record.parent.iterdir():
            if record.lstat().st_mtime - other.lstat().st_mtime > 10 * KEEP_OUTPUT_SECONDS:
                other.unlink()


def remembered_directory(job: Obj) -> Path | None:
    """Return the directory that was named when the run was submitted from this machine."""
    with suppress(OSError):
        return _record_of(job).readlink()
    return None


def check_directory(directory: Path) -> None:
    """Raise ConfigError unless files can be written to a directory, which need not exist."""
    existing = next(path for path in (directory, *directory.absolute().parents) if os.path.lexists(path))
    if not (existing.is_dir() and os.access(existing, os.W_OK)):
        raise ConfigError(
            f"cannot put the output into {directory}: {existing} is not a directory that you can write to"
        )


def fetch(scope: Scope, job: Obj, directory: Path, report: Report) -> Extraction:
    """Copy a run's output into a directory, as far as it can be read. Raises WindlassError if a part cannot."""
    claims = scope.items(PERSISTENTVOLUMECLAIMS, f"{names.LABEL}={job['metadata']['name']}")
    claims = [claim for claim in claims if claim["spec"].get("volumeName")]  # the others had no pod
    # Of files with the same path, that of the last attempt stays, and that of the lowest rank.
    claims.sort(key=lambda claim: (-_index_of(claim), claim["metadata"]["creationTimestamp"]))
    waiting, packing = COMMANDS.get(annotations_of(job)[names.OUTPUT], COMMANDS["tar"])
    extraction, groups, failures = Extraction(directory), _groups(claims), []
    with ExitStack() as stack:
        readers: dict[int, Obj | None] = {}
        for claim in claims:
            group = groups[name := claim["metadata"]["name"]]
            try:
                if id(group) not in readers:
                    readers[id(group)] = None
                    readers[id(group)] = stack.enter_context(_reader(scope, job, group, waiting, report))
                if reader := readers[id(group)]:
                    prefix = [str(_index_of(claim))] if states.is_array(job) else []
                    _copy(scope, reader, [*packing, f"/windlass/output/{name}"], extraction, prefix)
            except WindlassError as error:
                failures.append(str(error))
    if failures:
        raise WindlassError(f"the output is incomplete: {'; '.join(dict.fromkeys(failures))}")
    return extraction


def _index_of(claim: Obj) -> int:
    """Return the index of the pod that a claim is named after. That of a run with one pod is named after the run."""
    pod = claim["metadata"]["name"].removesuffix(f"-{names.VOLUME}")
    return 0 if pod == claim["metadata"]["labels"][names.LABEL] else states.index_of({"metadata": {"name": pod}})


def _groups(claims: Sequence[Obj]) -> dict[str, list[str]]:
    """Return for each claim those that one pod mounts with it."""
    groups: dict[str, list[str]] = {}
    by_node: dict[str, list[str]] = defaultdict(list)
    for claim in claims:
        name = claim["metadata"]["name"]
        node = annotations_of(claim).get(SELECTED_NODE, name)
        if len(by_node[node]) == CLAIMS_PER_POD:
            del by_node[node]
        by_node[node].append(name)
        groups[name] = by_node[node]
    return groups


@contextmanager
def _reader(scope: Scope, job: Obj, claims: Sequence[str], command: Sequence[str], report: Report) -> Iterator[Obj]:
    """Yield a running pod with the image and the user of the run, which mounts claims."""
    model = job["spec"]["template"]["spec"]
    container = {
        key: value for key, value in model["containers"][0].items() if key in ("name", "image", "securityContext")
    }
    mounts = [
        {"name": f"v{at}", "mountPath": f"/windlass/output/{name}", "readOnly": True} for at, name in enumerate(claims)
    ]
    spec = {
        "containers": [container | {"command": command, "volumeMounts": mounts}],
        "volumes": [{"name": f"v{at}", "persistentVolumeClaim": {"claimName": name}} for at, name in enumerate(claims)],
        "securityContext": {key: value for key, value in model.get("securityContext", {}).items() if key != "fsGroup"},
        "tolerations": [{"operator": "Exists", "effect": "NoSchedule"}],  # the node may be cordoned by now
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 0,
        "automountServiceAccountToken": False,
    }
    name = new_name(f"fetch-{job['metadata']['name']}")
    metadata = {"name": name, "namespace": scope.namespace, "annotations": shared_claims(spec)}
    pod = owned_by(job, {"metadata": metadata, "spec": spec})
    try:
        yield scope.run(lambda client: _start(client, pod, report))
    finally:
        with suppress(ApiError):
            scope.run(lambda client: client.delete(PODS, name, scope.namespace))


async def _start(client: Client, pod: Obj, report: Report) -> Obj:
    try:
        pod = await client.create(PODS, pod)
    except ForbiddenError:  # a quota rejects a pod that does not state its resources
        pod["spec"]["containers"][0]["resources"] = UNDER_QUOTA
        pod = await client.create(PODS, pod)
    name, started, reported = pod["metadata"]["name"], time.monotonic(), ""
    while not states.is_running(pod := await client.get(PODS, name, pod["metadata"]["namespace"])):
        seconds = time.monotonic() - started
        reason = states.waiting_reason({"spec": {}}, [pod]) or f"its pod {name} is starting"
        if states.has_ended(pod) or seconds > START_SECONDS:
            raise WindlassError(f"the pod that reads it {states.outcome(pod)}" if states.has_ended(pod) else reason)
        if seconds > QUIET_SECONDS and reason != reported:
            report(f"waiting for the output: {(reported := reason)}")
        await asyncio.sleep(POLL_SECONDS * (1 + min(seconds, 20)))
    return pod


def _copy(scope: Scope, pod: Obj, command: Sequence[str], extraction: Extraction, prefix: Sequence[str]) -> None:
    reading, writing = os.pipe()

    def unpack() -> None:
        with os.fdopen(reading, "rb") as stream:
            extraction.unpack(stream, prefix)
            while stream.read(1 << 16):  # the archive's padding
                pass

    code = 0
    with ThreadPoolExecutor(1) as thread:
        unpacking = thread.submit(unpack)
        with suppress(BrokenPipeError), os.fdopen(writing, "wb") as stream:  # `unpacking` has the cause
            code = run_in_container(scope, pod, names.CONTAINER, command, stdout=stream)
    if isinstance(error := unpacking.exception(), OSError):
        raise WindlassError(f"cannot write to {extraction.directory}: {error.strerror}") from error
    if code or isinstance(error, tarfile.TarError):
        raise WindlassError(f"packing it failed with status {code}" if code else f"its archive is damaged: {error}")
    unpacking.result()

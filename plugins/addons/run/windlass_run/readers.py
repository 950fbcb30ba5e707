"""A finished pod runs no commands, so a small pod on each node mounts a run's claims for fetching. It holds no GPU."""

import asyncio
import time
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress

from windlass import ApiError, ForbiddenError, Obj, WindlassError
from windlass.apis.resources import PODS
from windlass.client import Client
from windlass.objects import annotations_of, is_terminal
from windlass_run import names, states
from windlass_run.manifests import new_name, shared_claims
from windlass_run.names import CLAIMS_PATH, PROGRAMS_VOLUME
from windlass_run.programs import Report
from windlass_run.submission import owned_by

CLAIMS_PER_POD = 50
READER_SECONDS = 12 * 3600
"""It ends the pod of a command that was killed."""
POLL_SECONDS = 0.05
QUIET_SECONDS = 3
START_SECONDS = 600
FATAL_WAITING_REASONS = ("ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull")
UNDER_QUOTA = {"requests": {"cpu": "10m", "memory": "32Mi"}, "limits": {"cpu": "500m", "memory": "128Mi"}}
WAITING = {
    "py": ["python", "-I", "-S", "-c", f"import time; time.sleep({READER_SECONDS})"],
    "sh": ["sleep", str(READER_SECONDS)],
}


def index_of(claim: Obj) -> int:
    """Return the index of the pod that a claim is named after. That of a run with one pod is named after the run."""
    pod = claim["metadata"]["name"].removesuffix(f"-{names.VOLUME}")
    return 0 if pod == claim["metadata"]["labels"][names.LABEL] else states.index_of({"metadata": {"name": pod}})


class Readers:
    """The pods for some claims, which are read in their order. Each pod exists from its first claim to its last."""

    def __init__(self, job: Obj, claims: Sequence[Obj], language: str, report: Report) -> None:
        self._job = job
        self._language = language
        self._report = report
        self._groups = _groups(claims)
        self._pods: dict[str, Obj] = {}
        self._failures: dict[str, WindlassError] = {}

    async def pod_for(self, client: Client, claim: str) -> Obj:
        """Return a running pod that has a claim below CLAIMS_PATH. Raises WindlassError."""
        last = self._groups[claim][-1]
        if last not in self._pods:
            self._pods[last] = _manifest(self._job, self._groups[claim], WAITING[self._language])
            try:
                await _start(client, self._pods[last], self._report)
            except WindlassError as error:
                self._failures[last] = error
        if last in self._failures:
            raise self._failures[last]
        return self._pods[last]

    async def release(self, client: Client, claim: str) -> None:
        """Delete the pod of a claim that has been read, unless it has further ones."""
        pod = self._pods.get(claim)
        if pod:
            with suppress(ApiError):
                await client.delete(PODS, pod["metadata"]["name"], pod["metadata"]["namespace"])
            del self._pods[claim]

    async def close(self, client: Client) -> None:
        """Delete the remaining pods."""
        for claim in list(self._pods):
            await self.release(client, claim)


def _groups(claims: Sequence[Obj]) -> dict[str, list[str]]:
    """Return for each claim those that one pod mounts with it."""
    groups: dict[str, list[str]] = {}
    by_node: dict[str, list[str]] = defaultdict(list)
    for claim in claims:
        name = claim["metadata"]["name"]
        node = annotations_of(claim).get(names.SELECTED_NODE, name)
        if len(by_node[node]) == CLAIMS_PER_POD:
            del by_node[node]
        by_node[node].append(name)
        groups[name] = by_node[node]
    return groups


def _manifest(job: Obj, claims: Sequence[str], command: Sequence[str]) -> Obj:
    """Return a pod with the image and the user of the run."""
    model = job["spec"]["template"]["spec"]
    main = model["containers"][0]
    mounts = [mount for mount in main["volumeMounts"] if mount["name"] == PROGRAMS_VOLUME]
    volumes = [volume for volume in model["volumes"] if volume["name"] == PROGRAMS_VOLUME]
    for at, name in enumerate(claims):
        mounts.append({"name": f"v{at}", "mountPath": f"{CLAIMS_PATH}/{name}", "readOnly": True})
        volumes.append({"name": f"v{at}", "persistentVolumeClaim": {"claimName": name}})
    container = {key: value for key, value in main.items() if key in ("name", "image", "securityContext")}
    identity = {key: value for key, value in model.get("securityContext", {}).items() if not key.startswith("fsGroup")}
    spec = {
        "containers": [container | {"command": command, "volumeMounts": mounts}],
        "volumes": volumes,
        "securityContext": identity,
        "tolerations": [{"operator": "Exists", "effect": "NoSchedule"}],  # the node may be cordoned by now
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 0,
        "automountServiceAccountToken": False,
    }
    name = new_name(f"fetch-{job['metadata']['name']}")
    metadata = {"name": name, "namespace": job["metadata"]["namespace"], "annotations": shared_claims(spec)}
    return owned_by(job, {"metadata": metadata, "spec": spec})


async def create_small_pod(client: Client, pod: Obj) -> str:
    """Create a pod, or return which quota is used up. The run's own pod counts for a moment after it has ended."""
    container = pod["spec"]["containers"][0]
    try:
        await client.create(PODS, pod)
    except ForbiddenError as error:
        if "resources" not in container:  # a quota rejects a pod that does not state them
            container["resources"] = UNDER_QUOTA
            return await create_small_pod(client, pod)
        if "exceeded quota" not in error.message:
            raise
        return error.message.rpartition("is forbidden: ")[2]
    return ""


async def _waiting_reason(client: Client, name: str, namespace: str) -> str:
    pod = await client.get(PODS, name, namespace)
    if is_terminal(pod):
        raise WindlassError(f"the pod that reads it {states.outcome(pod)}")
    if states.is_running(pod):
        return ""
    return states.waiting_reason({"spec": {}}, [pod]) or f"its pod {name} is starting"


async def _start(client: Client, pod: Obj, report: Report) -> None:
    started = time.monotonic()
    reported = ""
    exists = False
    while True:
        reason = "" if exists else await create_small_pod(client, pod)
        if not reason:
            exists = True
            reason = await _waiting_reason(client, pod["metadata"]["name"], pod["metadata"]["namespace"])
        if not reason:
            return
        seconds = time.monotonic() - started
        if seconds > START_SECONDS or reason.startswith(FATAL_WAITING_REASONS):
            raise WindlassError(reason)
        if seconds > QUIET_SECONDS and reason != reported:
            reported = reason
            report(f"waiting for the output: {reason}")
        await asyncio.sleep(POLL_SECONDS * (1 + min(seconds, 20)))

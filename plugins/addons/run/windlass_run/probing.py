"""Finds out whether an existing image can run the launcher. Unlike `fallback`, this warns a user who detaches."""

import asyncio
import hashlib
import os
from contextlib import suppress

from windlass import ApiError, Obj
from windlass.apis.resources import PODS
from windlass.client import Client
from windlass.objects import is_terminal
from windlass_run import names, states
from windlass_run.launching import TOOLS
from windlass_run.manifests import new_name
from windlass_run.readers import create_small_pod
from windlass_run.workdir.records import records_directory

PROBE_SECONDS = 20
POLL_SECONDS = 0.1
LACKING = 3
CHECK = f"PATH=$PATH:/usr/bin:/bin; for tool in {TOOLS}; do command -v $tool >/dev/null || exit {LACKING}; done"


async def lacks_tools(client: Client, job: Obj) -> bool | None:
    """Return whether a Job's image lacks a shell or a tool, or None if that is unknown. A success is cached."""
    pod = _manifest(job)
    name = pod["metadata"]["name"]
    namespace = pod["metadata"]["namespace"]
    image = pod["spec"]["containers"][0]["image"]
    marker = records_directory() / f"{hashlib.sha256(image.encode()).hexdigest()}.image"
    if os.access(marker, os.F_OK):
        return False
    try:
        async with asyncio.timeout(PROBE_SECONDS):
            await create_small_pod(client, pod)
            while not (is_terminal(pod) or states.waiting_reason({"spec": {}}, [pod])):
                await asyncio.sleep(POLL_SECONDS)
                pod = await client.get(PODS, name, namespace)
    except ApiError, TimeoutError:  # the run itself reports what keeps it from starting
        return None
    finally:
        with suppress(ApiError):
            await client.delete(PODS, name, namespace)
    code = states.outcome(pod).code
    if not code:
        with suppress(OSError):
            marker.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
            marker.touch()
        return False
    return True if code in (LACKING, states.NOT_FOUND) else None


def _manifest(job: Obj) -> Obj:
    model = job["spec"]["template"]["spec"]
    container = {key: value for key, value in model["containers"][0].items() if key in ("image", "securityContext")}
    spec = {key: value for key, value in model.items() if key in ("securityContext", "nodeSelector")}
    spec |= {
        "containers": [container | {"name": names.CONTAINER, "command": ["/bin/sh", "-c", CHECK]}],
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 0,
        "automountServiceAccountToken": False,
    }
    return {"metadata": {"name": new_name("image-check"), "namespace": job["metadata"]["namespace"]}, "spec": spec}

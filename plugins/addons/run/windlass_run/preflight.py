"""Checks a run against other add-ons before it is submitted. The cluster may lack either."""

from difflib import get_close_matches

import orjson

from windlass import ConfigError, ForbiddenError, NotFoundError, Obj
from windlass.client import Client
from windlass.commands import Scope
from windlass.objects import cpu_millis, labels_of
from windlass_kinds.objects.devices import device_share
from windlass_run import names, states

QUEUES_PATH = "/scheduling.windlass.dev/queues"
NOTIFY_PATH = "/notify.windlass.dev/namespaces"


async def check_queue(client: Client, job: Obj) -> None:
    """Raise ConfigError if a Job's Queue could never start it. The API server would accept it, and it would wait."""
    name = labels_of(job).get(names.QUEUE)
    if name is None and not _requests(job):
        return
    params = {"namespace": job["metadata"]["namespace"], "only": "queues"}
    try:
        queues = orjson.loads((await client.raw("GET", QUEUES_PATH, params=params)).body)["queues"]
    except ForbiddenError, NotFoundError:
        return
    for queue in queues:
        if queue["name"] == name or (name is None and queue["default"]):
            _check_limit(job, queue)
            return
    if name is not None:
        granted = [queue["name"] for queue in queues if queue["granted"]]
        choices = " or ".join(get_close_matches(name, granted) or granted)
        advice = f"use --queue {choices}" if choices else "this namespace is granted none"
        raise ConfigError(f'the run cannot start: Queue "{name}" does not exist; {advice}')


def _requests(job: Obj) -> Obj:
    return dict(job["spec"]["template"]["spec"]["containers"][0].get("resources", {}).get("requests", {}))


def _check_limit(job: Obj, queue: Obj) -> None:
    requests = _requests(job)
    share = device_share(job["spec"]["template"])
    if share is not None:
        requests[share.resource] = str(share.thousandths / 1000)
    pods = 1 if states.is_array(job) else job["spec"]["parallelism"]
    for resource, limit in queue["limit"].items():
        if pods * cpu_millis(requests.get(resource, "0")) > cpu_millis(limit):
            needed = f"{requests[resource]} {resource}" + (f" for each of {pods} ranks" if pods > 1 else "")
            raise ConfigError(
                f'the run cannot start: it needs {needed}, but Queue "{queue["name"]}" is limited to {limit}; '
                "request less, or choose another Queue from `windlass queues`"
            )


def delivery_warnings(scope: Scope) -> list[str]:
    """Return a warning if the message at a run's end would not go to the namespace's own address."""
    fix = f"an administrator can run `windlass notify add NAME URL --for-namespace {scope.namespace}`"
    try:
        found = scope.read(f"{NOTIFY_PATH}/{scope.namespace}")
    except ForbiddenError, NotFoundError:
        return ["warning: no message will be sent: an administrator must first install the add-on notify"]
    if found["targets"]:
        return []
    if found["clusterTargets"]:
        return [f"warning: the message goes to the cluster's own targets; to send it elsewhere, {fix}"]
    return [f"warning: no message will be sent, since the namespace has no target; {fix}"]

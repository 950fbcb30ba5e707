"""No sequence of valid files leaves a rollout stuck, or lets two pods of a service write to its volume.

WINDLASS_EXAMPLES_FACTOR=50 runs many more seeds.
"""

import asyncio
import copy
import random
from contextlib import aclosing

import pytest

from tests.support.compose_cluster import AWAITED, SERVICE, exits, pods_of, up, workloads_of
from tests.support.sizes import examples
from windlass.apis.resources import PODS
from windlass.client.rollout.progress import progress_of

pytestmark = pytest.mark.windlass(virtual_clock=True, cpu="4")
NAMES = ("a", "b", "c")
EDITS = 10
CHECK = {"test": ["CMD", "check"], "interval": "60s"}
CHOICES = {
    "image": ["app:1", "app:2"],
    "environment": [None, {"V": "1"}],
    "volumes": [None, ["data:/data"], ["data:/data:ro"], ["logs:/logs"], ["data:/data", "logs:/logs"]],
    "restart": [None, "no", "always", "on-failure:1"],
    "healthcheck": [None, CHECK],
    "profiles": [None, None, ["off"]],
    "shape": [None, "none", "two", "global", "stop-first", "host port", "one per node", "large"],
    "behaviour": ["runs", "runs", "finishes", "fails"],
    "needs": [None, "service_started", "service_healthy", AWAITED["condition"]],
}
DEPLOY = {
    "none": {"replicas": 0},
    "two": {"replicas": 2},
    "global": {"mode": "global"},
    "stop-first": {"update_config": {"order": "stop-first"}},
    "one per node": {"placement": {"max_replicas_per_node": 1}},
}


def services_for(choices):
    """Return a valid file for the choices. Each service may depend on the previous one, unless that is off."""
    services, previous = {}, None
    for number, (name, chosen) in enumerate(choices.items()):
        service = {key: chosen[key] for key in list(CHOICES)[:6] if chosen.get(key)}
        service["deploy"] = DEPLOY.get(chosen.get("shape"), {})
        if (chosen.get("shape"), chosen.get("restart")) == ("global", "no"):
            del service["restart"]
        if chosen.get("shape") == "host port":
            service["ports"] = [{"target": 80, "published": 8000 + number, "mode": "host"}]
        elif chosen.get("shape") == "large" and name == "a":
            service["deploy"] = {"resources": {"reservations": {"cpus": "3"}}}
        if chosen.get("behaviour") in ("finishes", "fails"):
            service |= exits(int(chosen["behaviour"] == "fails"))
        if previous and chosen.get("needs"):
            service["depends_on"] = {previous: {"condition": chosen["needs"]}}
        services[name], previous = service, None if chosen.get("profiles") else name
    return services


def repaired(choices):
    """Return the nearest choices with which Compose would succeed."""
    for name, following in zip(NAMES, [*NAMES[1:], None], strict=True):
        chosen = choices[name]
        need = choices[following].get("needs") if following and not choices[following].get("profiles") else None
        may_finish = chosen.get("restart") != "always" and chosen.get("shape") != "global" and need != "service_healthy"
        is_task = need == AWAITED["condition"] or (may_finish and chosen.get("behaviour") == "finishes")
        chosen["behaviour"] = "finishes" if is_task else "runs"
    return choices


def is_sole_writer(pod):
    terms = pod["spec"].get("affinity", {}).get("podAntiAffinity", {}).values()
    return any(term["topologyKey"] == "kubernetes.io/os" for required in terms for term in required)


def writes(pod):
    return any(not mount.get("readOnly") for mount in pod["spec"]["containers"][0].get("volumeMounts", ()))


async def check_writers(client):
    """Follow all states of the pods. Replicas of one revision may write at once, since the file asks for that."""
    writers = {}
    async with aclosing(client.watch(PODS, "default", allow_bookmarks=False, timeout_seconds=3600)) as events:
        async for event in events:
            pod, name = event.object, event.object["metadata"]["name"]
            writers.pop(name, None)
            is_running = any("running" in status["state"] for status in pod["status"].get("containerStatuses", ()))
            if event.type != "DELETED" and is_running and writes(pod):
                for other in writers.values():
                    if other["metadata"]["labels"][SERVICE] == pod["metadata"]["labels"][SERVICE]:
                        assert other["metadata"]["ownerReferences"] == pod["metadata"]["ownerReferences"]
                        assert not is_sole_writer(pod)
                writers[name] = pod


@pytest.fixture
def cluster(windlass_cluster):
    async def start(client):
        return asyncio.create_task(check_writers(client))

    async def stop(_client):
        checking.cancel()
        with pytest.raises(asyncio.CancelledError):
            await checking

    checking = windlass_cluster.run(start)
    yield windlass_cluster
    windlass_cluster.run(stop)


def unfinished(cluster, results):
    """Return what keeps the cluster from being what the last file describes."""
    found = []
    for result in results.values():
        if result.kind in ("Deployment", "DaemonSet", "Job") and result.action not in ("pruned", "kept"):
            service = result.name.partition("-")[0]
            workloads = workloads_of(cluster, service)
            if [(it["kind"], it["metadata"]["name"]) for it in workloads] != [(result.kind, result.name)]:
                found.append(f"{result.label}: {len(workloads)} workloads")
            elif not (progress := progress_of(workloads[0])).done:
                found.append(f"{result.label}: {progress.message}")
            else:
                wanted = workloads[0]["spec"]["template"]["metadata"]["annotations"].items()
                revision = {item for item in wanted if item[0].endswith("/revision")}
                old = [
                    pod for pod in pods_of(cluster, service) if not revision <= pod["metadata"]["annotations"].items()
                ]
                found += [pod["metadata"]["name"] for pod in old if pod["status"]["phase"] in ("Pending", "Running")]
    return found


@pytest.mark.parametrize("seed", range(examples(2)))
def test_random_edits_converge(cluster, seed):
    rng = random.Random(seed)
    history = [{name: {"image": "app:1"} for name in NAMES}]
    for step in range(1, EDITS + 1):
        choices = copy.deepcopy(rng.choice(history[-2:]))
        for key in rng.sample(list(CHOICES), rng.choice([0, 1, 3, 6])):
            choices[rng.choice(NAMES)][key] = rng.choice(CHOICES[key])
        must_converge = step % 5 == 0
        history.append(repaired(choices) if must_converge else choices)
        results = up(cluster, services_for(choices), prune=rng.random() < 0.3)
        cluster.advance(rng.choice([0, 0, 0.5, 2, 7]))
        for _ in range(40 if must_converge else 0):
            if not unfinished(cluster, results):
                break
            cluster.advance(4)
        assert not must_converge or unfinished(cluster, results) == [], services_for(choices)

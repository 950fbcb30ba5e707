"""Applies Compose projects to the in-process cluster as the command does, and reads the state of their services."""

import json

from tests.support.compose import model_of
from windlass.client.manifests import ApplySet, apply_manifests
from windlass.client.rollout.progress import progress_of
from windlass_compose.facts.deployed import read_deployed
from windlass_compose.translation import translate
from windlass_compose.translation.inputs import Facts

SERVICE = "compose.windlass.dev/service"
AWAITED = {"condition": "service_completed_successfully"}
KINDS = ("deployments", "daemonsets", "jobs")


def exits(code, after_seconds=1):
    """Return the keys of a service whose simulated container exits."""
    prefix = "hollow.windlass.dev/"
    return {"annotations": {f"{prefix}exit-code": str(code), f"{prefix}run-seconds": str(after_seconds)}}


def up(cluster, services, *, prune=False, rewrite=lambda manifests: manifests, **options):
    """Apply services in the namespace `default`. Return the results by `kind/name`."""
    model = model_of({"services": services, "volumes": {"data": {}, "logs": {}}}, name="default")

    async def apply(client):
        facts = Facts(await read_deployed(client, "default", "default"), **options)
        manifests = rewrite(translate(model, facts=facts).manifests[1:])
        return await apply_manifests(client, json.dumps(manifests), apply_set=ApplySet("shop", prune, take_over=True))

    results = cluster.run(apply)
    assert [str(result.error) for result in results if result.error] == []
    return {result.label: result for result in results}


def pods_of(cluster, service):
    return cluster.list("pods", label_selector=f"{SERVICE}={service}")


def workloads_of(cluster, service):
    return [found for kind in KINDS for found in cluster.list(kind, label_selector=f"{SERVICE}={service}")]


def progress(cluster, service):
    """Return what `rollout status` would print about the only workload of a service."""
    (workload,) = workloads_of(cluster, service)
    return progress_of(workload)

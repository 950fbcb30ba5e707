"""Adds a check to `windlass why`: a PodDisruptionBudget that keeps a single pod from ever being evicted."""

import windlass
from windlass.apis.resources import DEPLOYMENTS, PODDISRUPTIONBUDGETS
from windlass.objects import from_label_selector
from windlass_apps.diagnosis import Check, Problem


async def blocks_drain(deployment, cluster):
    if deployment["spec"]["replicas"] != 1:
        return
    labels = deployment["spec"]["template"]["metadata"]["labels"]
    for budget in await cluster.find(PODDISRUPTIONBUDGETS, deployment["metadata"]["namespace"]):
        if budget["spec"].get("minAvailable") == 1 and from_label_selector(budget["spec"].get("selector")).matches(
            labels
        ):
            yield Problem(
                "BlocksDrain",
                cause="Its only pod may not be evicted, so its node cannot be drained.",
                fix="Set `replicas: 2`.",
                evidence=[f"PodDisruptionBudget {budget['metadata']['name']} has minAvailable: 1"],
                severity="warning",
            )


@windlass.hookimpl(optionalhook=True)
def register_diagnosis_checks():
    return [Check("blocks-drain", DEPLOYMENTS, blocks_drain)]

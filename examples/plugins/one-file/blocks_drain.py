"""Makes `windlass why` warn about a PodDisruptionBudget that keeps a Deployment's only pod from being evicted."""

import windlass
from windlass.objects import from_label_selector
from windlass.typed import DEPLOYMENTS, PODDISRUPTIONBUDGETS, Deployment
from windlass_diagnosis import Check, Problem


async def blocks_drain(deployment: Deployment, cluster):
    replicas = deployment["spec"]["replicas"]
    labels = deployment["spec"]["template"]["metadata"]["labels"]
    for budget in await cluster.find(PODDISRUPTIONBUDGETS, deployment["metadata"]["namespace"]):
        applies = from_label_selector(budget["spec"].get("selector")).matches(labels)
        if applies and replicas == budget["spec"].get("minAvailable") == 1:
            cause = f"The PodDisruptionBudget {budget['metadata']['name']} keeps its node from being drained."
            yield Problem("BlocksDrain", cause=cause, fix="Set `replicas: 2`.", severity="warning")


@windlass.hookimpl(optionalhook=True)
def register_diagnosis_checks():
    return [Check("blocks-drain", DEPLOYMENTS, blocks_drain)]

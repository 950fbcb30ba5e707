"""Notes on what pods cannot reach: DNS under an egress policy, and the outside in a drill. Both may be intended."""

from collections.abc import AsyncIterator, Iterator

from windlass import Obj
from windlass.objects import labels_of
from windlass_diagnosis import policies
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader, is_simulated
from windlass_diagnosis.wording import listed
from windlass_kinds.objects.egress import EgressLimit

COMPOSE_PROJECT_LABEL = "compose.windlass.dev/project"


def examine_namespace(namespace: Obj, _cluster: ClusterReader) -> Iterator[Problem]:
    """Yield a note for kube-system if the cluster's egress is limited."""
    limit = EgressLimit.of(namespace) if namespace["metadata"]["name"] == EgressLimit.NAMESPACE else None
    if limit is not None:
        yield _limited(limit)


async def examine_pod(pod: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Yield the notes for a running pod that the user has asked about."""
    if not cluster.may_glance or pod["status"].get("phase") != "Running":
        return
    limit = await policies.egress_limit(cluster)
    if limit is not None and limit not in cluster.explained:  # once for all pods
        cluster.explained.add(limit)
        yield _limited(limit)
    if is_simulated(pod) or COMPOSE_PROJECT_LABEL in labels_of(pod):  # Compose denies DNS only for `network_mode: none`
        return
    names = await policies.blocking_dns(pod, cluster)
    if names:
        cause = f"NetworkPolicy {listed(names)} blocks its DNS queries."
        fix = f"If it needs to resolve names, add {policies.DNS_RULE}."
        yield Problem("DnsBlocked", cause, fix, [f"pod {pod['metadata']['name']}"], severity="note")


def _limited(limit: EgressLimit) -> Problem:
    cause = f"Egress is blocked, as in a drill: {limit.describe()}."
    evidence = [f"namespace {limit.NAMESPACE} has the annotation {limit.ANNOTATION}={limit}"]
    return Problem("EgressBlocked", cause, policies.LIFT_LIMIT, evidence, severity="note")

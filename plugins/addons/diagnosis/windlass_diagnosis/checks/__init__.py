"""The built-in checks.

An alarm during a normal start or rollout would teach users to ignore the diagnosis. So a state that is also normal for
a moment counts only after a delay, which each module states, and pods that are being replaced are not examined.
"""

from windlass.apis.resources import (
    DAEMONSETS,
    DEPLOYMENTS,
    HORIZONTALPODAUTOSCALERS,
    INGRESSES,
    JOBS,
    NAMESPACES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PODS,
    REPLICASETS,
    REPLICATIONCONTROLLERS,
    SERVICES,
)
from windlass_diagnosis.checks import (
    claims,
    deleted,
    egress,
    ingresses,
    jobs,
    nodes,
    pods,
    replacements,
    services,
    unsent_writes,
    workloads,
)
from windlass_diagnosis.checks.maintenance import backups, certificates
from windlass_diagnosis.hooks import Check
from windlass_diagnosis.owners import WORKLOADS

BUILT_IN = (
    Check("nodes", NODES, nodes.examine),
    Check("authority", NAMESPACES, certificates.examine_authority),
    Check("cluster backups", NAMESPACES, backups.examine),
    *(Check("gates", resource, workloads.examine_gate) for resource in (DEPLOYMENTS, DAEMONSETS, JOBS)),
    Check("egress", NAMESPACES, egress.examine_namespace),
    Check("pods", PODS, pods.examine),
    Check("egress", PODS, egress.examine_pod),
    *(Check("workloads", resource, workloads.examine) for resource in WORKLOADS.values()),
    *(
        Check("replacements", resource, replacements.examine)
        for resource in (DEPLOYMENTS, REPLICASETS, REPLICATIONCONTROLLERS)
    ),
    Check("rollouts", DEPLOYMENTS, workloads.examine_rollout),
    Check("jobs", JOBS, jobs.examine),
    *(Check("deleted-pods", resource, deleted.examine_workload) for resource in WORKLOADS.values()),
    Check("autoscalers", HORIZONTALPODAUTOSCALERS, workloads.examine_autoscaler),
    Check("claims", PERSISTENTVOLUMECLAIMS, claims.examine),
    Check("unsent-writes", PERSISTENTVOLUMECLAIMS, unsent_writes.examine_claim),
    Check("ingresses", INGRESSES, ingresses.examine),
    Check("certificates", INGRESSES, certificates.examine_ingress),
    Check("services", SERVICES, services.examine),  # last, because many healthy Services can use up the lookups
)

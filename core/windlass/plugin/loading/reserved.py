"""The names that a third party can take only with `replaces`: those of the orchestrator's basic parts.

Any other built-in gives way to a plugin of its name. So a copy of an add-on can take its place, and a new built-in
breaks no plugin. For that reason, never add a name here.
"""

PLUGINS = "plugins"
"""The group of plugins' names, and of their configuration sections."""
OVERRIDDEN = "overridden by a third-party plugin"

_RESERVED = {
    "admission_plugins": """
        CertificateSubjectRestriction DefaultStorageClass DefaultTolerationSeconds LimitRanger NamespaceLifecycle
        NodeRestriction PersistentVolumeClaimResize PodSecurity Priority RuntimeClass ServiceAccount
        StorageObjectInUseProtection ValidatingAdmissionPolicy
    """,
    "authenticators": "bootstrap-token certificate service-account token-file",
    "authorizers": "admin bootstrap health node rbac",
    "commands": """
        apiserver backup down explain host hostagent images ingress join kubeconfig manager plugins restore status
        token up version
    """,
    "controllers": """
        attachdetach clusterrole-aggregation cronjob daemonset deployment disruption endpoints endpointslice
        endpointslicemirroring ephemeral-volume horizontalpodautoscaler job loadbalancer
        networkpolicy nodeipam nodelifecycle persistentvolume-binder persistentvolume-protection
        persistentvolumeclaim-protection podgc replicaset replicationcontroller resourcequota
        root-ca-certificate-publisher serviceaccount statefulset tainteviction ttlafterfinished volumesnapshot
    """,
    "kinds": """
        APIService CSIDriver CSINode CSIStorageCapacity CertificateSigningRequest ClusterRole ClusterRoleBinding
        ConfigMap ControllerRevision CronJob CustomResourceDefinition DaemonSet Deployment EndpointSlice Endpoints
        Event FlowSchema HorizontalPodAutoscaler Ingress IngressClass Job Lease LimitRange LocalSubjectAccessReview
        MutatingWebhookConfiguration Namespace NetworkPolicy Node NodeJoin NodeMetrics PersistentVolume
        PersistentVolumeClaim Plugin Pod PodBindings PodDisruptionBudget PodMetrics PodTemplate PriorityClass
        PriorityLevelConfiguration ReplicaSet ReplicationController ResourceQuota Role RoleBinding RuntimeClass Secret
        SelfSubjectAccessReview SelfSubjectReview SelfSubjectRulesReview Service ServiceAccount StatefulSet
        StorageClass SubjectAccessReview TokenReview ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding
        ValidatingWebhookConfiguration VolumeAttachment VolumeSnapshot VolumeSnapshotClass VolumeSnapshotContent
    """,
    "metrics_sources": "published",
    "network_drivers": "bridge",
    "plugins": """
        windlass-admission windlass-auth windlass-controllers windlass-hostagent windlass-kinds
        windlass-network-bridge windlass-network-ingress windlass-network-loadbalancer windlass-network-nftables
        windlass-network-policy windlass-network-userspace windlass-pod-security windlass-runtime-docker
        windlass-runtime-hollow windlass-runtime-process windlass-scheduler windlass-storage windlass-stores
    """,
    "policy_drivers": "nftables",
    "routes": "metrics",
    "runtimes": "docker hollow process",
    "scheduler_plugins": """
        DefaultPreemption ImageLocality InterPodAffinity NodeAffinity NodePorts NodeResourcesBalancedAllocation
        NodeResourcesFit NodeUnschedulable NodeVolumeLimits PodTopologySpread SchedulingGates SelectorSpread
        TaintToleration VolumeBinding VolumeRestrictions
    """,
    "service_proxies": "nftables userspace",
    "stores": "memory sqlite zookeeper",
    "volume_drivers": "configmap downward-api empty-dir host-path local loop nfs projected secret",
}


def is_reserved(group: str, name: str) -> bool:
    """Return whether a built-in keeps its name. `group` is the first part of a name such as `controllers/job`."""
    return name in _RESERVED.get(group, "").split()


def override_warning(what: str) -> str:
    """Return the warning for a plugin that has taken a built-in's name."""
    return f"{what} overrides the built-in of that name, which is not used; if you want both, rename it"

"""The built-in controllers, under Kubernetes' names where it has them."""

from windlass.plugin.interfaces.controller import ControllerRegistration
from windlass_controllers.attachdetach.controller import AttachDetachController
from windlass_controllers.clusterroleaggregation.controller import ClusterRoleAggregationController
from windlass_controllers.cronjob.controller import CronJobController
from windlass_controllers.daemonset.controller import DaemonSetController
from windlass_controllers.deployment.controller import DeploymentController
from windlass_controllers.disruption.controller import DisruptionController
from windlass_controllers.endpoints.controller import EndpointsController
from windlass_controllers.endpointslice.controller import EndpointSliceController
from windlass_controllers.endpointslicemirroring.controller import EndpointSliceMirroringController
from windlass_controllers.ephemeralvolume.controller import EphemeralVolumeController
from windlass_controllers.horizontalpodautoscaler.controller import HorizontalPodAutoscalerController
from windlass_controllers.job.controller import JobController
from windlass_controllers.networkpolicy.controller import NetworkPolicyController
from windlass_controllers.networkpolicy.isolation import IsolationController
from windlass_controllers.nodeipam.controller import NodeIpamController
from windlass_controllers.nodelifecycle.controller import NodeLifecycleController
from windlass_controllers.orphanedstorage.controller import OrphanedStorageController
from windlass_controllers.persistentvolume.controller import PersistentVolumeBinder
from windlass_controllers.podgc.controller import PodGcController
from windlass_controllers.remotestorage.controller import RemoteStorageController
from windlass_controllers.replicaset.controller import ReplicaSetController
from windlass_controllers.replicationcontroller.controller import ReplicationControllerController
from windlass_controllers.resourcequota.controller import ResourceQuotaController
from windlass_controllers.rootcapublisher.controller import RootCaPublisher
from windlass_controllers.serviceaccount.controller import ServiceAccountController
from windlass_controllers.serviceaccount.tokens import TokenController
from windlass_controllers.servicecidr.controller import ServiceCidrController
from windlass_controllers.statefulset.controller import StatefulSetController
from windlass_controllers.storageprotection.controller import (
    AttributesClassProtection,
    ClaimProtection,
    VolumeProtection,
)
from windlass_controllers.tainteviction.controller import TaintEvictionController
from windlass_controllers.ttlafterfinished.controller import TtlAfterFinishedController
from windlass_controllers.volumesnapshot.controller import VolumeSnapshotController

CONTROLLERS = (
    ControllerRegistration("attachdetach", AttachDetachController),
    ControllerRegistration("clusterrole-aggregation", ClusterRoleAggregationController),
    ControllerRegistration("cronjob", CronJobController),
    ControllerRegistration("daemonset", DaemonSetController),
    ControllerRegistration("deployment", DeploymentController),
    ControllerRegistration("disruption", DisruptionController),
    ControllerRegistration("endpoints", EndpointsController),
    ControllerRegistration("endpointslice", EndpointSliceController),
    ControllerRegistration("endpointslicemirroring", EndpointSliceMirroringController),
    ControllerRegistration("ephemeral-volume", EphemeralVolumeController),
    ControllerRegistration("horizontalpodautoscaler", HorizontalPodAutoscalerController),
    ControllerRegistration("job", JobController),
    ControllerRegistration("namespace-isolation", IsolationController),
    ControllerRegistration("networkpolicy", NetworkPolicyController),
    ControllerRegistration("nodeipam", NodeIpamController),
    ControllerRegistration("nodelifecycle", NodeLifecycleController),
    ControllerRegistration("orphaned-storage", OrphanedStorageController),
    ControllerRegistration("windlass-volume-takeover", RemoteStorageController),
    ControllerRegistration("persistentvolume-binder", PersistentVolumeBinder),
    ControllerRegistration("persistentvolume-protection", VolumeProtection),
    ControllerRegistration("persistentvolumeclaim-protection", ClaimProtection),
    ControllerRegistration("podgc", PodGcController),
    ControllerRegistration("replicaset", ReplicaSetController),
    ControllerRegistration("replicationcontroller", ReplicationControllerController),
    ControllerRegistration("resourcequota", ResourceQuotaController),
    ControllerRegistration("root-ca-certificate-publisher", RootCaPublisher),
    ControllerRegistration("service-cidr", ServiceCidrController),
    ControllerRegistration("serviceaccount", ServiceAccountController),
    ControllerRegistration("serviceaccount-token", TokenController),
    ControllerRegistration("statefulset", StatefulSetController),
    ControllerRegistration("tainteviction", TaintEvictionController),
    ControllerRegistration("ttlafterfinished", TtlAfterFinishedController),
    ControllerRegistration("volumeattributesclass-protection", AttributesClassProtection),
    ControllerRegistration("volumesnapshot", VolumeSnapshotController),
)

"""The built-in admission plugins. They are called in this order."""

from windlass import DriverRegistration
from windlass_admission.certificates import CertificateSubjectRestriction
from windlass_admission.declared_features import NodeDeclaredFeatureValidator
from windlass_admission.egress_limit import LimitedHostNetwork
from windlass_admission.ingress_class import DefaultIngressClass
from windlass_admission.limit_ranger import LimitRanger
from windlass_admission.namespace_lifecycle import NamespaceLifecycle
from windlass_admission.node_restriction import NodeRestriction
from windlass_admission.node_taints import TaintNodesByCondition
from windlass_admission.pod_defaults import DefaultTolerations, Priority
from windlass_admission.pod_resize import PodResizeValidator
from windlass_admission.policy_dns import PolicyDnsWarning
from windlass_admission.resource_claims import ResourceClaimAdminAccess
from windlass_admission.runtime_class import RuntimeClass
from windlass_admission.service_account import ServiceAccount
from windlass_admission.storage import DefaultStorageClass, PersistentVolumeClaimResize, StorageObjectInUseProtection
from windlass_admission.topology_labels import TopologyLabels

PLUGINS = (
    DriverRegistration(
        "NamespaceLifecycle", lambda _: NamespaceLifecycle(), "denies creates in missing or terminating namespaces"
    ),
    DriverRegistration("NodeRestriction", lambda _: NodeRestriction(), "limits nodes to their own objects"),
    DriverRegistration(
        "TaintNodesByCondition", lambda _: TaintNodesByCondition(), "taints new Nodes that are not ready"
    ),
    DriverRegistration("ServiceAccount", lambda _: ServiceAccount(), "adds the service account and its token to pods"),
    DriverRegistration("Priority", lambda _: Priority(), "resolves priorityClassName"),
    DriverRegistration("RuntimeClass", lambda _: RuntimeClass(), "adds a class's overhead and selectors"),
    DriverRegistration("DefaultTolerationSeconds", lambda _: DefaultTolerations(), "tolerates node failure for 300 s"),
    DriverRegistration(
        "CertificateSubjectRestriction",
        lambda _: CertificateSubjectRestriction(),
        "records the requester and denies certificates for system:masters",
    ),
    DriverRegistration(
        NodeDeclaredFeatureValidator.name,
        lambda _: NodeDeclaredFeatureValidator(),
        "denies pods whose node lacks a feature",
    ),
    DriverRegistration("LimitRanger", lambda _: LimitRanger(), "applies and enforces LimitRanges"),
    DriverRegistration("DefaultStorageClass", lambda _: DefaultStorageClass(), "sets the default class on claims"),
    DriverRegistration(
        "PersistentVolumeClaimResize",
        lambda _: PersistentVolumeClaimResize(),
        "allows expansion only if the class does",
    ),
    DriverRegistration(
        "StorageObjectInUseProtection",
        lambda _: StorageObjectInUseProtection(),
        "protects claims, volumes and attributes classes that are in use",
    ),
    DriverRegistration(
        DefaultIngressClass.name, lambda _: DefaultIngressClass(), "sets the default class on Ingresses"
    ),
    DriverRegistration(
        ResourceClaimAdminAccess.name,
        lambda _: ResourceClaimAdminAccess(),
        "limits admin access to devices to labelled namespaces",
    ),
    DriverRegistration(PolicyDnsWarning.name, lambda _: PolicyDnsWarning(), "warns if egress rules leave out DNS"),
    DriverRegistration(
        LimitedHostNetwork.name, lambda _: LimitedHostNetwork(), "keeps a drill's pods off the host's network"
    ),
    DriverRegistration(TopologyLabels.name, lambda _: TopologyLabels(), "labels pods with their zone and region"),
    DriverRegistration(PodResizeValidator.name, lambda _: PodResizeValidator(), "denies resizes beyond a node's size"),
)

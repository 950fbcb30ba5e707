# Generated from the schemas by `python -m tests.meta.typed_objects`. Do not edit.

from collections.abc import Mapping, Sequence
from typing import Any, Literal, NotRequired, ReadOnly, TypedDict

from windlass.apimachinery.resource import Resource

class ManagedFieldsEntry(TypedDict):
    """The fields that one field manager owns. Server-side apply uses this to detect conflicts."""

    apiVersion: ReadOnly[NotRequired[str]]
    """API version that the field paths refer to."""
    fieldsType: ReadOnly[NotRequired[str]]
    """Format of the field set; always `FieldsV1`."""
    fieldsV1: ReadOnly[NotRequired[Any]]
    """The owned fields, as a tree of keys."""
    manager: ReadOnly[NotRequired[str]]
    """Name of the field manager, such as `kubectl`."""
    operation: ReadOnly[NotRequired[str]]
    """Type of request that created this entry: `Apply` or `Update`."""
    subresource: ReadOnly[NotRequired[str]]
    """Subresource that the manager wrote to. Empty for the main resource."""
    time: ReadOnly[NotRequired[str]]
    """Time of the manager's last change."""

class OwnerReference(TypedDict):
    """Identifies an owner. The garbage collector deletes an object when all of its owners have been deleted."""

    apiVersion: ReadOnly[str]
    """API group and version of the owner."""
    blockOwnerDeletion: ReadOnly[NotRequired[bool]]
    """Whether a foreground deletion of the owner waits until this object is deleted."""
    controller: ReadOnly[NotRequired[bool]]
    """Whether this owner is the object's managing controller. At most one owner can be."""
    kind: ReadOnly[str]
    """Kind of the owner."""
    name: ReadOnly[str]
    """Name of the owner."""
    uid: ReadOnly[str]
    """UID of the owner. It distinguishes the owner from a later object with the same name."""

class ObjectMeta(TypedDict):
    """Metadata of a stored object: its name, namespace, labels, owners and lifecycle."""

    annotations: ReadOnly[NotRequired[Mapping[str, str]]]
    """Arbitrary key-value data for tools and users. Selectors cannot match annotations."""
    creationTimestamp: ReadOnly[NotRequired[str]]
    """CreationTimestamp is a timestamp that the server sets when it creates the object."""
    deletionGracePeriodSeconds: ReadOnly[NotRequired[int]]
    """Grace period of a pending deletion, in seconds. Set by the server."""
    deletionTimestamp: ReadOnly[NotRequired[str]]
    """Set by the server when deletion is requested, to the end of the grace period. Finalizers can delay the
    removal."""
    finalizers: ReadOnly[NotRequired[Sequence[str]]]
    """Keys that block deletion. Each controller removes its key after cleanup; the object is deleted when none is
    left."""
    generateName: ReadOnly[NotRequired[str]]
    """Name prefix. If `name` is empty, the server appends a random suffix to generate one."""
    generation: ReadOnly[NotRequired[int]]
    """Counter that the server increments when the desired state changes."""
    labels: ReadOnly[NotRequired[Mapping[str, str]]]
    """Key-value pairs that label selectors match."""
    managedFields: ReadOnly[NotRequired[Sequence[ManagedFieldsEntry]]]
    """Field ownership for server-side apply. Maintained by the server."""
    name: ReadOnly[NotRequired[str]]
    """Name of the object, unique for its kind within the namespace. Immutable."""
    namespace: ReadOnly[NotRequired[str]]
    """Namespace of the object. Empty for cluster-scoped kinds."""
    ownerReferences: ReadOnly[NotRequired[Sequence[OwnerReference]]]
    """Owners of this object. It is garbage collected when all of them have been deleted."""
    resourceVersion: ReadOnly[NotRequired[str]]
    """Opaque version that changes with every write. An update that sends an outdated value fails with 409 Conflict."""
    selfLink: ReadOnly[NotRequired[str]]
    """Deprecated and never set."""
    uid: ReadOnly[NotRequired[str]]
    """Unique ID, set by the server. An object that is recreated with the same name gets a new UID."""

class StoredObjectMeta(TypedDict):
    """Metadata of an object that the API server has stored."""

    annotations: ReadOnly[NotRequired[Mapping[str, str]]]
    """Arbitrary key-value data for tools and users. Selectors cannot match annotations."""
    creationTimestamp: ReadOnly[str]
    """CreationTimestamp is a timestamp that the server sets when it creates the object."""
    deletionGracePeriodSeconds: ReadOnly[NotRequired[int]]
    """Grace period of a pending deletion, in seconds. Set by the server."""
    deletionTimestamp: ReadOnly[NotRequired[str]]
    """Set by the server when deletion is requested, to the end of the grace period. Finalizers can delay the
    removal."""
    finalizers: ReadOnly[NotRequired[Sequence[str]]]
    """Keys that block deletion. Each controller removes its key after cleanup; the object is deleted when none is
    left."""
    generateName: ReadOnly[NotRequired[str]]
    """Name prefix. If `name` is empty, the server appends a random suffix to generate one."""
    generation: ReadOnly[NotRequired[int]]
    """Counter that the server increments when the desired state changes."""
    labels: ReadOnly[NotRequired[Mapping[str, str]]]
    """Key-value pairs that label selectors match."""
    managedFields: ReadOnly[NotRequired[Sequence[ManagedFieldsEntry]]]
    """Field ownership for server-side apply. Maintained by the server."""
    name: ReadOnly[str]
    """Name of the object, unique for its kind within the namespace. Immutable."""
    namespace: ReadOnly[NotRequired[str]]
    """Namespace of the object. Empty for cluster-scoped kinds."""
    ownerReferences: ReadOnly[NotRequired[Sequence[OwnerReference]]]
    """Owners of this object. It is garbage collected when all of them have been deleted."""
    resourceVersion: ReadOnly[str]
    """Opaque version that changes with every write. An update that sends an outdated value fails with 409 Conflict."""
    selfLink: ReadOnly[NotRequired[str]]
    """Deprecated and never set."""
    uid: ReadOnly[str]
    """Unique ID, set by the server. An object that is recreated with the same name gets a new UID."""

class NamespacedObjectMeta(TypedDict):
    """Metadata of a stored object in a namespace."""

    annotations: ReadOnly[NotRequired[Mapping[str, str]]]
    """Arbitrary key-value data for tools and users. Selectors cannot match annotations."""
    creationTimestamp: ReadOnly[str]
    """CreationTimestamp is a timestamp that the server sets when it creates the object."""
    deletionGracePeriodSeconds: ReadOnly[NotRequired[int]]
    """Grace period of a pending deletion, in seconds. Set by the server."""
    deletionTimestamp: ReadOnly[NotRequired[str]]
    """Set by the server when deletion is requested, to the end of the grace period. Finalizers can delay the
    removal."""
    finalizers: ReadOnly[NotRequired[Sequence[str]]]
    """Keys that block deletion. Each controller removes its key after cleanup; the object is deleted when none is
    left."""
    generateName: ReadOnly[NotRequired[str]]
    """Name prefix. If `name` is empty, the server appends a random suffix to generate one."""
    generation: ReadOnly[NotRequired[int]]
    """Counter that the server increments when the desired state changes."""
    labels: ReadOnly[NotRequired[Mapping[str, str]]]
    """Key-value pairs that label selectors match."""
    managedFields: ReadOnly[NotRequired[Sequence[ManagedFieldsEntry]]]
    """Field ownership for server-side apply. Maintained by the server."""
    name: ReadOnly[str]
    """Name of the object, unique for its kind within the namespace. Immutable."""
    namespace: ReadOnly[str]
    """Namespace of the object. Empty for cluster-scoped kinds."""
    ownerReferences: ReadOnly[NotRequired[Sequence[OwnerReference]]]
    """Owners of this object. It is garbage collected when all of them have been deleted."""
    resourceVersion: ReadOnly[str]
    """Opaque version that changes with every write. An update that sends an outdated value fails with 409 Conflict."""
    selfLink: ReadOnly[NotRequired[str]]
    """Deprecated and never set."""
    uid: ReadOnly[str]
    """Unique ID, set by the server. An object that is recreated with the same name gets a new UID."""

class Condition(TypedDict):
    """A status condition: one aspect of an object's state, with the time and cause of its last transition."""

    lastTransitionTime: ReadOnly[str]
    """Time when the status last changed."""
    message: ReadOnly[str]
    """Details in human-readable form."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The `metadata.generation` on which this condition is based."""
    reason: ReadOnly[str]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[Literal["True", "False", "Unknown"]]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type in CamelCase, such as `Ready`."""

class APIServiceReference(TypedDict):
    """A reference to the Service of an extension API server."""

    name: ReadOnly[NotRequired[str]]
    """Name of the Service."""
    namespace: ReadOnly[NotRequired[str]]
    """Namespace of the Service."""
    port: ReadOnly[int]
    """Port of the Service."""

class APIServiceSpec(TypedDict):
    """The API group version, and the server that provides it."""

    caBundle: ReadOnly[NotRequired[str]]
    """PEM-encoded CA certificates for verifying the server. Defaults to the system's trust store."""
    group: ReadOnly[NotRequired[str]]
    """Name of the API group."""
    groupPriorityMinimum: ReadOnly[int]
    """Sort order of the group in discovery. Higher values come first."""
    insecureSkipTLSVerify: ReadOnly[NotRequired[bool]]
    """Whether to skip verification of the server's certificate."""
    service: ReadOnly[NotRequired[APIServiceReference]]
    """Service of the extension API server. If unset, the API server handles this version itself."""
    version: ReadOnly[NotRequired[str]]
    """Name of the API version, such as `v1`."""
    versionPriority: ReadOnly[int]
    """Sort order of the version within its group. Higher values come first."""

class APIServiceCondition(TypedDict):
    """A status condition of an APIService."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type: Available."""

class APIServiceStatus(TypedDict):
    """Observed state of an APIService."""

    conditions: ReadOnly[NotRequired[Sequence[APIServiceCondition]]]
    """Status conditions. Available is True when the server responds to discovery."""

class APIService(TypedDict):
    """Registers an API group version that an extension API server provides (API aggregation)."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[APIServiceSpec]
    """API group version and its server."""
    status: ReadOnly[APIServiceStatus]
    """Observed state of the APIService."""

class CertificateSigningRequestSpec(TypedDict):
    """The requested certificate and its requester."""

    expirationSeconds: ReadOnly[NotRequired[int]]
    """Requested lifetime of the certificate, in seconds."""
    extra: ReadOnly[NotRequired[Mapping[str, Sequence[str]]]]
    """Additional attributes of the requester. Set by the server."""
    groups: ReadOnly[NotRequired[Sequence[str]]]
    """Groups of the requester. Set by the server."""
    request: ReadOnly[NotRequired[str]]
    """PEM-encoded PKCS#10 certificate signing request."""
    signerName: ReadOnly[str]
    """Signer that should issue the certificate, such as `kubernetes.io/kube-apiserver-client`."""
    uid: ReadOnly[NotRequired[str]]
    """UID of the requester. Set by the server."""
    usages: ReadOnly[NotRequired[Sequence[Literal["signing", "digital signature", "content commitment", "key encipherment", "key agreement", "data encipherment", "cert sign", "crl sign", "encipher only", "decipher only", "any", "server auth", "client auth", "code signing", "email protection", "s/mime", "ipsec end system", "ipsec tunnel", "ipsec user", "timestamping", "ocsp signing", "microsoft sgc", "netscape sgc"]]]]
    """Requested key usages, such as `client auth`."""
    username: ReadOnly[NotRequired[str]]
    """Name of the requester. Set by the server."""

class CertificateSigningRequestCondition(TypedDict):
    """The approval, denial or failure of a signing request."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type: Approved, Denied or Failed."""
    lastUpdateTime: ReadOnly[NotRequired[str]]
    """Time when the condition was last updated."""

class CertificateSigningRequestStatus(TypedDict):
    """The approval state of a request, and the issued certificate."""

    certificate: ReadOnly[NotRequired[str]]
    """PEM-encoded certificate. The signer sets it after approval."""
    conditions: ReadOnly[NotRequired[Sequence[CertificateSigningRequestCondition]]]
    """Status conditions: Approved, Denied or Failed."""

class CertificateSigningRequest(TypedDict):
    """Requests an X.509 certificate from a signer. It must be approved before the certificate is issued."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[CertificateSigningRequestSpec]
    """Requested certificate and its requester."""
    status: ReadOnly[CertificateSigningRequestStatus]
    """Approval state and the issued certificate."""

class RoleRef(TypedDict):
    """A reference to the role that a binding grants."""

    apiGroup: ReadOnly[str]
    """API group of the role: `rbac.authorization.k8s.io`."""
    kind: ReadOnly[str]
    """Kind of the role: Role or ClusterRole."""
    name: ReadOnly[str]
    """Name of the role."""

class Subject(TypedDict):
    """A user, group or service account that a binding applies to."""

    apiGroup: ReadOnly[NotRequired[str]]
    """API group of the subject. Empty for a ServiceAccount."""
    kind: ReadOnly[str]
    """Kind of the subject: User, Group or ServiceAccount."""
    name: ReadOnly[str]
    """Name of the user, group or service account."""
    namespace: ReadOnly[NotRequired[str]]
    """Namespace of a ServiceAccount. In a RoleBinding it defaults to the binding's namespace."""

class ClusterRoleBinding(TypedDict):
    """Grants a ClusterRole to subjects in the whole cluster."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    roleRef: ReadOnly[RoleRef]
    """ClusterRole to grant. Immutable."""
    subjects: ReadOnly[NotRequired[Sequence[Subject]]]
    """Users, groups and service accounts that receive the permissions."""

class LabelSelectorRequirement(TypedDict):
    """A requirement on the value of one label."""

    key: ReadOnly[str]
    """Label key to test."""
    operator: ReadOnly[str]
    """Comparison to apply: In, NotIn, Exists or DoesNotExist."""
    values: ReadOnly[NotRequired[Sequence[str]]]
    """Values for In and NotIn; must be empty for the other operators."""

class LabelSelector(TypedDict):
    """Selects objects by their labels. All requirements must be met; an empty selector matches every object."""

    matchExpressions: ReadOnly[NotRequired[Sequence[LabelSelectorRequirement]]]
    """Set-based requirements on labels. All must be met."""
    matchLabels: ReadOnly[NotRequired[Mapping[str, str]]]
    """Labels that must be present with exactly these values."""

class AggregationRule(TypedDict):
    """Selects the ClusterRoles whose rules are combined into this one."""

    clusterRoleSelectors: ReadOnly[NotRequired[Sequence[LabelSelector]]]
    """Label selectors. A ClusterRole is included if it matches any of them."""

class PolicyRule(TypedDict):
    """Grants verbs on resources or on non-resource URLs."""

    apiGroups: ReadOnly[NotRequired[Sequence[str]]]
    """API groups of the resources. An empty string is the core group, and `*` matches all."""
    nonResourceURLs: ReadOnly[NotRequired[Sequence[str]]]
    """URL paths such as `/healthz`. A trailing `*` matches any suffix. Only allowed in ClusterRoles."""
    resourceNames: ReadOnly[NotRequired[Sequence[str]]]
    """Restricts the rule to objects with these names. If empty, it applies to all objects."""
    resources: ReadOnly[NotRequired[Sequence[str]]]
    """Resources, such as `pods`, `pods/log` or `*/scale`. `*` matches all."""
    verbs: ReadOnly[Sequence[str]]
    """Allowed verbs, such as `get`, `list` or `create`. `*` matches all."""

class ClusterRole(TypedDict):
    """A set of permissions that a ClusterRoleBinding grants cluster-wide, or a RoleBinding grants in one namespace."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    aggregationRule: ReadOnly[NotRequired[AggregationRule]]
    """Selects other ClusterRoles to aggregate. If set, a controller overwrites `rules`."""
    rules: ReadOnly[NotRequired[Sequence[PolicyRule]]]
    """Permissions of the role."""

class ConfigMap(TypedDict):
    """Non-confidential configuration that pods can read as environment variables or files."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    binaryData: ReadOnly[NotRequired[Mapping[str, str]]]
    """Binary values by key, encoded in base64. A key cannot also be in `data`."""
    data: ReadOnly[NotRequired[Mapping[str, str]]]
    """UTF-8 text values by key."""
    immutable: ReadOnly[NotRequired[bool]]
    """If true, the data cannot be updated. To change it, delete and recreate the object."""

class ControllerRevision(TypedDict):
    """An immutable, numbered revision of a DaemonSet or StatefulSet, used for rollouts and rollbacks."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    data: ReadOnly[NotRequired[Any]]
    """Serialized state of the revision, in the controller's format. Immutable."""
    revision: ReadOnly[int]
    """Revision number. Newer revisions have higher numbers."""

class PodFailurePolicyOnExitCodesRequirement(TypedDict):
    """Matches a failed pod by its containers' exit codes."""

    containerName: ReadOnly[NotRequired[str]]
    """Container whose exit code is checked. If unset, all containers are checked."""
    operator: ReadOnly[Literal["In", "NotIn"]]
    """In matches the listed exit codes. NotIn matches all others."""
    values: ReadOnly[Sequence[int]]
    """Exit codes to compare with."""

class PodFailurePolicyOnPodConditionsPattern(TypedDict):
    """Matches a failed pod by one of its conditions."""

    status: ReadOnly[str]
    """Status that the condition must have."""
    type: ReadOnly[str]
    """Condition type, such as DisruptionTarget."""

class PodFailurePolicyRule(TypedDict):
    """The action to take when a failed pod matches. Set either `onExitCodes` or `onPodConditions`."""

    action: ReadOnly[Literal["FailJob", "FailIndex", "Ignore", "Count"]]
    """Action for a matching failure: FailJob, FailIndex, Ignore, or Count toward the backoff limit."""
    onExitCodes: ReadOnly[NotRequired[PodFailurePolicyOnExitCodesRequirement]]
    """Exit codes that the rule matches."""
    onPodConditions: ReadOnly[NotRequired[Sequence[PodFailurePolicyOnPodConditionsPattern]]]
    """Pod conditions that the rule matches. One is enough."""

class PodFailurePolicy(TypedDict):
    """Rules for handling failed pods."""

    rules: ReadOnly[NotRequired[Sequence[PodFailurePolicyRule]]]
    """Rules in order of evaluation. The first match applies."""

class SuccessPolicyRule(TypedDict):
    """A criterion for the success of an Indexed Job."""

    succeededCount: ReadOnly[NotRequired[int]]
    """Number of indexes that must succeed."""
    succeededIndexes: ReadOnly[NotRequired[str]]
    """Indexes that must succeed, such as `1,3-5`."""

class SuccessPolicy(TypedDict):
    """Criteria by which an Indexed Job succeeds before all of its indexes have."""

    rules: ReadOnly[Sequence[SuccessPolicyRule]]
    """Success criteria. The Job succeeds when any one is met."""

class NodeSelectorRequirement(TypedDict):
    """A requirement on one label or field of a node."""

    key: ReadOnly[str]
    """Label key or field to test."""
    operator: ReadOnly[Literal["DoesNotExist", "Exists", "Gt", "In", "Lt", "NotIn"]]
    """Comparison to apply: In, NotIn, Exists, DoesNotExist, Gt or Lt."""
    values: ReadOnly[NotRequired[Sequence[str]]]
    """Values to compare with; one integer for Gt and Lt, none for Exists and DoesNotExist."""

class NodeSelectorTerm(TypedDict):
    """Requirements that a node must all meet. An empty term matches no node."""

    matchExpressions: ReadOnly[NotRequired[Sequence[NodeSelectorRequirement]]]
    """Requirements on the node's labels."""
    matchFields: ReadOnly[NotRequired[Sequence[NodeSelectorRequirement]]]
    """Requirements on the node's fields, such as `metadata.name`."""

class PreferredSchedulingTerm(TypedDict):
    """A weighted preference for nodes that match a term."""

    preference: ReadOnly[NodeSelectorTerm]
    """Requirements that a preferred node meets."""
    weight: ReadOnly[int]
    """Weight of the preference, from 1 to 100. It is added to the score of a matching node."""

class NodeSelector(TypedDict):
    """Selects nodes that match at least one of the terms."""

    nodeSelectorTerms: ReadOnly[Sequence[NodeSelectorTerm]]
    """Selector terms. A node must match at least one."""

class NodeAffinity(TypedDict):
    """Scheduling rules based on node labels and fields."""

    preferredDuringSchedulingIgnoredDuringExecution: ReadOnly[NotRequired[Sequence[PreferredSchedulingTerm]]]
    """Preferred node affinity. The scheduler favors matching nodes, but can choose others."""
    requiredDuringSchedulingIgnoredDuringExecution: ReadOnly[NotRequired[NodeSelector]]
    """Required node affinity. The pod is only scheduled on a matching node. Later label changes do not evict it."""

class PodAffinityTerm(TypedDict):
    """Selects a set of pods, and the topology domain in which they count as co-located."""

    labelSelector: ReadOnly[NotRequired[LabelSelector]]
    """Selects the pods by label. If unset, the term matches no pod."""
    matchLabelKeys: ReadOnly[NotRequired[Sequence[str]]]
    """Label keys for which the selected pods must have the same value as this pod."""
    mismatchLabelKeys: ReadOnly[NotRequired[Sequence[str]]]
    """Label keys for which the selected pods must not have the same value as this pod."""
    namespaceSelector: ReadOnly[NotRequired[LabelSelector]]
    """Selects the namespaces to search by label, in addition to `namespaces`."""
    namespaces: ReadOnly[NotRequired[Sequence[str]]]
    """Namespaces to search. If this and `namespaceSelector` are unset, the pod's own namespace is used."""
    topologyKey: ReadOnly[str]
    """Node label that defines the topology domain, such as `kubernetes.io/hostname`. Nodes with equal values form a
    domain."""

class WeightedPodAffinityTerm(TypedDict):
    """A pod affinity term with a weight."""

    podAffinityTerm: ReadOnly[PodAffinityTerm]
    """The pods and the topology domain that the preference applies to."""
    weight: ReadOnly[int]
    """Weight of the preference, from 1 to 100. It is added to the score of a matching node."""

class PodAffinity(TypedDict):
    """Rules that schedule a pod in the same topology domain as other pods."""

    preferredDuringSchedulingIgnoredDuringExecution: ReadOnly[NotRequired[Sequence[WeightedPodAffinityTerm]]]
    """Preferred affinity terms. The scheduler favors topology domains that run a matching pod."""
    requiredDuringSchedulingIgnoredDuringExecution: ReadOnly[NotRequired[Sequence[PodAffinityTerm]]]
    """Required affinity terms. The pod is only scheduled in a topology domain that runs a matching pod for each
    term."""

class PodAntiAffinity(TypedDict):
    """Rules that keep a pod out of the topology domains of other pods."""

    preferredDuringSchedulingIgnoredDuringExecution: ReadOnly[NotRequired[Sequence[WeightedPodAffinityTerm]]]
    """Preferred anti-affinity terms. The scheduler avoids topology domains that run a matching pod, if it can."""
    requiredDuringSchedulingIgnoredDuringExecution: ReadOnly[NotRequired[Sequence[PodAffinityTerm]]]
    """Required anti-affinity terms. The pod is not scheduled in a topology domain that runs a matching pod."""

class Affinity(TypedDict):
    """The affinity and anti-affinity rules of a pod."""

    nodeAffinity: ReadOnly[NotRequired[NodeAffinity]]
    """Rules based on node labels and fields."""
    podAffinity: ReadOnly[NotRequired[PodAffinity]]
    """Rules that co-locate this pod with other pods."""
    podAntiAffinity: ReadOnly[NotRequired[PodAntiAffinity]]
    """Rules that separate this pod from other pods."""

class ConfigMapKeySelector(TypedDict):
    """Selects one key of a ConfigMap."""

    key: ReadOnly[str]
    """Key in the ConfigMap's data."""
    name: ReadOnly[NotRequired[str]]
    """Name of the ConfigMap."""
    optional: ReadOnly[NotRequired[bool]]
    """Whether the container can start if the ConfigMap or the key is missing."""

class ObjectFieldSelector(TypedDict):
    """Selects a field of the pod."""

    apiVersion: ReadOnly[str]
    """API version that the path refers to."""
    fieldPath: ReadOnly[str]
    """Path of the field, such as `metadata.name` or `status.podIP`."""

class FileKeySelector(TypedDict):
    """Selects a variable in a file of `NAME=VALUE` lines."""

    key: ReadOnly[str]
    """Name of the variable in the file."""
    optional: ReadOnly[bool]
    """Whether the container can start without the file or the key."""
    path: ReadOnly[str]
    """Path of the file, relative to the volume's root."""
    volumeName: ReadOnly[str]
    """Volume that has the file."""

class ResourceFieldSelector(TypedDict):
    """Selects a resource limit or request of a container."""

    containerName: ReadOnly[NotRequired[str]]
    """Name of the container. Required in volumes, optional in environment variables."""
    divisor: ReadOnly[str]
    """Unit of the exposed value, such as `1Mi`. Defaults to 1."""
    resource: ReadOnly[str]
    """Resource to expose, such as `limits.cpu`."""

class SecretKeySelector(TypedDict):
    """Selects one key of a Secret."""

    key: ReadOnly[str]
    """Key in the Secret's data."""
    name: ReadOnly[NotRequired[str]]
    """Name of the Secret."""
    optional: ReadOnly[NotRequired[bool]]
    """Whether the container can start if the Secret or the key is missing."""

class EnvVarSource(TypedDict):
    """The source of an environment variable's value. Set exactly one field."""

    configMapKeyRef: ReadOnly[NotRequired[ConfigMapKeySelector]]
    """Key of a ConfigMap in the pod's namespace."""
    fieldRef: ReadOnly[NotRequired[ObjectFieldSelector]]
    """Field of the pod, such as `metadata.name` or `status.podIP`."""
    fileKeyRef: ReadOnly[NotRequired[FileKeySelector]]
    """Variable in a file of one of the pod's emptyDir volumes."""
    resourceFieldRef: ReadOnly[NotRequired[ResourceFieldSelector]]
    """Resource limit or request of a container."""
    secretKeyRef: ReadOnly[NotRequired[SecretKeySelector]]
    """Key of a Secret in the pod's namespace."""

class EnvVar(TypedDict):
    """An environment variable of a container."""

    name: ReadOnly[str]
    """Name of the variable."""
    value: ReadOnly[NotRequired[str]]
    """Literal value. `$(NAME)` expands a variable defined earlier; write `$$(NAME)` to prevent that."""
    valueFrom: ReadOnly[NotRequired[EnvVarSource]]
    """Source of the value. Cannot be combined with `value`."""

class ConfigMapEnvSource(TypedDict):
    """Imports every key of a ConfigMap as an environment variable."""

    name: ReadOnly[NotRequired[str]]
    """Name of the ConfigMap."""
    optional: ReadOnly[NotRequired[bool]]
    """Whether the container can start without the ConfigMap."""

class SecretEnvSource(TypedDict):
    """Imports every key of a Secret as an environment variable."""

    name: ReadOnly[NotRequired[str]]
    """Name of the Secret."""
    optional: ReadOnly[NotRequired[bool]]
    """Whether the container can start without the Secret."""

class EnvFromSource(TypedDict):
    """A ConfigMap or Secret to import as environment variables."""

    configMapRef: ReadOnly[NotRequired[ConfigMapEnvSource]]
    """ConfigMap to import."""
    prefix: ReadOnly[NotRequired[str]]
    """Prefix to add to each variable name."""
    secretRef: ReadOnly[NotRequired[SecretEnvSource]]
    """Secret to import."""

class ExecAction(TypedDict):
    """Runs a command in the container. Exit code 0 means success."""

    command: ReadOnly[NotRequired[Sequence[str]]]
    """Command and arguments. They are not run in a shell."""

class HTTPHeader(TypedDict):
    """A header sent with an HTTP request."""

    name: ReadOnly[str]
    """Name of the header."""
    value: ReadOnly[str]
    """Value of the header."""

class HTTPGetAction(TypedDict):
    """Sends an HTTP GET request. Status codes from 200 to 399 mean success."""

    host: ReadOnly[NotRequired[str]]
    """Host to connect to. Defaults to the pod's IP address."""
    httpHeaders: ReadOnly[NotRequired[Sequence[HTTPHeader]]]
    """Additional request headers."""
    path: ReadOnly[str]
    """URL path to request."""
    port: ReadOnly[int | str]
    """Number or name of the port to connect to."""
    scheme: ReadOnly[Literal["HTTP", "HTTPS"]]
    """URL scheme: HTTP or HTTPS."""

class SleepAction(TypedDict):
    """Pauses for a fixed time."""

    seconds: ReadOnly[int]
    """Duration of the pause, in seconds. Zero does nothing."""

class TCPSocketAction(TypedDict):
    """Opens a TCP connection. An accepted connection means success."""

    host: ReadOnly[NotRequired[str]]
    """Host to connect to. Defaults to the pod's IP address."""
    port: ReadOnly[int | str]
    """Number or name of the port to connect to."""

class LifecycleHandler(TypedDict):
    """The action of a lifecycle hook. Set exactly one field."""

    exec: ReadOnly[NotRequired[ExecAction]]
    """Runs a command in the container."""
    httpGet: ReadOnly[NotRequired[HTTPGetAction]]
    """Sends an HTTP GET request."""
    sleep: ReadOnly[NotRequired[SleepAction]]
    """Pauses for a fixed time."""
    tcpSocket: ReadOnly[NotRequired[TCPSocketAction]]
    """Deprecated. Accepted for compatibility, but not supported in hooks."""

class Lifecycle(TypedDict):
    """Lifecycle hooks of a container."""

    postStart: ReadOnly[NotRequired[LifecycleHandler]]
    """Hook that runs right after the container starts. If it fails, the container is terminated."""
    preStop: ReadOnly[NotRequired[LifecycleHandler]]
    """Hook that runs before the container receives its stop signal. Its run time counts toward the grace period."""
    stopSignal: ReadOnly[NotRequired[str]]
    """Signal that stops the container, instead of the image's. Dropped, because its feature gate is off."""

class GRPCAction(TypedDict):
    """Calls the gRPC health checking service. The status SERVING means success."""

    port: ReadOnly[int]
    """Number of the port to connect to."""
    service: ReadOnly[str]
    """Service name to send in the health check request."""

class Probe(TypedDict):
    """A periodic health check of a container. Set exactly one of `exec`, `httpGet`, `tcpSocket` and `grpc`."""

    exec: ReadOnly[NotRequired[ExecAction]]
    """Probe by running a command in the container."""
    failureThreshold: ReadOnly[int]
    """Number of consecutive failures after which the probe fails."""
    grpc: ReadOnly[NotRequired[GRPCAction]]
    """Probe with a gRPC health check."""
    httpGet: ReadOnly[NotRequired[HTTPGetAction]]
    """Probe with an HTTP GET request."""
    initialDelaySeconds: ReadOnly[NotRequired[int]]
    """Seconds to wait after the container starts before the first check."""
    periodSeconds: ReadOnly[int]
    """Seconds between checks."""
    successThreshold: ReadOnly[int]
    """Number of consecutive successes after which a failed probe passes again."""
    tcpSocket: ReadOnly[NotRequired[TCPSocketAction]]
    """Probe by opening a TCP connection."""
    terminationGracePeriodSeconds: ReadOnly[NotRequired[int]]
    """Grace period in seconds when this probe's failure terminates the container. Overrides the pod's value."""
    timeoutSeconds: ReadOnly[int]
    """Timeout of each check, in seconds."""

class ContainerPort(TypedDict):
    """A port that a container listens on."""

    containerPort: ReadOnly[int]
    """Port number on the pod's IP address."""
    hostIP: ReadOnly[NotRequired[str]]
    """Node IP address on which the host port listens."""
    hostPort: ReadOnly[NotRequired[int]]
    """Port on the node that forwards to the container port. If unset, no host port is opened."""
    name: ReadOnly[NotRequired[str]]
    """Name by which Services and probes can refer to the port."""
    protocol: ReadOnly[Literal["SCTP", "TCP", "UDP"]]
    """Transport protocol: TCP, UDP or SCTP."""

class ContainerResizePolicy(TypedDict):
    """Whether resizing a resource in place restarts the container."""

    resourceName: ReadOnly[Literal["cpu", "memory"]]
    """Resource that the policy applies to: `cpu` or `memory`."""
    restartPolicy: ReadOnly[Literal["NotRequired", "RestartContainer"]]
    """Whether a resize restarts the container: NotRequired or RestartContainer."""

class ContainerResourceClaim(TypedDict):
    """Refers to one of the pod's resource claims."""

    name: ReadOnly[str]
    """Name of an entry in the pod's resourceClaims."""
    request: ReadOnly[NotRequired[str]]
    """Name of one request in the claim. If empty, the container gets the whole claim."""

class ResourceRequirements(TypedDict):
    """Resource requests and limits."""

    claims: ReadOnly[NotRequired[Sequence[ContainerResourceClaim]]]
    """Entries of the pod's `resourceClaims` that the container uses."""
    limits: ReadOnly[NotRequired[Mapping[str, str]]]
    """Maximum usage of each resource. CPU is throttled at its limit; exceeding the memory limit causes an OOM kill."""
    requests: ReadOnly[NotRequired[Mapping[str, str]]]
    """Amount of each resource that the scheduler reserves on the node. A missing request defaults to the limit."""

class ContainerRestartRuleOnExitCodes(TypedDict):
    """A condition on a container's exit code."""

    operator: ReadOnly[str]
    """In or NotIn."""
    values: ReadOnly[NotRequired[Sequence[int]]]
    """Exit codes to compare with."""

class ContainerRestartRule(TypedDict):
    """An exception to a container's restart policy."""

    action: ReadOnly[str]
    """What to do if the rule matches: Restart, or RestartAllContainers."""
    exitCodes: ReadOnly[NotRequired[ContainerRestartRuleOnExitCodes]]
    """Exit codes for which the rule matches."""

class AppArmorProfile(TypedDict):
    """Selects an AppArmor profile."""

    localhostProfile: ReadOnly[NotRequired[str]]
    """Name of a profile that is loaded on the node. Only for type Localhost."""
    type: ReadOnly[Literal["Localhost", "RuntimeDefault", "Unconfined"]]
    """Profile type: RuntimeDefault, Localhost or Unconfined."""

class Capabilities(TypedDict):
    """Linux capabilities to add to or drop from the runtime's default set."""

    add: ReadOnly[NotRequired[Sequence[str]]]
    """Capabilities to add, such as `NET_ADMIN`."""
    drop: ReadOnly[NotRequired[Sequence[str]]]
    """Capabilities to drop. `ALL` drops every capability."""

class SELinuxOptions(TypedDict):
    """The SELinux context of a container."""

    level: ReadOnly[NotRequired[str]]
    """SELinux level."""
    role: ReadOnly[NotRequired[str]]
    """SELinux role."""
    type: ReadOnly[NotRequired[str]]
    """SELinux type."""
    user: ReadOnly[NotRequired[str]]
    """SELinux user."""

class SeccompProfile(TypedDict):
    """Selects a seccomp profile, which restricts system calls."""

    localhostProfile: ReadOnly[NotRequired[str]]
    """Path of the profile, relative to the host agent's seccomp directory. Only for type Localhost."""
    type: ReadOnly[Literal["Localhost", "RuntimeDefault", "Unconfined"]]
    """Profile type: RuntimeDefault, Localhost or Unconfined."""

class WindowsSecurityContextOptions(TypedDict):
    """Settings that only Windows nodes use."""

    gmsaCredentialSpec: ReadOnly[NotRequired[str]]
    """Contents of the credential spec of a group Managed Service Account (gMSA)."""
    gmsaCredentialSpecName: ReadOnly[NotRequired[str]]
    """Name of the credential spec of a group Managed Service Account (gMSA)."""
    hostProcess: ReadOnly[NotRequired[bool]]
    """Whether the container is a Windows HostProcess container."""
    runAsUserName: ReadOnly[NotRequired[str]]
    """Windows user that runs the entrypoint."""

class SecurityContext(TypedDict):
    """Security settings of a container. They override the pod's settings."""

    allowPrivilegeEscalation: ReadOnly[NotRequired[bool]]
    """Whether a process can gain more privileges than its parent, for example through a setuid binary."""
    appArmorProfile: ReadOnly[NotRequired[AppArmorProfile]]
    """AppArmor profile of the container."""
    capabilities: ReadOnly[NotRequired[Capabilities]]
    """Linux capabilities to add or drop."""
    privileged: ReadOnly[NotRequired[bool]]
    """Whether to run in privileged mode, which is nearly equivalent to root on the node."""
    procMount: ReadOnly[NotRequired[Literal["", "Default", "Unmasked"]]]
    """How `/proc` is mounted: Default masks sensitive paths, Unmasked does not and requires `hostUsers: false`."""
    readOnlyRootFilesystem: ReadOnly[NotRequired[bool]]
    """Whether the container's root filesystem is read-only."""
    runAsGroup: ReadOnly[NotRequired[int]]
    """Primary GID of the container's process."""
    runAsNonRoot: ReadOnly[NotRequired[bool]]
    """If true, the container is not started if it would run as UID 0."""
    runAsUser: ReadOnly[NotRequired[int]]
    """UID of the container's process. Defaults to the image's user."""
    seLinuxOptions: ReadOnly[NotRequired[SELinuxOptions]]
    """SELinux context of the container."""
    seccompProfile: ReadOnly[NotRequired[SeccompProfile]]
    """Seccomp profile of the container."""
    windowsOptions: ReadOnly[NotRequired[WindowsSecurityContextOptions]]
    """Settings for Windows nodes."""

class VolumeDevice(TypedDict):
    """Maps a raw block volume into a container."""

    devicePath: ReadOnly[str]
    """Path of the device file in the container."""
    name: ReadOnly[str]
    """Name of an entry in the pod's `volumes`."""

class VolumeMount(TypedDict):
    """Mounts a volume in a container."""

    mountPath: ReadOnly[str]
    """Path in the container at which the volume is mounted."""
    mountPropagation: ReadOnly[NotRequired[Literal["", "Bidirectional", "HostToContainer", "None"]]]
    """Whether mounts created later below this path propagate between the node and the container."""
    name: ReadOnly[str]
    """Name of an entry in the pod's `volumes`."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the mount is read-only."""
    recursiveReadOnly: ReadOnly[NotRequired[Literal["", "Disabled", "Enabled", "IfPossible"]]]
    """Whether `readOnly` also applies to submounts."""
    subPath: ReadOnly[NotRequired[str]]
    """File or subdirectory of the volume to mount instead of its root."""
    subPathExpr: ReadOnly[NotRequired[str]]
    """Like `subPath`, but `$(NAME)` is expanded from the container's environment variables."""

class Container(TypedDict):
    """A container in a pod."""

    args: ReadOnly[NotRequired[Sequence[str]]]
    """Arguments for the entrypoint. They replace the image's CMD. `$(NAME)` expands environment variables."""
    command: ReadOnly[NotRequired[Sequence[str]]]
    """Command that replaces the image's ENTRYPOINT. It is not run in a shell. `$(NAME)` expands environment
    variables."""
    env: ReadOnly[NotRequired[Sequence[EnvVar]]]
    """Environment variables to set. They override variables from `envFrom`."""
    envFrom: ReadOnly[NotRequired[Sequence[EnvFromSource]]]
    """ConfigMaps and Secrets whose keys are imported as environment variables."""
    image: ReadOnly[NotRequired[str]]
    """Container image to run, such as `nginx:1.27`."""
    imagePullPolicy: ReadOnly[NotRequired[Literal["Always", "IfNotPresent", "Never"]]]
    """When to pull the image. Defaults to Always for the tag `latest` or no tag, and to IfNotPresent otherwise."""
    lifecycle: ReadOnly[NotRequired[Lifecycle]]
    """Hooks that run after the container starts and before it is stopped."""
    livenessProbe: ReadOnly[NotRequired[Probe]]
    """Probe that restarts the container if it fails."""
    name: ReadOnly[str]
    """Name of the container. It must be a DNS label that is unique in the pod."""
    ports: ReadOnly[NotRequired[Sequence[ContainerPort]]]
    """Ports that the container listens on. Unlisted ports are still reachable; list a port to name it or set a host
    port."""
    readinessProbe: ReadOnly[NotRequired[Probe]]
    """Probe that controls readiness. While it fails, Services send no traffic to the pod."""
    resizePolicy: ReadOnly[NotRequired[Sequence[ContainerResizePolicy]]]
    """Whether resizing each resource in place restarts the container."""
    resources: ReadOnly[ResourceRequirements]
    """Resource requests and limits, such as CPU and memory."""
    restartPolicy: ReadOnly[NotRequired[str]]
    """Overrides the pod's policy: Always, OnFailure or Never. Always turns an init container into a sidecar."""
    restartPolicyRules: ReadOnly[NotRequired[Sequence[ContainerRestartRule]]]
    """Exceptions to the restart policy, by exit code. The first match applies."""
    securityContext: ReadOnly[NotRequired[SecurityContext]]
    """Security settings of the container. They override the pod's `securityContext`."""
    startupProbe: ReadOnly[NotRequired[Probe]]
    """Probe for slow starts. Liveness and readiness probes wait until it succeeds; if it fails, the container is
    restarted."""
    stdin: ReadOnly[NotRequired[bool]]
    """Whether to keep standard input open, for example for `kubectl attach`."""
    stdinOnce: ReadOnly[NotRequired[bool]]
    """Whether to close standard input when the first attached client disconnects."""
    terminationMessagePath: ReadOnly[str]
    """File in which the container can write a termination message, which then appears in its status."""
    terminationMessagePolicy: ReadOnly[Literal["FallbackToLogsOnError", "File"]]
    """Source of the termination message. FallbackToLogsOnError uses the end of the log if a failed container wrote
    none."""
    tty: ReadOnly[NotRequired[bool]]
    """Whether to allocate a terminal (TTY) for the container."""
    volumeDevices: ReadOnly[NotRequired[Sequence[VolumeDevice]]]
    """Raw block volumes to map into the container."""
    volumeMounts: ReadOnly[NotRequired[Sequence[VolumeMount]]]
    """Volumes to mount in the container."""
    workingDir: ReadOnly[NotRequired[str]]
    """Working directory of the container. Defaults to the image's WORKDIR."""

class PodDNSConfigOption(TypedDict):
    """An option for the pod's `/etc/resolv.conf`."""

    name: ReadOnly[NotRequired[str]]
    """Name of the option, such as `ndots`."""
    value: ReadOnly[NotRequired[str]]
    """Value of the option."""

class PodDNSConfig(TypedDict):
    """DNS settings that are merged with those from `dnsPolicy`."""

    nameservers: ReadOnly[NotRequired[Sequence[str]]]
    """IP addresses of additional name servers."""
    options: ReadOnly[NotRequired[Sequence[PodDNSConfigOption]]]
    """Additional resolver options."""
    searches: ReadOnly[NotRequired[Sequence[str]]]
    """Additional DNS search domains."""

class EphemeralContainer(TypedDict):
    """A temporary container that is added to a running pod for debugging."""

    args: ReadOnly[NotRequired[Sequence[str]]]
    """Arguments for the entrypoint. They replace the image's CMD. `$(NAME)` expands environment variables."""
    command: ReadOnly[NotRequired[Sequence[str]]]
    """Command that replaces the image's ENTRYPOINT. It is not run in a shell. `$(NAME)` expands environment
    variables."""
    env: ReadOnly[NotRequired[Sequence[EnvVar]]]
    """Environment variables to set. They override variables from `envFrom`."""
    envFrom: ReadOnly[NotRequired[Sequence[EnvFromSource]]]
    """ConfigMaps and Secrets whose keys are imported as environment variables."""
    image: ReadOnly[NotRequired[str]]
    """Container image to run, such as `nginx:1.27`."""
    imagePullPolicy: ReadOnly[NotRequired[Literal["Always", "IfNotPresent", "Never"]]]
    """When to pull the image. Defaults to Always for the tag `latest` or no tag, and to IfNotPresent otherwise."""
    lifecycle: ReadOnly[NotRequired[Lifecycle]]
    """Hooks that run after the container starts and before it is stopped."""
    livenessProbe: ReadOnly[NotRequired[Probe]]
    """Probe that restarts the container if it fails."""
    name: ReadOnly[str]
    """Name of the container. It must be a DNS label that is unique in the pod."""
    ports: ReadOnly[NotRequired[Sequence[ContainerPort]]]
    """Ports that the container listens on. Unlisted ports are still reachable; list a port to name it or set a host
    port."""
    readinessProbe: ReadOnly[NotRequired[Probe]]
    """Probe that controls readiness. While it fails, Services send no traffic to the pod."""
    resizePolicy: ReadOnly[NotRequired[Sequence[ContainerResizePolicy]]]
    """Whether resizing each resource in place restarts the container."""
    resources: ReadOnly[ResourceRequirements]
    """Resource requests and limits, such as CPU and memory."""
    restartPolicy: ReadOnly[NotRequired[str]]
    """Overrides the pod's policy: Always, OnFailure or Never. Always turns an init container into a sidecar."""
    restartPolicyRules: ReadOnly[NotRequired[Sequence[ContainerRestartRule]]]
    """Exceptions to the restart policy, by exit code. The first match applies."""
    securityContext: ReadOnly[NotRequired[SecurityContext]]
    """Security settings of the container. They override the pod's `securityContext`."""
    startupProbe: ReadOnly[NotRequired[Probe]]
    """Probe for slow starts. Liveness and readiness probes wait until it succeeds; if it fails, the container is
    restarted."""
    stdin: ReadOnly[NotRequired[bool]]
    """Whether to keep standard input open, for example for `kubectl attach`."""
    stdinOnce: ReadOnly[NotRequired[bool]]
    """Whether to close standard input when the first attached client disconnects."""
    terminationMessagePath: ReadOnly[str]
    """File in which the container can write a termination message, which then appears in its status."""
    terminationMessagePolicy: ReadOnly[Literal["FallbackToLogsOnError", "File"]]
    """Source of the termination message. FallbackToLogsOnError uses the end of the log if a failed container wrote
    none."""
    tty: ReadOnly[NotRequired[bool]]
    """Whether to allocate a terminal (TTY) for the container."""
    volumeDevices: ReadOnly[NotRequired[Sequence[VolumeDevice]]]
    """Raw block volumes to map into the container."""
    volumeMounts: ReadOnly[NotRequired[Sequence[VolumeMount]]]
    """Volumes to mount in the container."""
    workingDir: ReadOnly[NotRequired[str]]
    """Working directory of the container. Defaults to the image's WORKDIR."""
    targetContainerName: ReadOnly[NotRequired[str]]
    """Name of the container whose process namespace this container joins."""

class HostAlias(TypedDict):
    """An entry for the pod's `/etc/hosts` file."""

    hostnames: ReadOnly[NotRequired[Sequence[str]]]
    """Host names that resolve to the IP address."""
    ip: ReadOnly[str]
    """IP address of the entry."""

class LocalObjectReference(TypedDict):
    """A reference to an object in the same namespace."""

    name: ReadOnly[NotRequired[str]]
    """Name of the object."""

class PodOS(TypedDict):
    """The operating system that a pod requires."""

    name: ReadOnly[Literal["linux", "windows"]]
    """Name of the operating system."""

class PodReadinessGate(TypedDict):
    """An additional condition that must be True before the pod is ready."""

    conditionType: ReadOnly[str]
    """Type of the condition in `status.conditions`."""

class PodResourceClaim(TypedDict):
    """A ResourceClaim that the pod's containers can use."""

    name: ReadOnly[str]
    """Name by which containers refer to the claim."""
    resourceClaimName: ReadOnly[NotRequired[str]]
    """Name of an existing ResourceClaim in the pod's namespace."""
    resourceClaimTemplateName: ReadOnly[NotRequired[str]]
    """Name of the template from which a ResourceClaim is created for this pod."""

class PodSchedulingGate(TypedDict):
    """A gate that prevents the pod from being scheduled until it is removed."""

    name: ReadOnly[str]
    """Name of the gate."""

class PodSchedulingGroup(TypedDict):
    """The group of pods with which a pod is scheduled."""

    podGroupName: ReadOnly[NotRequired[str]]
    """Name of a PodGroup in the pod's namespace."""

class Sysctl(TypedDict):
    """A kernel parameter (sysctl) for a pod."""

    name: ReadOnly[str]
    """Name of the parameter, such as `net.core.somaxconn`."""
    value: ReadOnly[str]
    """Value of the parameter."""

class PodSecurityContext(TypedDict):
    """Security settings that apply to all containers of a pod."""

    appArmorProfile: ReadOnly[NotRequired[AppArmorProfile]]
    """AppArmor profile of the containers."""
    fsGroup: ReadOnly[NotRequired[int]]
    """GID that owns the pod's volumes. It is also added to the supplemental groups of every container."""
    fsGroupChangePolicy: ReadOnly[NotRequired[Literal["", "Always", "OnRootMismatch"]]]
    """When to change volume ownership to `fsGroup`: Always, or OnRootMismatch."""
    runAsGroup: ReadOnly[NotRequired[int]]
    """Primary GID of the containers' processes."""
    runAsNonRoot: ReadOnly[NotRequired[bool]]
    """If true, the container is not started if it would run as UID 0."""
    runAsUser: ReadOnly[NotRequired[int]]
    """UID of the containers' processes. Defaults to each image's user."""
    seLinuxChangePolicy: ReadOnly[NotRequired[Literal["", "Recursive"]]]
    """How the SELinux label is applied to volumes."""
    seLinuxOptions: ReadOnly[NotRequired[SELinuxOptions]]
    """SELinux context of the containers."""
    seccompProfile: ReadOnly[NotRequired[SeccompProfile]]
    """Seccomp profile of the containers."""
    supplementalGroups: ReadOnly[NotRequired[Sequence[int]]]
    """Additional GIDs for the first process of each container."""
    supplementalGroupsPolicy: ReadOnly[NotRequired[Literal["", "Merge", "Strict"]]]
    """Whether the groups from the image's `/etc/group` are added (Merge) or ignored (Strict)."""
    sysctls: ReadOnly[NotRequired[Sequence[Sysctl]]]
    """Namespaced kernel parameters to set for the pod."""
    windowsOptions: ReadOnly[NotRequired[WindowsSecurityContextOptions]]
    """Settings for Windows nodes."""

class Toleration(TypedDict):
    """Allows a pod to run on nodes that have a matching taint."""

    effect: ReadOnly[NotRequired[Literal["NoExecute", "NoSchedule", "PreferNoSchedule"]]]
    """Taint effect to tolerate. If empty, all effects are tolerated."""
    key: ReadOnly[NotRequired[str]]
    """Taint key to tolerate. An empty key with the operator Exists tolerates all taints."""
    operator: ReadOnly[NotRequired[Literal["Equal", "Exists"]]]
    """Equal (the default) also compares the taint's value. Exists matches any value."""
    tolerationSeconds: ReadOnly[NotRequired[int]]
    """Seconds that the pod stays on the node after a NoExecute taint is added. If unset, it is never evicted."""
    value: ReadOnly[NotRequired[str]]
    """Taint value to tolerate, for the operator Equal."""

class TopologySpreadConstraint(TypedDict):
    """Spreads matching pods evenly across topology domains."""

    labelSelector: ReadOnly[NotRequired[LabelSelector]]
    """Selects the pods to count in each domain."""
    matchLabelKeys: ReadOnly[NotRequired[Sequence[str]]]
    """Label keys for which the counted pods must have the same value as this pod."""
    maxSkew: ReadOnly[int]
    """Maximum allowed difference in matching pods between a domain and the domain that has the fewest."""
    minDomains: ReadOnly[NotRequired[int]]
    """Minimum number of eligible domains. With fewer, the skew is computed against a minimum of zero pods."""
    nodeAffinityPolicy: ReadOnly[NotRequired[Literal["", "Honor", "Ignore"]]]
    """Honor counts only the nodes that match the pod's node affinity and selector. Ignore counts all nodes."""
    nodeTaintsPolicy: ReadOnly[NotRequired[Literal["", "Honor", "Ignore"]]]
    """Honor counts only the nodes whose taints the pod tolerates. Ignore counts all nodes."""
    topologyKey: ReadOnly[str]
    """Node label that defines the topology domain, such as `topology.kubernetes.io/zone`."""
    whenUnsatisfiable: ReadOnly[Literal["DoNotSchedule", "ScheduleAnyway"]]
    """DoNotSchedule keeps the pod Pending if the constraint cannot be met. ScheduleAnyway treats it as a preference."""

class AWSElasticBlockStoreVolumeSource(TypedDict):
    """An AWS Elastic Block Store volume."""

    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    partition: ReadOnly[NotRequired[int]]
    """Number of the partition to mount."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    volumeID: ReadOnly[str]
    """ID of the disk."""

class AzureDiskVolumeSource(TypedDict):
    """An Azure data disk."""

    cachingMode: ReadOnly[Literal["", "None", "ReadOnly", "ReadWrite"]]
    """Host caching mode of the disk."""
    diskName: ReadOnly[str]
    """Name of the disk."""
    diskURI: ReadOnly[str]
    """URI of the disk."""
    fsType: ReadOnly[str]
    """Filesystem type, such as `ext4`."""
    kind: ReadOnly[Literal["", "Dedicated", "Managed", "Shared"]]
    """Disk type: Shared, Dedicated or Managed."""
    readOnly: ReadOnly[bool]
    """Whether the volume is mounted read-only."""

class AzureFileVolumeSource(TypedDict):
    """An Azure Files share."""

    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretName: ReadOnly[str]
    """Secret that contains the storage account's name and key."""
    shareName: ReadOnly[str]
    """Name of the share."""

class CephFSVolumeSource(TypedDict):
    """A CephFS directory."""

    monitors: ReadOnly[Sequence[str]]
    """Addresses of the Ceph monitors."""
    path: ReadOnly[NotRequired[str]]
    """Directory to mount. Defaults to the root."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretFile: ReadOnly[NotRequired[str]]
    """File on the node with the user's key."""
    secretRef: ReadOnly[NotRequired[LocalObjectReference]]
    """Secret that contains the credentials."""
    user: ReadOnly[NotRequired[str]]
    """User name for authentication."""

class CinderVolumeSource(TypedDict):
    """An OpenStack Cinder volume."""

    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretRef: ReadOnly[NotRequired[LocalObjectReference]]
    """Secret that contains the credentials."""
    volumeID: ReadOnly[str]
    """ID of the disk."""

class KeyToPath(TypedDict):
    """Maps a key to a file in the volume."""

    key: ReadOnly[str]
    """Key whose value becomes the file's content."""
    mode: ReadOnly[NotRequired[int]]
    """Permission bits of the file."""
    path: ReadOnly[str]
    """Path of the file, relative to the volume's root."""

class ConfigMapVolumeSource(TypedDict):
    """Mounts a ConfigMap, with one file for each key."""

    defaultMode: ReadOnly[int]
    """Permission bits for files without their own `mode`, such as 0644 in YAML or 420 in JSON."""
    items: ReadOnly[NotRequired[Sequence[KeyToPath]]]
    """Keys to include, and their paths. If unset, every key becomes a file of the same name."""
    name: ReadOnly[NotRequired[str]]
    """Name of the ConfigMap."""
    optional: ReadOnly[NotRequired[bool]]
    """Whether the pod can start if the ConfigMap or a listed key is missing."""

class CSIVolumeSource(TypedDict):
    """An inline ephemeral volume that a CSI driver provides."""

    driver: ReadOnly[str]
    """Name of the driver."""
    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    nodePublishSecretRef: ReadOnly[NotRequired[LocalObjectReference]]
    """Secret that the driver needs to mount the volume."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    volumeAttributes: ReadOnly[NotRequired[Mapping[str, str]]]
    """Driver-specific parameters."""

class DownwardAPIVolumeFile(TypedDict):
    """Maps a field of the pod to a file."""

    fieldRef: ReadOnly[NotRequired[ObjectFieldSelector]]
    """Field of the pod to write to the file."""
    mode: ReadOnly[NotRequired[int]]
    """Permission bits of the file."""
    path: ReadOnly[str]
    """Path of the file, relative to the volume's root."""
    resourceFieldRef: ReadOnly[NotRequired[ResourceFieldSelector]]
    """Resource limit or request to write to the file."""

class DownwardAPIVolumeSource(TypedDict):
    """Exposes fields of the pod as files (the downward API)."""

    defaultMode: ReadOnly[int]
    """Permission bits for files without their own `mode`, such as 0644 in YAML or 420 in JSON."""
    items: ReadOnly[NotRequired[Sequence[DownwardAPIVolumeFile]]]
    """Files to create, and the field for each."""

class EmptyDirVolumeSource(TypedDict):
    """A directory that starts empty and is deleted with the pod. It survives container restarts."""

    medium: ReadOnly[NotRequired[str]]
    """Storage medium: empty for the node's disk, or `Memory` for a tmpfs."""
    sizeLimit: ReadOnly[NotRequired[str]]
    """Maximum size of the volume's contents."""

class TypedLocalObjectReference(TypedDict):
    """A reference to an object of any kind in the same namespace."""

    apiGroup: ReadOnly[NotRequired[str]]
    """API group of the object. Empty for the core group."""
    kind: ReadOnly[str]
    """Kind of the object."""
    name: ReadOnly[str]
    """Name of the object."""

class TypedObjectReference(TypedDict):
    """A reference to an object of any kind, optionally in another namespace."""

    apiGroup: ReadOnly[NotRequired[str]]
    """API group of the object. Empty for the core group."""
    kind: ReadOnly[str]
    """Kind of the object."""
    name: ReadOnly[str]
    """Name of the object."""
    namespace: ReadOnly[NotRequired[str]]
    """Namespace of the object. Defaults to the namespace of the referring object."""

class VolumeResourceRequirements(TypedDict):
    """Storage requests and limits of a claim."""

    limits: ReadOnly[NotRequired[Mapping[str, str]]]
    """Maximum size of the volume."""
    requests: ReadOnly[NotRequired[Mapping[str, str]]]
    """Minimum size of the volume, such as `storage: 10Gi`."""

class PersistentVolumeClaimSpec(TypedDict):
    """The storage that a claim requests."""

    accessModes: ReadOnly[NotRequired[Sequence[str]]]
    """Access modes that the volume must support, such as ReadWriteOnce or ReadWriteMany."""
    dataSource: ReadOnly[NotRequired[TypedLocalObjectReference]]
    """VolumeSnapshot to restore, or claim to clone, into the new volume."""
    dataSourceRef: ReadOnly[NotRequired[TypedObjectReference]]
    """Object from which to populate the volume. It is a more general form of `dataSource`."""
    resources: ReadOnly[VolumeResourceRequirements]
    """Requested size of the volume."""
    selector: ReadOnly[NotRequired[LabelSelector]]
    """Restricts binding to PersistentVolumes with matching labels."""
    storageClassName: ReadOnly[NotRequired[str]]
    """StorageClass of the volume. If unset, the default class is used. An empty string requests no class."""
    volumeAttributesClassName: ReadOnly[NotRequired[str]]
    """Name of the VolumeAttributesClass for the volume."""
    volumeMode: ReadOnly[Literal["", "Block", "Filesystem"]]
    """Whether the volume is mounted as a Filesystem or used as a raw Block device."""
    volumeName: ReadOnly[NotRequired[str]]
    """Name of the PersistentVolume that the claim is bound to."""

class PersistentVolumeClaimTemplate(TypedDict):
    """Template for the claim of an ephemeral volume."""

    metadata: ReadOnly[ObjectMeta]
    """Labels and annotations for the claim."""
    spec: ReadOnly[PersistentVolumeClaimSpec]
    """Spec for the claim."""

class EphemeralVolumeSource(TypedDict):
    """A volume whose claim is created for the pod and deleted with it."""

    volumeClaimTemplate: ReadOnly[NotRequired[PersistentVolumeClaimTemplate]]
    """Template for the claim."""

class FCVolumeSource(TypedDict):
    """A Fibre Channel disk."""

    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    lun: ReadOnly[NotRequired[int]]
    """Logical unit number (LUN) on the target."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    targetWWNs: ReadOnly[NotRequired[Sequence[str]]]
    """World Wide Names (WWNs) of the target."""
    wwids: ReadOnly[NotRequired[Sequence[str]]]
    """World Wide Identifiers of the disk. Use either these, or `lun` and `targetWWNs`."""

class FlexVolumeSource(TypedDict):
    """A volume that an exec-based driver mounts."""

    driver: ReadOnly[str]
    """Name of the driver."""
    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    options: ReadOnly[NotRequired[Mapping[str, str]]]
    """Driver-specific parameters."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretRef: ReadOnly[NotRequired[LocalObjectReference]]
    """Secret that contains the credentials."""

class FlockerVolumeSource(TypedDict):
    """A Flocker dataset."""

    datasetName: ReadOnly[NotRequired[str]]
    """Name of the dataset."""
    datasetUUID: ReadOnly[NotRequired[str]]
    """UID of the dataset."""

class GCEPersistentDiskVolumeSource(TypedDict):
    """A Google Compute Engine persistent disk."""

    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    partition: ReadOnly[NotRequired[int]]
    """Number of the partition to mount."""
    pdName: ReadOnly[str]
    """Name of the disk."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""

class GitRepoVolumeSource(TypedDict):
    """Deprecated. A clone of a Git repository; accepted only for compatibility."""

    directory: ReadOnly[NotRequired[str]]
    """Directory to clone into."""
    repository: ReadOnly[str]
    """URL of the repository."""
    revision: ReadOnly[NotRequired[str]]
    """Commit to check out."""

class GlusterfsVolumeSource(TypedDict):
    """A Gluster volume."""

    endpoints: ReadOnly[str]
    """Name of the Endpoints object that lists the servers."""
    path: ReadOnly[str]
    """Name of the Gluster volume."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""

class HostPathVolumeSource(TypedDict):
    """Mounts a file or directory from the node's filesystem."""

    path: ReadOnly[str]
    """Path on the node."""
    type: ReadOnly[Literal["", "BlockDevice", "CharDevice", "Directory", "DirectoryOrCreate", "File", "FileOrCreate", "Socket"]]
    """Expected type of the path, such as Directory, File or DirectoryOrCreate. If empty, nothing is checked."""

class ImageVolumeSource(TypedDict):
    """Mounts the contents of a container image."""

    pullPolicy: ReadOnly[NotRequired[Literal["Always", "IfNotPresent", "Never"]]]
    """When to pull the image. Defaults to Always for the tag `latest` or no tag, and to IfNotPresent otherwise."""
    reference: ReadOnly[NotRequired[str]]
    """Image to mount."""

class ISCSIVolumeSource(TypedDict):
    """An iSCSI disk."""

    chapAuthDiscovery: ReadOnly[NotRequired[bool]]
    """Whether discovery uses CHAP."""
    chapAuthSession: ReadOnly[NotRequired[bool]]
    """Whether sessions use CHAP."""
    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    initiatorName: ReadOnly[NotRequired[str]]
    """iSCSI initiator name of the node."""
    iqn: ReadOnly[str]
    """iSCSI Qualified Name (IQN) of the target."""
    iscsiInterface: ReadOnly[str]
    """iSCSI interface to use."""
    lun: ReadOnly[int]
    """Logical unit number (LUN) on the target."""
    portals: ReadOnly[NotRequired[Sequence[str]]]
    """Additional portals of the target."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretRef: ReadOnly[NotRequired[LocalObjectReference]]
    """Secret that contains the credentials."""
    targetPortal: ReadOnly[str]
    """Address of the target's portal."""

class NFSVolumeSource(TypedDict):
    """An NFS export."""

    path: ReadOnly[str]
    """Path that the server exports."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    server: ReadOnly[str]
    """Host name or address of the server."""

class PersistentVolumeClaimVolumeSource(TypedDict):
    """Mounts the volume that is bound to a PersistentVolumeClaim."""

    claimName: ReadOnly[str]
    """Name of a claim in the pod's namespace."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether every mount of the volume is read-only."""

class PhotonPersistentDiskVolumeSource(TypedDict):
    """A Photon Controller persistent disk."""

    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    pdID: ReadOnly[str]
    """ID of the disk."""

class PortworxVolumeSource(TypedDict):
    """A Portworx volume."""

    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    volumeID: ReadOnly[str]
    """ID of the volume."""

class ClusterTrustBundleProjection(TypedDict):
    """Projects trusted certificates into a file."""

    labelSelector: ReadOnly[NotRequired[LabelSelector]]
    """Selects the bundles to combine by label. Requires `signerName`."""
    name: ReadOnly[NotRequired[str]]
    """Name of a single ClusterTrustBundle."""
    optional: ReadOnly[NotRequired[bool]]
    """Whether the pod can start without the bundles."""
    path: ReadOnly[str]
    """Path of the file, relative to the volume's root."""
    signerName: ReadOnly[NotRequired[str]]
    """Signer whose bundles are combined."""

class ConfigMapProjection(TypedDict):
    """Projects the keys of a ConfigMap as files."""

    items: ReadOnly[NotRequired[Sequence[KeyToPath]]]
    """Keys to include, and their paths. If unset, every key becomes a file of the same name."""
    name: ReadOnly[NotRequired[str]]
    """Name of the ConfigMap."""
    optional: ReadOnly[NotRequired[bool]]
    """Whether the pod can start if the ConfigMap or a listed key is missing."""

class DownwardAPIProjection(TypedDict):
    """Projects fields of the pod as files."""

    items: ReadOnly[NotRequired[Sequence[DownwardAPIVolumeFile]]]
    """Files to create, and the field for each."""

class PodCertificateProjection(TypedDict):
    """Projects a private key and a certificate for the pod into files."""

    certificateChainPath: ReadOnly[NotRequired[str]]
    """Path of a file for the certificates alone."""
    credentialBundlePath: ReadOnly[NotRequired[str]]
    """Path of a file for the key and the certificates together."""
    keyPath: ReadOnly[NotRequired[str]]
    """Path of a file for the key alone."""
    keyType: ReadOnly[str]
    """Algorithm of the key, such as ED25519."""
    maxExpirationSeconds: ReadOnly[NotRequired[int]]
    """Longest lifetime to request for the certificate, in seconds."""
    signerName: ReadOnly[str]
    """Signer that issues the certificate."""
    userAnnotations: ReadOnly[NotRequired[Mapping[str, str]]]
    """Further data for the signer."""

class SecretProjection(TypedDict):
    """Projects the keys of a Secret as files."""

    items: ReadOnly[NotRequired[Sequence[KeyToPath]]]
    """Keys to include, and their paths. If unset, every key becomes a file of the same name."""
    name: ReadOnly[NotRequired[str]]
    """Name of the Secret."""
    optional: ReadOnly[NotRequired[bool]]
    """Whether the pod can start if the Secret or a listed key is missing."""

class ServiceAccountTokenProjection(TypedDict):
    """Projects a token for the pod's service account into a file."""

    audience: ReadOnly[NotRequired[str]]
    """Intended audience of the token. Defaults to the API server."""
    expirationSeconds: ReadOnly[int]
    """Lifetime of the token, in seconds."""
    path: ReadOnly[str]
    """Path of the file, relative to the volume's root."""

class VolumeProjection(TypedDict):
    """One source of a projected volume. Set exactly one field."""

    clusterTrustBundle: ReadOnly[NotRequired[ClusterTrustBundleProjection]]
    """Trusted certificates to project. Dropped, because its feature gate is off."""
    configMap: ReadOnly[NotRequired[ConfigMapProjection]]
    """ConfigMap to project."""
    downwardAPI: ReadOnly[NotRequired[DownwardAPIProjection]]
    """Fields of the pod to project."""
    podCertificate: ReadOnly[NotRequired[PodCertificateProjection]]
    """Key and certificate to project. Dropped, because its feature gate is off."""
    secret: ReadOnly[NotRequired[SecretProjection]]
    """Secret to project."""
    serviceAccountToken: ReadOnly[NotRequired[ServiceAccountTokenProjection]]
    """Service account token to project."""

class ProjectedVolumeSource(TypedDict):
    """Combines several sources in one directory."""

    defaultMode: ReadOnly[int]
    """Permission bits for files without their own `mode`, such as 0644 in YAML or 420 in JSON."""
    sources: ReadOnly[NotRequired[Sequence[VolumeProjection]]]
    """Sources to combine."""

class QuobyteVolumeSource(TypedDict):
    """A Quobyte volume."""

    group: ReadOnly[NotRequired[str]]
    """Group that the mount maps to."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    registry: ReadOnly[str]
    """Addresses of the Quobyte registries."""
    tenant: ReadOnly[NotRequired[str]]
    """Tenant that owns the volume."""
    user: ReadOnly[NotRequired[str]]
    """User that the mount maps to."""
    volume: ReadOnly[str]
    """Name of the volume."""

class RBDVolumeSource(TypedDict):
    """A Ceph block device."""

    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    image: ReadOnly[str]
    """Name of the device's image."""
    keyring: ReadOnly[str]
    """File on the node with the user's keys."""
    monitors: ReadOnly[Sequence[str]]
    """Addresses of the Ceph monitors."""
    pool: ReadOnly[str]
    """RADOS pool that contains the image."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretRef: ReadOnly[NotRequired[LocalObjectReference]]
    """Secret that contains the credentials."""
    user: ReadOnly[str]
    """User name for authentication."""

class ScaleIOVolumeSource(TypedDict):
    """A ScaleIO volume."""

    fsType: ReadOnly[str]
    """Filesystem type, such as `ext4`."""
    gateway: ReadOnly[str]
    """Address of the ScaleIO gateway."""
    protectionDomain: ReadOnly[NotRequired[str]]
    """Protection domain of the storage."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretRef: ReadOnly[NotRequired[LocalObjectReference]]
    """Secret that contains the credentials."""
    sslEnabled: ReadOnly[NotRequired[bool]]
    """Whether to use TLS for the gateway."""
    storageMode: ReadOnly[str]
    """Provisioning mode: thick or thin."""
    storagePool: ReadOnly[NotRequired[str]]
    """Pool in the protection domain."""
    system: ReadOnly[str]
    """Name of the storage system."""
    volumeName: ReadOnly[NotRequired[str]]
    """Name of the volume."""

class SecretVolumeSource(TypedDict):
    """Mounts a Secret, with one file for each key."""

    defaultMode: ReadOnly[int]
    """Permission bits for files without their own `mode`, such as 0644 in YAML or 420 in JSON."""
    items: ReadOnly[NotRequired[Sequence[KeyToPath]]]
    """Keys to include, and their paths. If unset, every key becomes a file of the same name."""
    optional: ReadOnly[NotRequired[bool]]
    """Whether the pod can start if the Secret or a listed key is missing."""
    secretName: ReadOnly[NotRequired[str]]
    """Name of the Secret."""

class StorageOSVolumeSource(TypedDict):
    """A StorageOS volume."""

    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretRef: ReadOnly[NotRequired[LocalObjectReference]]
    """Secret that contains the credentials."""
    volumeName: ReadOnly[NotRequired[str]]
    """Name of the volume."""
    volumeNamespace: ReadOnly[NotRequired[str]]
    """StorageOS namespace of the volume."""

class VsphereVirtualDiskVolumeSource(TypedDict):
    """A vSphere virtual disk."""

    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    storagePolicyID: ReadOnly[NotRequired[str]]
    """ID of the storage policy."""
    storagePolicyName: ReadOnly[NotRequired[str]]
    """Name of the storage policy."""
    volumePath: ReadOnly[str]
    """Path of the disk."""

class Volume(TypedDict):
    """A named volume that a pod's containers can mount. Set exactly one source; the default is `emptyDir`."""

    awsElasticBlockStore: ReadOnly[NotRequired[AWSElasticBlockStoreVolumeSource]]
    """An AWS Elastic Block Store volume."""
    azureDisk: ReadOnly[NotRequired[AzureDiskVolumeSource]]
    """An Azure data disk."""
    azureFile: ReadOnly[NotRequired[AzureFileVolumeSource]]
    """An Azure Files share."""
    cephfs: ReadOnly[NotRequired[CephFSVolumeSource]]
    """A CephFS directory."""
    cinder: ReadOnly[NotRequired[CinderVolumeSource]]
    """An OpenStack Cinder volume."""
    configMap: ReadOnly[NotRequired[ConfigMapVolumeSource]]
    """Files from a ConfigMap."""
    csi: ReadOnly[NotRequired[CSIVolumeSource]]
    """An inline ephemeral volume that a CSI driver provides."""
    downwardAPI: ReadOnly[NotRequired[DownwardAPIVolumeSource]]
    """Files that contain fields of the pod (the downward API)."""
    emptyDir: ReadOnly[NotRequired[EmptyDirVolumeSource]]
    """A directory that starts empty and is deleted with the pod."""
    ephemeral: ReadOnly[NotRequired[EphemeralVolumeSource]]
    """A volume whose claim is created for the pod and deleted with it."""
    fc: ReadOnly[NotRequired[FCVolumeSource]]
    """A Fibre Channel disk."""
    flexVolume: ReadOnly[NotRequired[FlexVolumeSource]]
    """A volume that an exec-based driver mounts."""
    flocker: ReadOnly[NotRequired[FlockerVolumeSource]]
    """A Flocker dataset."""
    gcePersistentDisk: ReadOnly[NotRequired[GCEPersistentDiskVolumeSource]]
    """A Google Compute Engine persistent disk."""
    gitRepo: ReadOnly[NotRequired[GitRepoVolumeSource]]
    """Deprecated. A clone of a Git repository."""
    glusterfs: ReadOnly[NotRequired[GlusterfsVolumeSource]]
    """A Gluster volume."""
    hostPath: ReadOnly[NotRequired[HostPathVolumeSource]]
    """A file or directory from the node's filesystem."""
    image: ReadOnly[NotRequired[ImageVolumeSource]]
    """The contents of a container image."""
    iscsi: ReadOnly[NotRequired[ISCSIVolumeSource]]
    """An iSCSI disk."""
    name: ReadOnly[str]
    """Name of the volume, unique in the pod. `volumeMounts` refer to it."""
    nfs: ReadOnly[NotRequired[NFSVolumeSource]]
    """An NFS export."""
    persistentVolumeClaim: ReadOnly[NotRequired[PersistentVolumeClaimVolumeSource]]
    """The volume that is bound to a PersistentVolumeClaim."""
    photonPersistentDisk: ReadOnly[NotRequired[PhotonPersistentDiskVolumeSource]]
    """A Photon Controller persistent disk."""
    portworxVolume: ReadOnly[NotRequired[PortworxVolumeSource]]
    """A Portworx volume."""
    projected: ReadOnly[NotRequired[ProjectedVolumeSource]]
    """Several ConfigMaps, Secrets, pod fields or tokens in one directory."""
    quobyte: ReadOnly[NotRequired[QuobyteVolumeSource]]
    """A Quobyte volume."""
    rbd: ReadOnly[NotRequired[RBDVolumeSource]]
    """A Ceph block device."""
    scaleIO: ReadOnly[NotRequired[ScaleIOVolumeSource]]
    """A ScaleIO volume."""
    secret: ReadOnly[NotRequired[SecretVolumeSource]]
    """Files from a Secret."""
    storageos: ReadOnly[NotRequired[StorageOSVolumeSource]]
    """A StorageOS volume."""
    vsphereVolume: ReadOnly[NotRequired[VsphereVirtualDiskVolumeSource]]
    """A vSphere virtual disk."""

class PodSpec(TypedDict):
    """Desired state of a pod."""

    activeDeadlineSeconds: ReadOnly[NotRequired[int]]
    """Maximum run time in seconds. After that, the containers are terminated and the pod is marked Failed."""
    affinity: ReadOnly[NotRequired[Affinity]]
    """Node affinity, pod affinity and pod anti-affinity rules for scheduling."""
    automountServiceAccountToken: ReadOnly[NotRequired[bool]]
    """Whether to mount a service account token in the containers. Overrides the ServiceAccount's setting."""
    containers: ReadOnly[Sequence[Container]]
    """The pod's application containers. At least one is required."""
    dnsConfig: ReadOnly[NotRequired[PodDNSConfig]]
    """DNS settings to merge with those from `dnsPolicy`."""
    dnsPolicy: ReadOnly[Literal["ClusterFirst", "ClusterFirstWithHostNet", "Default", "None"]]
    """Source of the pod's DNS settings. ClusterFirst uses cluster DNS, Default uses the node's, None uses only
    `dnsConfig`."""
    enableServiceLinks: ReadOnly[NotRequired[bool]]
    """Whether containers get environment variables with the addresses of the Services in the namespace."""
    ephemeralContainers: ReadOnly[NotRequired[Sequence[EphemeralContainer]]]
    """Debug containers. Add them through the `ephemeralcontainers` subresource, for example with `kubectl debug`."""
    hostAliases: ReadOnly[NotRequired[Sequence[HostAlias]]]
    """Additional entries for the pod's `/etc/hosts` file."""
    hostIPC: ReadOnly[NotRequired[bool]]
    """Whether the pod uses the node's IPC namespace."""
    hostNetwork: ReadOnly[NotRequired[bool]]
    """Whether the pod uses the node's network namespace instead of getting its own IP address."""
    hostPID: ReadOnly[NotRequired[bool]]
    """Whether the pod uses the node's PID namespace."""
    hostUsers: ReadOnly[NotRequired[bool]]
    """Whether the pod uses the node's user namespace. If false, its root user is unprivileged on the node. Defaults to
    true."""
    hostname: ReadOnly[NotRequired[str]]
    """Host name of the pod. Defaults to the pod's name."""
    hostnameOverride: ReadOnly[NotRequired[str]]
    """Host name that the pod sees, without an effect on its DNS records."""
    imagePullSecrets: ReadOnly[NotRequired[Sequence[LocalObjectReference]]]
    """Secrets in the pod's namespace that contain registry credentials for pulling its images."""
    initContainers: ReadOnly[NotRequired[Sequence[Container]]]
    """Containers that run in order before the application containers. Each must succeed first, unless it is a
    sidecar."""
    nodeName: ReadOnly[NotRequired[str]]
    """Node that the pod is bound to. The scheduler sets it; setting it yourself bypasses the scheduler."""
    nodeSelector: ReadOnly[NotRequired[Mapping[str, str]]]
    """Labels that a node must have for the pod to be scheduled on it."""
    os: ReadOnly[NotRequired[PodOS]]
    """Operating system that the pod requires."""
    overhead: ReadOnly[NotRequired[Mapping[str, str]]]
    """Resources that the pod's sandbox uses in addition to its containers. Set from the RuntimeClass."""
    preemptionPolicy: ReadOnly[NotRequired[Literal["", "Never", "PreemptLowerPriority"]]]
    """Whether the pod can preempt lower-priority pods when no node has capacity for it."""
    priority: ReadOnly[NotRequired[int]]
    """Numeric priority, set from the PriorityClass. Pods with higher values are scheduled first."""
    priorityClassName: ReadOnly[NotRequired[str]]
    """Name of the PriorityClass that sets the pod's priority."""
    readinessGates: ReadOnly[NotRequired[Sequence[PodReadinessGate]]]
    """Additional conditions that must be True before the pod is ready."""
    resourceClaims: ReadOnly[NotRequired[Sequence[PodResourceClaim]]]
    """ResourceClaims that the containers can use."""
    resources: ReadOnly[NotRequired[ResourceRequirements]]
    """Resource requests and limits for the pod as a whole."""
    restartPolicy: ReadOnly[Literal["Always", "Never", "OnFailure"]]
    """When to restart a container that exits: Always, OnFailure or Never."""
    runtimeClassName: ReadOnly[NotRequired[str]]
    """Name of the RuntimeClass that selects the container runtime configuration."""
    schedulerName: ReadOnly[str]
    """Name of the scheduler, or scheduler profile, that schedules the pod."""
    schedulingGates: ReadOnly[NotRequired[Sequence[PodSchedulingGate]]]
    """Gates that prevent scheduling. The pod stays Pending until all are removed."""
    schedulingGroup: ReadOnly[NotRequired[PodSchedulingGroup]]
    """Group with which the pod is scheduled. Dropped, because its feature gate is off."""
    securityContext: ReadOnly[PodSecurityContext]
    """Security settings for all containers. A container's own `securityContext` takes precedence."""
    serviceAccount: ReadOnly[NotRequired[str]]
    """Deprecated; use `serviceAccountName`."""
    serviceAccountName: ReadOnly[NotRequired[str]]
    """ServiceAccount that the pod uses to authenticate to the API server. Defaults to `default`."""
    setHostnameAsFQDN: ReadOnly[NotRequired[bool]]
    """Whether the pod's host name is its fully qualified domain name instead of the short name."""
    shareProcessNamespace: ReadOnly[NotRequired[bool]]
    """Whether all containers share one PID namespace and can see each other's processes."""
    subdomain: ReadOnly[NotRequired[str]]
    """Name of a headless Service. The pod gets the DNS name `<hostname>.<subdomain>.<namespace>.svc`."""
    terminationGracePeriodSeconds: ReadOnly[int]
    """Seconds that containers have to shut down, including preStop hooks, before they are killed."""
    tolerations: ReadOnly[NotRequired[Sequence[Toleration]]]
    """Node taints that the pod tolerates."""
    topologySpreadConstraints: ReadOnly[NotRequired[Sequence[TopologySpreadConstraint]]]
    """Rules for spreading pods across topology domains, such as nodes or zones."""
    volumes: ReadOnly[NotRequired[Sequence[Volume]]]
    """Volumes that the pod's containers can mount."""

class PodTemplateSpec(TypedDict):
    """Template from which a controller creates pods."""

    metadata: ReadOnly[ObjectMeta]
    """Labels and annotations for the created pods."""
    spec: ReadOnly[PodSpec]
    """Spec for the created pods."""

class JobSpec(TypedDict):
    """Desired state of a Job."""

    activeDeadlineSeconds: ReadOnly[NotRequired[int]]
    """Maximum run time of the Job in seconds. After that, its pods are terminated and the Job fails."""
    backoffLimit: ReadOnly[NotRequired[int]]
    """Number of retries after pod failures before the Job fails."""
    backoffLimitPerIndex: ReadOnly[NotRequired[int]]
    """Number of retries for each index of an Indexed Job."""
    completionMode: ReadOnly[NotRequired[Literal["", "NonIndexed", "Indexed"]]]
    """NonIndexed counts any successful pods. Indexed gives each pod an index and needs one success for each index."""
    completions: ReadOnly[NotRequired[int]]
    """Number of pods that must succeed. If unset, the Job completes once one pod has succeeded and the rest have
    exited."""
    managedBy: ReadOnly[NotRequired[str]]
    """Name of an external controller that manages the Job instead of the built-in one."""
    manualSelector: ReadOnly[NotRequired[bool]]
    """Whether you set `selector` yourself instead of letting the server generate it."""
    maxFailedIndexes: ReadOnly[NotRequired[int]]
    """Maximum number of failed indexes. If more fail, the Job fails."""
    parallelism: ReadOnly[NotRequired[int]]
    """Maximum number of pods that run at the same time."""
    podFailurePolicy: ReadOnly[NotRequired[PodFailurePolicy]]
    """Rules that handle pod failures by exit code or pod condition."""
    podReplacementPolicy: ReadOnly[NotRequired[Literal["", "TerminatingOrFailed", "Failed"]]]
    """When to create a replacement: as soon as a pod is terminating (TerminatingOrFailed), or only once it has
    Failed."""
    selector: ReadOnly[NotRequired[LabelSelector]]
    """Selects the Job's pods. The server generates it unless `manualSelector` is true."""
    successPolicy: ReadOnly[NotRequired[SuccessPolicy]]
    """Criteria by which an Indexed Job succeeds early."""
    suspend: ReadOnly[NotRequired[bool]]
    """Whether the Job is suspended. Suspending it deletes its active pods."""
    template: ReadOnly[PodTemplateSpec]
    """Template for the pods. Its `restartPolicy` must be Never or OnFailure."""
    ttlSecondsAfterFinished: ReadOnly[NotRequired[int]]
    """Seconds after which a finished Job is deleted. If unset, it is kept."""

class JobTemplateSpec(TypedDict):
    """Template from which a CronJob creates Jobs."""

    metadata: ReadOnly[ObjectMeta]
    """Labels and annotations for the created Jobs."""
    spec: ReadOnly[JobSpec]
    """Spec for the created Jobs."""

class CronJobSpec(TypedDict):
    """Desired state of a CronJob."""

    concurrencyPolicy: ReadOnly[Literal["Allow", "Forbid", "Replace"]]
    """What to do if the previous Job is still running: Allow both, Forbid the new one, or Replace the old one."""
    failedJobsHistoryLimit: ReadOnly[int]
    """Number of failed Jobs to keep."""
    jobTemplate: ReadOnly[JobTemplateSpec]
    """Template for the Jobs."""
    schedule: ReadOnly[str]
    """Cron expression (minute, hour, day of month, month, day of week), such as `0 3 * * *`."""
    startingDeadlineSeconds: ReadOnly[NotRequired[int]]
    """Seconds after its scheduled time within which a Job can still start. Later runs are skipped."""
    successfulJobsHistoryLimit: ReadOnly[int]
    """Number of successful Jobs to keep."""
    suspend: ReadOnly[bool]
    """Whether to stop creating Jobs. Running Jobs are not affected."""
    timeZone: ReadOnly[NotRequired[str]]
    """Time zone of the schedule, such as `Europe/Berlin`. Defaults to UTC."""

class ObjectReference(TypedDict):
    """A reference to any object, or to a part of it."""

    apiVersion: ReadOnly[NotRequired[str]]
    """API group and version of the object."""
    fieldPath: ReadOnly[NotRequired[str]]
    """Path to a part of the object, such as `spec.containers{web}`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object."""
    name: ReadOnly[NotRequired[str]]
    """Name of the object."""
    namespace: ReadOnly[NotRequired[str]]
    """Namespace of the object."""
    resourceVersion: ReadOnly[NotRequired[str]]
    """Resource version of the object."""
    uid: ReadOnly[NotRequired[str]]
    """UID of the object."""

class CronJobStatus(TypedDict):
    """Observed state of a CronJob."""

    active: ReadOnly[NotRequired[Sequence[ObjectReference]]]
    """Jobs that are currently running."""
    lastScheduleTime: ReadOnly[NotRequired[str]]
    """Scheduled time of the most recently created Job."""
    lastSuccessfulTime: ReadOnly[NotRequired[str]]
    """Time when a Job last completed successfully."""

class CronJob(TypedDict):
    """Creates Jobs on a cron schedule."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[CronJobSpec]
    """Desired state of the CronJob."""
    status: ReadOnly[CronJobStatus]
    """Observed state of the CronJob."""

class TokenRequest(TypedDict):
    """A service account token to pass to a CSI driver."""

    audience: ReadOnly[str]
    """Intended audience of the token. If empty, it is the API server."""
    expirationSeconds: ReadOnly[NotRequired[int]]
    """Lifetime of the token, in seconds."""

class CSIDriverSpec(TypedDict):
    """The capabilities and requirements of a CSI driver."""

    attachRequired: ReadOnly[bool]
    """Whether volumes must be attached to a node before they are mounted."""
    fsGroupPolicy: ReadOnly[Literal["", "File", "None", "ReadWriteOnceWithFSType"]]
    """Whether the ownership of a volume is changed to the pod's `fsGroup`."""
    nodeAllocatableUpdatePeriodSeconds: ReadOnly[NotRequired[int]]
    """Seconds between updates of a node's volume limit."""
    podInfoOnMount: ReadOnly[bool]
    """Whether the driver receives the pod's name, namespace and UID when it mounts a volume."""
    preventPodSchedulingIfMissing: ReadOnly[NotRequired[bool]]
    """Whether pods avoid the nodes that lack the driver. Dropped, because its feature gate is off."""
    requiresRepublish: ReadOnly[bool]
    """Whether the driver's publish call is repeated periodically."""
    seLinuxMount: ReadOnly[bool]
    """Whether the driver supports mounting with an SELinux context."""
    serviceAccountTokenInSecrets: ReadOnly[NotRequired[bool]]
    """Whether the driver receives the tokens among a call's secrets, instead of in its volume context."""
    storageCapacity: ReadOnly[bool]
    """Whether the scheduler considers the capacity that the driver reports in CSIStorageCapacity objects."""
    tokenRequests: ReadOnly[NotRequired[Sequence[TokenRequest]]]
    """Service account tokens of the pod to pass to the driver."""
    volumeLifecycleModes: ReadOnly[Sequence[str]]
    """Supported kinds of volume: Persistent, Ephemeral (inline in a pod), or both."""

class CSIDriver(TypedDict):
    """Describes a CSI driver that is installed in the cluster."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[CSIDriverSpec]
    """Capabilities and requirements of the driver."""

class VolumeNodeResources(TypedDict):
    """The volume limit of a driver on a node."""

    count: ReadOnly[NotRequired[int]]
    """Maximum number of the driver's volumes in use on the node. If unset, there is no limit."""

class CSINodeDriver(TypedDict):
    """A CSI driver that is installed on a node."""

    allocatable: ReadOnly[NotRequired[VolumeNodeResources]]
    """Limit on the driver's volumes on this node."""
    name: ReadOnly[str]
    """Name of the driver."""
    nodeID: ReadOnly[str]
    """The driver's ID for the node."""
    topologyKeys: ReadOnly[NotRequired[Sequence[str]]]
    """Node labels that the driver uses to describe topology."""

class CSINodeSpec(TypedDict):
    """The CSI drivers of a node."""

    drivers: ReadOnly[Sequence[CSINodeDriver]]
    """CSI drivers that are installed on the node."""

class CSINode(TypedDict):
    """Lists the CSI drivers on the node of the same name."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[CSINodeSpec]
    """CSI drivers of the node."""

class CSIStorageCapacity(TypedDict):
    """Reports the free capacity of a StorageClass in one topology domain."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    capacity: ReadOnly[NotRequired[str]]
    """Free capacity for new volumes."""
    maximumVolumeSize: ReadOnly[NotRequired[str]]
    """Size of the largest volume that can be provisioned."""
    nodeTopology: ReadOnly[NotRequired[LabelSelector]]
    """Selects the nodes that can access the storage. If unset, none can."""
    storageClassName: ReadOnly[str]
    """StorageClass that the capacity belongs to."""

class ConversionServiceReference(TypedDict):
    """A reference to the Service of a webhook."""

    name: ReadOnly[str]
    """Name of the Service."""
    namespace: ReadOnly[str]
    """Namespace of the Service."""
    path: ReadOnly[NotRequired[str]]
    """Path of the request's URL."""
    port: ReadOnly[NotRequired[int]]
    """Port of the Service. Defaults to 443."""

class ConversionClientConfig(TypedDict):
    """How the API server connects to a webhook."""

    caBundle: ReadOnly[NotRequired[str]]
    """PEM-encoded CA certificates for verifying the webhook's server certificate."""
    service: ReadOnly[NotRequired[ConversionServiceReference]]
    """Service that serves the webhook. Set either this or `url`."""
    url: ReadOnly[NotRequired[str]]
    """HTTPS URL of the webhook. Set either this or `service`."""

class WebhookConversion(TypedDict):
    """The configuration of a conversion webhook."""

    clientConfig: ReadOnly[NotRequired[ConversionClientConfig]]
    """How to connect to the webhook."""
    conversionReviewVersions: ReadOnly[Sequence[str]]
    """ConversionReview versions that the webhook accepts."""

class CustomResourceConversion(TypedDict):
    """How objects are converted between versions."""

    strategy: ReadOnly[str]
    """`None` only changes `apiVersion`. `Webhook` calls a conversion webhook."""
    webhook: ReadOnly[NotRequired[WebhookConversion]]
    """Conversion webhook to call. Required for the strategy `Webhook`."""

class CustomResourceDefinitionNames(TypedDict):
    """The names of a custom resource."""

    categories: ReadOnly[NotRequired[Sequence[str]]]
    """Categories that the resource belongs to, such as `all` for `kubectl get all`."""
    kind: ReadOnly[str]
    """Name of the kind, in CamelCase."""
    listKind: ReadOnly[NotRequired[str]]
    """Kind of a list of these objects. Defaults to `<kind>List`."""
    plural: ReadOnly[str]
    """Plural name in lowercase, used in URLs."""
    shortNames: ReadOnly[NotRequired[Sequence[str]]]
    """Abbreviations for use with kubectl."""
    singular: ReadOnly[NotRequired[str]]
    """Singular name in lowercase. Defaults to the lowercased kind."""

class CustomResourceColumnDefinition(TypedDict):
    """A column that `kubectl get` prints."""

    description: ReadOnly[NotRequired[str]]
    """Description of the column."""
    format: ReadOnly[NotRequired[str]]
    """OpenAPI format of the value, such as `date-time`."""
    jsonPath: ReadOnly[str]
    """JSONPath of the value, such as `.spec.replicas`."""
    name: ReadOnly[str]
    """Heading of the column."""
    priority: ReadOnly[NotRequired[int]]
    """Columns with priority 0 are always shown. Others are shown only with `-o wide`."""
    type: ReadOnly[str]
    """Type of the value: integer, number, string, boolean or date."""

class ExternalDocumentation(TypedDict):
    """A link to external documentation."""

    description: ReadOnly[NotRequired[str]]
    """Description of the linked page."""
    url: ReadOnly[NotRequired[str]]
    """URL of the linked page."""

class ValidationRule(TypedDict):
    """A validation rule in the Common Expression Language (CEL)."""

    fieldPath: ReadOnly[NotRequired[str]]
    """Field to report in the error, relative to the rule's location."""
    message: ReadOnly[NotRequired[str]]
    """Error message for a failed rule."""
    messageExpression: ReadOnly[NotRequired[str]]
    """CEL expression that computes the error message. It takes precedence over `message`."""
    optionalOldSelf: ReadOnly[NotRequired[bool]]
    """Whether a rule that uses `oldSelf` also runs when there is no old value. `oldSelf` is then an optional."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable reason to report, such as FieldValueInvalid."""
    rule: ReadOnly[str]
    """CEL expression that must be true. `self` is the value, and `oldSelf` is its previous value."""

JSONSchemaProps = TypedDict("JSONSchemaProps", {
    "$ref": ReadOnly[NotRequired[str]],
    "$schema": ReadOnly[NotRequired[str]],
    "additionalItems": ReadOnly[NotRequired[Any]],
    "additionalProperties": ReadOnly[NotRequired[Any]],
    "allOf": ReadOnly[NotRequired[Sequence["JSONSchemaProps"]]],
    "anyOf": ReadOnly[NotRequired[Sequence["JSONSchemaProps"]]],
    "default": ReadOnly[NotRequired[Any]],
    "definitions": ReadOnly[NotRequired[Mapping[str, "JSONSchemaProps"]]],
    "dependencies": ReadOnly[NotRequired[Mapping[str, Any]]],
    "description": ReadOnly[NotRequired[str]],
    "enum": ReadOnly[NotRequired[Sequence[Any]]],
    "example": ReadOnly[NotRequired[Any]],
    "exclusiveMaximum": ReadOnly[NotRequired[bool]],
    "exclusiveMinimum": ReadOnly[NotRequired[bool]],
    "externalDocs": ReadOnly[NotRequired[ExternalDocumentation]],
    "format": ReadOnly[NotRequired[str]],
    "id": ReadOnly[NotRequired[str]],
    "items": ReadOnly[NotRequired[Any]],
    "maxItems": ReadOnly[NotRequired[int]],
    "maxLength": ReadOnly[NotRequired[int]],
    "maxProperties": ReadOnly[NotRequired[int]],
    "maximum": ReadOnly[NotRequired[float]],
    "minItems": ReadOnly[NotRequired[int]],
    "minLength": ReadOnly[NotRequired[int]],
    "minProperties": ReadOnly[NotRequired[int]],
    "minimum": ReadOnly[NotRequired[float]],
    "multipleOf": ReadOnly[NotRequired[float]],
    "not": ReadOnly[NotRequired["JSONSchemaProps"]],
    "nullable": ReadOnly[NotRequired[bool]],
    "oneOf": ReadOnly[NotRequired[Sequence["JSONSchemaProps"]]],
    "pattern": ReadOnly[NotRequired[str]],
    "patternProperties": ReadOnly[NotRequired[Mapping[str, "JSONSchemaProps"]]],
    "properties": ReadOnly[NotRequired[Mapping[str, "JSONSchemaProps"]]],
    "required": ReadOnly[NotRequired[Sequence[str]]],
    "title": ReadOnly[NotRequired[str]],
    "type": ReadOnly[NotRequired[str]],
    "uniqueItems": ReadOnly[NotRequired[bool]],
    "x-kubernetes-embedded-resource": ReadOnly[NotRequired[bool]],
    "x-kubernetes-int-or-string": ReadOnly[NotRequired[bool]],
    "x-kubernetes-list-map-keys": ReadOnly[NotRequired[Sequence[str]]],
    "x-kubernetes-list-type": ReadOnly[NotRequired[str]],
    "x-kubernetes-map-type": ReadOnly[NotRequired[str]],
    "x-kubernetes-preserve-unknown-fields": ReadOnly[NotRequired[bool]],
    "x-kubernetes-validations": ReadOnly[NotRequired[Sequence[ValidationRule]]],
})

class CustomResourceValidation(TypedDict):
    """The validation schema of a custom resource."""

    openAPIV3Schema: ReadOnly[NotRequired[JSONSchemaProps]]
    """OpenAPI v3 schema for validation, pruning and defaulting."""

class SelectableField(TypedDict):
    """A field that field selectors can use."""

    jsonPath: ReadOnly[str]
    """JSONPath of the field, such as `.spec.color`."""

class CustomResourceSubresourceScale(TypedDict):
    """The fields that the `scale` subresource maps to."""

    labelSelectorPath: ReadOnly[NotRequired[str]]
    """JSONPath of the pods' label selector in string form. Autoscalers need it."""
    specReplicasPath: ReadOnly[str]
    """JSONPath of the desired number of replicas, under `.spec`."""
    statusReplicasPath: ReadOnly[str]
    """JSONPath of the observed number of replicas, under `.status`."""

class CustomResourceSubresourceStatus(TypedDict):
    """An empty object that enables the `status` subresource."""

class CustomResourceSubresources(TypedDict):
    """The subresources of a custom resource."""

    scale: ReadOnly[NotRequired[CustomResourceSubresourceScale]]
    """Enables the `scale` subresource, for `kubectl scale` and autoscalers."""
    status: ReadOnly[NotRequired[CustomResourceSubresourceStatus]]
    """Enables the `status` subresource. Writes to the main resource then ignore `.status`."""

class CustomResourceDefinitionVersion(TypedDict):
    """One API version of a custom resource."""

    additionalPrinterColumns: ReadOnly[NotRequired[Sequence[CustomResourceColumnDefinition]]]
    """Columns that `kubectl get` prints."""
    deprecated: ReadOnly[NotRequired[bool]]
    """Whether requests to this version get a deprecation warning."""
    deprecationWarning: ReadOnly[NotRequired[str]]
    """Text that replaces the default deprecation warning."""
    name: ReadOnly[str]
    """Name of the version, such as `v1beta1`."""
    schema: ReadOnly[NotRequired[CustomResourceValidation]]
    """Schema of the version's objects."""
    selectableFields: ReadOnly[NotRequired[Sequence[SelectableField]]]
    """Additional fields that field selectors can use."""
    served: ReadOnly[bool]
    """Whether the API serves this version."""
    storage: ReadOnly[bool]
    """Whether objects are stored in this version. Exactly one version must set it."""
    subresources: ReadOnly[NotRequired[CustomResourceSubresources]]
    """Subresources of this version."""

class CustomResourceDefinitionSpec(TypedDict):
    """The group, names, scope and versions of a custom resource."""

    conversion: ReadOnly[NotRequired[CustomResourceConversion]]
    """How objects are converted between versions."""
    group: ReadOnly[str]
    """API group of the resource, such as `example.com`."""
    names: ReadOnly[CustomResourceDefinitionNames]
    """Kind and resource names."""
    preserveUnknownFields: ReadOnly[NotRequired[bool]]
    """Must be false. Use `x-kubernetes-preserve-unknown-fields` in the schema instead."""
    scope: ReadOnly[str]
    """Scope of the resource: `Namespaced` or `Cluster`."""
    versions: ReadOnly[Sequence[CustomResourceDefinitionVersion]]
    """API versions of the resource."""

class CustomResourceDefinitionCondition(TypedDict):
    """A status condition of a definition."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type: Established, NamesAccepted, NonStructuralSchema or Terminating."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The `metadata.generation` for which this condition was set."""

class CustomResourceDefinitionStatus(TypedDict):
    """Observed state of a CustomResourceDefinition."""

    acceptedNames: ReadOnly[CustomResourceDefinitionNames]
    """Names under which the resource is served."""
    conditions: ReadOnly[NotRequired[Sequence[CustomResourceDefinitionCondition]]]
    """Status conditions. Established is True when the resource is served."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The latest `metadata.generation` that the API server has processed."""
    storedVersions: ReadOnly[NotRequired[Sequence[str]]]
    """Versions in which objects have ever been stored."""

class CustomResourceDefinition(TypedDict):
    """Adds a custom resource to the API, with its names, versions and schemas."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[CustomResourceDefinitionSpec]
    """Definition of the custom resource."""
    status: ReadOnly[CustomResourceDefinitionStatus]
    """Observed state of the definition."""

class RollingUpdateDaemonSet(TypedDict):
    """Parameters of a DaemonSet's rolling update."""

    maxSurge: ReadOnly[NotRequired[int | str]]
    """Number or percentage of nodes that can run an old and a new pod at the same time."""
    maxUnavailable: ReadOnly[NotRequired[int | str]]
    """Number or percentage of nodes that can be without an available pod during the update."""

class DaemonSetUpdateStrategy(TypedDict):
    """How a DaemonSet replaces its pods when the template changes."""

    rollingUpdate: ReadOnly[NotRequired[RollingUpdateDaemonSet]]
    """Parameters for the type RollingUpdate."""
    type: ReadOnly[Literal["RollingUpdate", "OnDelete"]]
    """RollingUpdate replaces pods automatically. OnDelete replaces a pod only after you delete it."""

class DaemonSetSpec(TypedDict):
    """Desired state of a DaemonSet."""

    minReadySeconds: ReadOnly[NotRequired[int]]
    """Seconds that a new pod must stay ready before it counts as available."""
    revisionHistoryLimit: ReadOnly[int]
    """Number of old ControllerRevisions to keep for rollbacks."""
    selector: ReadOnly[LabelSelector]
    """Selects the managed pods. It must match the template's labels. Immutable."""
    template: ReadOnly[PodTemplateSpec]
    """Template for the pods. Its node selector, affinity and tolerations determine the nodes that run one."""
    updateStrategy: ReadOnly[DaemonSetUpdateStrategy]
    """How pods are replaced when the template changes."""

class DaemonSetCondition(TypedDict):
    """A status condition of a DaemonSet."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type."""

class DaemonSetStatus(TypedDict):
    """Observed state of a DaemonSet."""

    collisionCount: ReadOnly[NotRequired[int]]
    """Number of hash collisions in ControllerRevision names. It is an input to the next hash."""
    conditions: ReadOnly[NotRequired[Sequence[DaemonSetCondition]]]
    """Status conditions."""
    currentNumberScheduled: ReadOnly[int]
    """Number of nodes that should run the pod and have one."""
    desiredNumberScheduled: ReadOnly[int]
    """Number of nodes that should run the pod."""
    numberAvailable: ReadOnly[NotRequired[int]]
    """Number of nodes whose pod has been ready for `minReadySeconds`."""
    numberMisscheduled: ReadOnly[int]
    """Number of nodes that run the pod but should not."""
    numberReady: ReadOnly[int]
    """Number of nodes whose pod is ready."""
    numberUnavailable: ReadOnly[NotRequired[int]]
    """Number of nodes that should run the pod but have no available one."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The latest `metadata.generation` that the controller has processed."""
    updatedNumberScheduled: ReadOnly[NotRequired[int]]
    """Number of nodes whose pod uses the current template."""

class DaemonSet(TypedDict):
    """Runs one pod on every node, or on every node that the template selects."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[DaemonSetSpec]
    """Desired state of the DaemonSet."""
    status: ReadOnly[DaemonSetStatus]
    """Observed state of the DaemonSet."""

class RollingUpdateDeployment(TypedDict):
    """Parameters of a Deployment's rolling update."""

    maxSurge: ReadOnly[NotRequired[int | str]]
    """Number or percentage of pods that can exist above `replicas` during the update. Percentages round up."""
    maxUnavailable: ReadOnly[NotRequired[int | str]]
    """Number or percentage of pods that can be unavailable during the update. Percentages round down."""

class DeploymentStrategy(TypedDict):
    """How a Deployment replaces its pods when the template changes."""

    rollingUpdate: ReadOnly[NotRequired[RollingUpdateDeployment]]
    """Parameters for the type RollingUpdate."""
    type: ReadOnly[Literal["Recreate", "RollingUpdate"]]
    """RollingUpdate replaces pods gradually. Recreate deletes all old pods before it creates new ones."""

class DeploymentSpec(TypedDict):
    """Desired state of a Deployment."""

    minReadySeconds: ReadOnly[NotRequired[int]]
    """Seconds that a new pod must stay ready before it counts as available."""
    paused: ReadOnly[NotRequired[bool]]
    """Whether rollouts are paused. Template changes take effect when the Deployment is resumed."""
    progressDeadlineSeconds: ReadOnly[int]
    """Seconds without progress after which the rollout is reported as failed, with reason ProgressDeadlineExceeded."""
    replicas: ReadOnly[int]
    """Desired number of pods."""
    revisionHistoryLimit: ReadOnly[int]
    """Number of old ReplicaSets to keep for rollbacks."""
    selector: ReadOnly[LabelSelector]
    """Selects the managed pods. It must match the template's labels. Immutable."""
    strategy: ReadOnly[DeploymentStrategy]
    """How pods are replaced when the template changes."""
    template: ReadOnly[PodTemplateSpec]
    """Template for the pods. Changing it starts a rollout."""

class DeploymentCondition(TypedDict):
    """A status condition of a Deployment."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type: Available, Progressing or ReplicaFailure."""
    lastUpdateTime: ReadOnly[NotRequired[str]]
    """Time when the condition was last updated."""

class DeploymentStatus(TypedDict):
    """Observed state of a Deployment."""

    availableReplicas: ReadOnly[NotRequired[int]]
    """Number of pods that have been ready for `minReadySeconds`."""
    collisionCount: ReadOnly[NotRequired[int]]
    """Number of hash collisions in ReplicaSet names. It is an input to the next hash."""
    conditions: ReadOnly[NotRequired[Sequence[DeploymentCondition]]]
    """Status conditions."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The latest `metadata.generation` that the controller has processed."""
    readyReplicas: ReadOnly[NotRequired[int]]
    """Number of ready pods."""
    replicas: ReadOnly[NotRequired[int]]
    """Number of pods, excluding those that have terminated."""
    terminatingReplicas: ReadOnly[NotRequired[int]]
    """Number of pods that are being deleted."""
    unavailableReplicas: ReadOnly[NotRequired[int]]
    """Number of additional available pods that the Deployment needs."""
    updatedReplicas: ReadOnly[NotRequired[int]]
    """Number of pods that use the current template."""

class Deployment(TypedDict):
    """Runs a number of identical pods, and rolls out changes to their template through ReplicaSets."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[DeploymentSpec]
    """Desired state of the Deployment."""
    status: ReadOnly[DeploymentStatus]
    """Observed state of the Deployment."""

class OpaqueDeviceConfiguration(TypedDict):
    """Parameters in a format that a driver defines."""

    driver: ReadOnly[str]
    """Name of the driver that the parameters are for."""
    parameters: ReadOnly[Any]
    """Any JSON object of at most 10 KiB."""

class DeviceClassConfiguration(TypedDict):
    """Driver parameters for all devices that are claimed through a class."""

    opaque: ReadOnly[NotRequired[OpaqueDeviceConfiguration]]
    """Parameters for one driver."""

class CELDeviceSelector(TypedDict):
    """Selects devices with a CEL expression."""

    expression: ReadOnly[str]
    """Expression that is true for a suitable device. It can read `device.driver`, `device.attributes` and
    `device.capacity`."""

class DeviceSelector(TypedDict):
    """A condition that a device must meet."""

    cel: ReadOnly[NotRequired[CELDeviceSelector]]
    """The condition as a CEL expression."""

class DeviceClassSpec(TypedDict):
    """The devices that belong to a class, and their configuration."""

    config: ReadOnly[NotRequired[Sequence[DeviceClassConfiguration]]]
    """Driver parameters for the devices of this class."""
    extendedResourceName: ReadOnly[NotRequired[str]]
    """Extended resource through which a container can request a device of this class."""
    selectors: ReadOnly[NotRequired[Sequence[DeviceSelector]]]
    """Conditions that every device of this class meets."""

class DeviceClass(TypedDict):
    """A category of devices that ResourceClaims request by name."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[DeviceClassSpec]
    """The devices of the class, and their configuration."""

class EndpointAddress(TypedDict):
    """The address of one endpoint."""

    hostname: ReadOnly[NotRequired[str]]
    """Host name of the endpoint."""
    ip: ReadOnly[str]
    """IP address of the endpoint."""
    nodeName: ReadOnly[NotRequired[str]]
    """Node that hosts the endpoint."""
    targetRef: ReadOnly[NotRequired[ObjectReference]]
    """Object behind the endpoint, usually a pod."""

class EndpointPort(TypedDict):
    """A port on every address of a subset."""

    appProtocol: ReadOnly[NotRequired[str]]
    """Application protocol of the port, such as `http`. It is a hint for proxies."""
    name: ReadOnly[NotRequired[str]]
    """Name of the port. Required if there is more than one port."""
    port: ReadOnly[int]
    """Number of the port."""
    protocol: ReadOnly[Literal["TCP", "UDP", "SCTP"]]
    """Transport protocol: TCP, UDP or SCTP."""

class EndpointSubset(TypedDict):
    """A group of addresses with the same ports."""

    addresses: ReadOnly[NotRequired[Sequence[EndpointAddress]]]
    """Addresses that are ready."""
    notReadyAddresses: ReadOnly[NotRequired[Sequence[EndpointAddress]]]
    """Addresses that are not ready to receive traffic."""
    ports: ReadOnly[NotRequired[Sequence[EndpointPort]]]
    """Ports of every address."""

class Endpoints(TypedDict):
    """The addresses behind a Service. EndpointSlices are the newer form."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    subsets: ReadOnly[NotRequired[Sequence[EndpointSubset]]]
    """The addresses, grouped by their ports."""

class EndpointConditions(TypedDict):
    """The readiness and termination state of an endpoint."""

    ready: ReadOnly[NotRequired[bool]]
    """Whether the endpoint should receive new connections."""
    serving: ReadOnly[NotRequired[bool]]
    """Whether the endpoint passes its readiness checks, even if it is terminating."""
    terminating: ReadOnly[NotRequired[bool]]
    """Whether the endpoint is terminating."""

class ForNode(TypedDict):
    """A node that should use an endpoint."""

    name: ReadOnly[str]
    """Name of the node."""

class ForZone(TypedDict):
    """A zone that should use an endpoint."""

    name: ReadOnly[str]
    """Name of the zone."""

class EndpointHints(TypedDict):
    """Hints for topology-aware routing."""

    forNodes: ReadOnly[NotRequired[Sequence[ForNode]]]
    """Nodes whose traffic should use this endpoint."""
    forZones: ReadOnly[NotRequired[Sequence[ForZone]]]
    """Zones whose traffic should use this endpoint."""

class Endpoint(TypedDict):
    """One backend of a Service, usually a pod."""

    addresses: ReadOnly[Sequence[str]]
    """Addresses of the endpoint, of the slice's `addressType`."""
    conditions: ReadOnly[EndpointConditions]
    """Readiness and termination state."""
    deprecatedTopology: ReadOnly[NotRequired[Mapping[str, str]]]
    """Ignored; use `nodeName` and `zone`."""
    hints: ReadOnly[NotRequired[EndpointHints]]
    """Hints for topology-aware routing."""
    hostname: ReadOnly[NotRequired[str]]
    """Host name of the endpoint."""
    nodeName: ReadOnly[NotRequired[str]]
    """Node that hosts the endpoint."""
    targetRef: ReadOnly[NotRequired[ObjectReference]]
    """Object behind the endpoint, usually a pod."""
    zone: ReadOnly[NotRequired[str]]
    """Zone of the endpoint."""

class EndpointSlicePort(TypedDict):
    """One port of every endpoint of a slice."""

    appProtocol: ReadOnly[NotRequired[str]]
    """Application protocol of the port, such as `http`. It is a hint for proxies."""
    name: ReadOnly[str]
    """Name of the port."""
    port: ReadOnly[NotRequired[int]]
    """Number of the port."""
    protocol: ReadOnly[Literal["", "TCP", "UDP", "SCTP"]]
    """Transport protocol: TCP, UDP or SCTP."""

class EndpointSlice(TypedDict):
    """A subset of the endpoints behind a Service."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    addressType: ReadOnly[Literal["IPv4", "IPv6", "FQDN"]]
    """Type of all addresses in the slice: IPv4, IPv6 or FQDN."""
    endpoints: ReadOnly[Sequence[Endpoint]]
    """Endpoints in this slice."""
    ports: ReadOnly[NotRequired[Sequence[EndpointSlicePort]]]
    """Ports of every endpoint."""

class EventSeries(TypedDict):
    """The repetitions of a recurring event."""

    count: ReadOnly[NotRequired[int]]
    """Number of occurrences so far."""
    lastObservedTime: ReadOnly[NotRequired[str]]
    """Time of the latest occurrence."""

class EventSource(TypedDict):
    """The component that reported an event."""

    component: ReadOnly[NotRequired[str]]
    """Name of the component."""
    host: ReadOnly[NotRequired[str]]
    """Node on which the component runs."""

class Event(TypedDict):
    """A record of something that happened to an object. `kubectl describe` shows recent events."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Name, namespace, labels and other metadata."""
    action: ReadOnly[NotRequired[str]]
    """Action that was taken or that failed."""
    count: ReadOnly[NotRequired[int]]
    """Number of occurrences."""
    eventTime: ReadOnly[NotRequired[str]]
    """Time of the first occurrence."""
    firstTimestamp: ReadOnly[NotRequired[str]]
    """Time of the first occurrence, in whole seconds."""
    involvedObject: ReadOnly[ObjectReference]
    """Object that the event is about."""
    lastTimestamp: ReadOnly[NotRequired[str]]
    """Time of the latest occurrence, in whole seconds."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause in CamelCase, such as `FailedScheduling`."""
    related: ReadOnly[NotRequired[ObjectReference]]
    """A second object that is involved, if any."""
    reportingComponent: ReadOnly[str]
    """Name of the controller that reported the event."""
    reportingInstance: ReadOnly[str]
    """Instance of the controller that reported the event."""
    series: ReadOnly[NotRequired[EventSeries]]
    """Repetitions of the event. Unset if it occurred once."""
    source: ReadOnly[EventSource]
    """Component that reported the event."""
    type: ReadOnly[NotRequired[str]]
    """Severity of the event: Normal or Warning."""

class EventSeriesV1(TypedDict):
    """The repetitions of a recurring event."""

    count: ReadOnly[int]
    """Number of occurrences so far."""
    lastObservedTime: ReadOnly[str]
    """Time of the latest occurrence."""

class EventV1(TypedDict):
    """A record of something that happened to an object. `kubectl describe` shows recent events."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    action: ReadOnly[NotRequired[str]]
    """Action that was taken or that failed."""
    deprecatedCount: ReadOnly[NotRequired[int]]
    """Deprecated. The `count` of a core/v1 Event."""
    deprecatedFirstTimestamp: ReadOnly[NotRequired[str]]
    """Deprecated. The `firstTimestamp` of a core/v1 Event."""
    deprecatedLastTimestamp: ReadOnly[NotRequired[str]]
    """Deprecated. The `lastTimestamp` of a core/v1 Event."""
    deprecatedSource: ReadOnly[EventSource]
    """Deprecated. The `source` of a core/v1 Event."""
    eventTime: ReadOnly[NotRequired[str]]
    """Time of the first occurrence."""
    note: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause in CamelCase, such as `FailedScheduling`."""
    regarding: ReadOnly[ObjectReference]
    """Object that the event is about."""
    related: ReadOnly[NotRequired[ObjectReference]]
    """A second object that is involved, if any."""
    reportingController: ReadOnly[NotRequired[str]]
    """Name of the controller that reported the event."""
    reportingInstance: ReadOnly[NotRequired[str]]
    """Instance of the controller that reported the event."""
    series: ReadOnly[NotRequired[EventSeriesV1]]
    """Repetitions of the event. Unset if it occurred once."""
    type: ReadOnly[NotRequired[str]]
    """Severity of the event: Normal or Warning."""

class FlowDistinguisherMethod(TypedDict):
    """How matching requests are divided into flows."""

    type: ReadOnly[Literal["ByNamespace", "ByUser"]]
    """ByUser or ByNamespace."""

class PriorityLevelConfigurationReference(TypedDict):
    """A reference to a priority level."""

    name: ReadOnly[str]
    """Name of the level."""

class NonResourcePolicyRule(TypedDict):
    """Matches requests for non-resource URLs."""

    nonResourceURLs: ReadOnly[Sequence[str]]
    """Paths such as `/healthz` or `/logs/*`."""
    verbs: ReadOnly[Sequence[str]]
    """Verbs to match."""

class ResourcePolicyRule(TypedDict):
    """Matches resource requests."""

    apiGroups: ReadOnly[Sequence[str]]
    """API groups to match."""
    clusterScope: ReadOnly[NotRequired[bool]]
    """Whether requests without a namespace match."""
    namespaces: ReadOnly[NotRequired[Sequence[str]]]
    """Namespaces to match."""
    resources: ReadOnly[Sequence[str]]
    """Resources such as `pods` or `nodes/status`."""
    verbs: ReadOnly[Sequence[str]]
    """Verbs to match."""

class GroupSubject(TypedDict):
    """A group of users."""

    name: ReadOnly[str]
    """Name of the group. `*` matches all."""

class ServiceAccountSubject(TypedDict):
    """A service account."""

    name: ReadOnly[str]
    """Name of the service account. `*` matches all in the namespace."""
    namespace: ReadOnly[str]
    """Namespace of the account."""

class UserSubject(TypedDict):
    """A user."""

    name: ReadOnly[str]
    """Name of the user. `*` matches all."""

class FlowSubject(TypedDict):
    """The user, group or service account that sends a request."""

    group: ReadOnly[NotRequired[GroupSubject]]
    """The group, for kind Group."""
    kind: ReadOnly[Literal["User", "Group", "ServiceAccount"]]
    """Kind of the subject: User, Group or ServiceAccount."""
    serviceAccount: ReadOnly[NotRequired[ServiceAccountSubject]]
    """The account, for kind ServiceAccount."""
    user: ReadOnly[NotRequired[UserSubject]]
    """The user, for kind User."""

class PolicyRulesWithSubjects(TypedDict):
    """Matches requests by their subject and target."""

    nonResourceRules: ReadOnly[NotRequired[Sequence[NonResourcePolicyRule]]]
    """Rules for non-resource URLs."""
    resourceRules: ReadOnly[NotRequired[Sequence[ResourcePolicyRule]]]
    """Rules for resource requests."""
    subjects: ReadOnly[Sequence[FlowSubject]]
    """Users, groups and service accounts to match."""

class FlowSchemaSpec(TypedDict):
    """The requests that a FlowSchema matches, and their priority level."""

    distinguisherMethod: ReadOnly[NotRequired[FlowDistinguisherMethod]]
    """How requests are divided into flows. If unset, they form one flow."""
    matchingPrecedence: ReadOnly[int]
    """If several FlowSchemas match, the one with the lowest value applies."""
    priorityLevelConfiguration: ReadOnly[PriorityLevelConfigurationReference]
    """The priority level of these requests."""
    rules: ReadOnly[NotRequired[Sequence[PolicyRulesWithSubjects]]]
    """Rules that select the requests."""

class FlowSchemaCondition(TypedDict):
    """A status condition of a FlowSchema."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[NotRequired[str]]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[NotRequired[str]]
    """Condition type."""

class FlowSchemaStatus(TypedDict):
    """Observed state of a FlowSchema."""

    conditions: ReadOnly[NotRequired[Sequence[FlowSchemaCondition]]]
    """Status conditions."""

class FlowSchema(TypedDict):
    """Assigns API requests to a priority level."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[FlowSchemaSpec]
    """Matching rules and priority level."""
    status: ReadOnly[FlowSchemaStatus]
    """Observed state of the FlowSchema."""

class HPAScalingPolicy(TypedDict):
    """A limit on the change in replicas during a period."""

    periodSeconds: ReadOnly[int]
    """Length of the period in seconds, at most 1800."""
    type: ReadOnly[str]
    """Unit of `value`: Pods or Percent."""
    value: ReadOnly[int]
    """Maximum change during the period."""

class HPAScalingRules(TypedDict):
    """The scaling behavior in one direction."""

    policies: ReadOnly[NotRequired[Sequence[HPAScalingPolicy]]]
    """Rate limits. At least one is required."""
    selectPolicy: ReadOnly[NotRequired[str]]
    """Which policy applies: the one that allows the largest change (Max), the smallest (Min), or no scaling
    (Disabled)."""
    stabilizationWindowSeconds: ReadOnly[NotRequired[int]]
    """Seconds for which earlier recommendations are considered, to prevent flapping."""
    tolerance: ReadOnly[NotRequired[str]]
    """Relative deviation from the target that causes no scaling."""

class HorizontalPodAutoscalerBehavior(TypedDict):
    """Rate limits and stabilization for scaling up and down."""

    scaleDown: ReadOnly[NotRequired[HPAScalingRules]]
    """Behavior when scaling down."""
    scaleUp: ReadOnly[NotRequired[HPAScalingRules]]
    """Behavior when scaling up."""

class MetricTarget(TypedDict):
    """The target value of a metric."""

    averageUtilization: ReadOnly[NotRequired[int]]
    """Target average usage across all pods, as a percentage of their requests."""
    averageValue: ReadOnly[NotRequired[str]]
    """Target average value per pod."""
    type: ReadOnly[str]
    """Type of the target: Utilization, Value or AverageValue."""
    value: ReadOnly[NotRequired[str]]
    """Target total value."""

class ContainerResourceMetricSource(TypedDict):
    """Scales on the CPU or memory usage of one container in each pod."""

    container: ReadOnly[str]
    """Name of the container."""
    name: ReadOnly[str]
    """Name of the resource: cpu or memory."""
    target: ReadOnly[MetricTarget]
    """Target value of the metric."""

class MetricIdentifier(TypedDict):
    """Identifies a metric by name and labels."""

    name: ReadOnly[str]
    """Name of the metric."""
    selector: ReadOnly[NotRequired[LabelSelector]]
    """Label selector that is passed to the metrics source to narrow the query."""

class ExternalMetricSource(TypedDict):
    """Scales on a metric from outside the cluster, such as the length of a queue."""

    metric: ReadOnly[MetricIdentifier]
    """Name and selector of the metric."""
    target: ReadOnly[MetricTarget]
    """Target value of the metric."""

class CrossVersionObjectReference(TypedDict):
    """A reference to an object in the same namespace, by kind and name."""

    apiVersion: ReadOnly[NotRequired[str]]
    """API group and version of the object."""
    kind: ReadOnly[str]
    """Kind of the object."""
    name: ReadOnly[str]
    """Name of the object."""

class ObjectMetricSource(TypedDict):
    """Scales on a metric of one object, such as an Ingress."""

    describedObject: ReadOnly[CrossVersionObjectReference]
    """Object that the metric describes."""
    metric: ReadOnly[MetricIdentifier]
    """Name and selector of the metric."""
    target: ReadOnly[MetricTarget]
    """Target value of the metric."""

class PodsMetricSource(TypedDict):
    """Scales on a custom metric of each pod, averaged across the pods."""

    metric: ReadOnly[MetricIdentifier]
    """Name and selector of the metric."""
    target: ReadOnly[MetricTarget]
    """Target value of the metric."""

class ResourceMetricSource(TypedDict):
    """Scales on the CPU or memory usage of the pods."""

    name: ReadOnly[str]
    """Name of the resource: cpu or memory."""
    target: ReadOnly[MetricTarget]
    """Target value of the metric."""

class MetricSpec(TypedDict):
    """A metric to scale on. Set `type` and the matching field."""

    containerResource: ReadOnly[NotRequired[ContainerResourceMetricSource]]
    """Set for the type ContainerResource."""
    external: ReadOnly[NotRequired[ExternalMetricSource]]
    """Set for the type External."""
    object: ReadOnly[NotRequired[ObjectMetricSource]]
    """Set for the type Object."""
    pods: ReadOnly[NotRequired[PodsMetricSource]]
    """Set for the type Pods."""
    resource: ReadOnly[NotRequired[ResourceMetricSource]]
    """Set for the type Resource."""
    type: ReadOnly[str]
    """Type of the metric source: ContainerResource, External, Object, Pods or Resource."""

class HorizontalPodAutoscalerSpec(TypedDict):
    """The scale target, replica range and metrics of an autoscaler."""

    behavior: ReadOnly[NotRequired[HorizontalPodAutoscalerBehavior]]
    """Rate limits and stabilization for scaling up and down."""
    maxReplicas: ReadOnly[int]
    """Maximum number of replicas."""
    metrics: ReadOnly[NotRequired[Sequence[MetricSpec]]]
    """Metrics to scale on. The one that requires the most replicas wins."""
    minReplicas: ReadOnly[int]
    """Minimum number of replicas."""
    scaleTargetRef: ReadOnly[CrossVersionObjectReference]
    """Workload to scale, such as a Deployment. It must have a `scale` subresource."""

class HorizontalPodAutoscalerCondition(TypedDict):
    """A status condition of an autoscaler."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type: AbleToScale, ScalingActive or ScalingLimited."""

class MetricValueStatus(TypedDict):
    """The current value of a metric."""

    averageUtilization: ReadOnly[NotRequired[int]]
    """Average usage across all pods, as a percentage of their requests."""
    averageValue: ReadOnly[NotRequired[str]]
    """Average value per pod."""
    value: ReadOnly[NotRequired[str]]
    """Total value."""

class ContainerResourceMetricStatus(TypedDict):
    """The current CPU or memory usage of one container in each pod."""

    container: ReadOnly[str]
    """Name of the container."""
    name: ReadOnly[str]
    """Name of the resource: cpu or memory."""
    current: ReadOnly[MetricValueStatus]
    """Current value of the metric."""

class ExternalMetricStatus(TypedDict):
    """The current value of an external metric."""

    metric: ReadOnly[MetricIdentifier]
    """Name and selector of the metric."""
    current: ReadOnly[MetricValueStatus]
    """Current value of the metric."""

class ObjectMetricStatus(TypedDict):
    """The current value of an object's metric."""

    describedObject: ReadOnly[CrossVersionObjectReference]
    """Object that the metric describes."""
    metric: ReadOnly[MetricIdentifier]
    """Name and selector of the metric."""
    current: ReadOnly[MetricValueStatus]
    """Current value of the metric."""

class PodsMetricStatus(TypedDict):
    """The current value of a custom pod metric."""

    metric: ReadOnly[MetricIdentifier]
    """Name and selector of the metric."""
    current: ReadOnly[MetricValueStatus]
    """Current value of the metric."""

class ResourceMetricStatus(TypedDict):
    """The current CPU or memory usage of the pods."""

    name: ReadOnly[str]
    """Name of the resource: cpu or memory."""
    current: ReadOnly[MetricValueStatus]
    """Current value of the metric."""

class MetricStatus(TypedDict):
    """The most recent value of one metric."""

    containerResource: ReadOnly[NotRequired[ContainerResourceMetricStatus]]
    """Set for the type ContainerResource."""
    external: ReadOnly[NotRequired[ExternalMetricStatus]]
    """Set for the type External."""
    object: ReadOnly[NotRequired[ObjectMetricStatus]]
    """Set for the type Object."""
    pods: ReadOnly[NotRequired[PodsMetricStatus]]
    """Set for the type Pods."""
    resource: ReadOnly[NotRequired[ResourceMetricStatus]]
    """Set for the type Resource."""
    type: ReadOnly[str]
    """Type of the metric source: ContainerResource, External, Object, Pods or Resource."""

class HorizontalPodAutoscalerStatus(TypedDict):
    """Observed state of an autoscaler."""

    conditions: ReadOnly[NotRequired[Sequence[HorizontalPodAutoscalerCondition]]]
    """Status conditions. They show whether the autoscaler can scale, and why not."""
    currentMetrics: ReadOnly[NotRequired[Sequence[MetricStatus]]]
    """Most recent values of the metrics."""
    currentReplicas: ReadOnly[NotRequired[int]]
    """Number of replicas that the autoscaler last observed."""
    desiredReplicas: ReadOnly[int]
    """Number of replicas that the autoscaler last computed."""
    lastScaleTime: ReadOnly[NotRequired[str]]
    """When the number of replicas was last changed."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The latest `metadata.generation` that the autoscaler has processed."""

class HorizontalPodAutoscaler(TypedDict):
    """Scales a workload automatically, based on resource usage or other metrics."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[HorizontalPodAutoscalerSpec]
    """Scale target, replica range and metrics."""
    status: ReadOnly[HorizontalPodAutoscalerStatus]
    """Observed state of the autoscaler."""

class CrossVersionObjectReferenceV1(TypedDict):
    """A reference to an object in the same namespace, by kind and name."""

    apiVersion: ReadOnly[NotRequired[str]]
    """API group and version of the object."""
    kind: ReadOnly[str]
    """Kind of the object."""
    name: ReadOnly[str]
    """Name of the object."""

class HorizontalPodAutoscalerSpecV1(TypedDict):
    """The scale target, replica range and CPU target of an autoscaler."""

    maxReplicas: ReadOnly[int]
    """Maximum number of replicas."""
    minReplicas: ReadOnly[int]
    """Minimum number of replicas."""
    scaleTargetRef: ReadOnly[CrossVersionObjectReferenceV1]
    """Workload to scale, such as a Deployment. It must have a `scale` subresource."""
    targetCPUUtilizationPercentage: ReadOnly[NotRequired[int]]
    """Target average CPU usage across all pods, as a percentage of their requests."""

class HorizontalPodAutoscalerStatusV1(TypedDict):
    """Observed state of an autoscaler."""

    currentCPUUtilizationPercentage: ReadOnly[NotRequired[int]]
    """Current average CPU usage across all pods, as a percentage of their requests."""
    currentReplicas: ReadOnly[int]
    """Number of replicas that the autoscaler last observed."""
    desiredReplicas: ReadOnly[int]
    """Number of replicas that the autoscaler last computed."""
    lastScaleTime: ReadOnly[NotRequired[str]]
    """When the number of replicas was last changed."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The latest `metadata.generation` that the autoscaler has processed."""

class HorizontalPodAutoscalerV1(TypedDict):
    """Scales a workload automatically, based on its CPU usage."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[HorizontalPodAutoscalerSpecV1]
    """Scale target, replica range and CPU target."""
    status: ReadOnly[HorizontalPodAutoscalerStatusV1]
    """Observed state of the autoscaler."""

class IngressClassParametersReference(TypedDict):
    """A reference to an object that configures the ingress controller."""

    apiGroup: ReadOnly[NotRequired[str]]
    """API group of the object. Empty for the core group."""
    kind: ReadOnly[str]
    """Kind of the object."""
    name: ReadOnly[str]
    """Name of the object."""
    namespace: ReadOnly[NotRequired[str]]
    """Namespace of the object. Only for scope Namespace."""
    scope: ReadOnly[Literal["", "Cluster", "Namespace"]]
    """Scope of the object: Cluster or Namespace."""

class IngressClassSpec(TypedDict):
    """The controller of an IngressClass and its parameters."""

    controller: ReadOnly[NotRequired[str]]
    """Name of the controller as a domain and path, such as `example.com/ingress`."""
    parameters: ReadOnly[NotRequired[IngressClassParametersReference]]
    """Object with additional configuration for the controller."""

class IngressClass(TypedDict):
    """Identifies an ingress controller. An Ingress selects one with `ingressClassName`."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[IngressClassSpec]
    """Controller and parameters of the class."""

class ServiceBackendPort(TypedDict):
    """A Service's port, by name or number."""

    name: ReadOnly[NotRequired[str]]
    """Name of the port."""
    number: ReadOnly[NotRequired[int]]
    """Number of the port."""

class IngressServiceBackend(TypedDict):
    """A Service that receives traffic from an Ingress."""

    name: ReadOnly[str]
    """Name of the Service, in the same namespace."""
    port: ReadOnly[ServiceBackendPort]
    """Port of the Service."""

class IngressBackend(TypedDict):
    """The destination of requests. Set either `service` or `resource`."""

    resource: ReadOnly[NotRequired[TypedLocalObjectReference]]
    """Another object as the backend, if the ingress controller supports its kind."""
    service: ReadOnly[NotRequired[IngressServiceBackend]]
    """Service that receives the requests."""

class HTTPIngressPath(TypedDict):
    """Routes the requests that match a URL path to a backend."""

    backend: ReadOnly[IngressBackend]
    """Backend that receives the matching requests."""
    path: ReadOnly[NotRequired[str]]
    """URL path to match, such as `/api`."""
    pathType: ReadOnly[Literal["Exact", "Prefix", "ImplementationSpecific"]]
    """How the path is matched: Exact, Prefix (by whole path segments) or ImplementationSpecific."""

class HTTPIngressRuleValue(TypedDict):
    """The HTTP routes of one host."""

    paths: ReadOnly[Sequence[HTTPIngressPath]]
    """URL paths and their backends."""

class IngressRule(TypedDict):
    """Routes the requests for one host name, or for all hosts."""

    host: ReadOnly[NotRequired[str]]
    """Host name to match, or a wildcard such as `*.example.com`. If unset, all hosts match."""
    http: ReadOnly[NotRequired[HTTPIngressRuleValue]]
    """HTTP routes for the host."""

class IngressTLS(TypedDict):
    """A TLS certificate and the hosts that it serves."""

    hosts: ReadOnly[NotRequired[Sequence[str]]]
    """Host names that the certificate covers."""
    secretName: ReadOnly[NotRequired[str]]
    """Name of the Secret that contains `tls.crt` and `tls.key`."""

class IngressSpec(TypedDict):
    """The routing rules and TLS settings of an Ingress."""

    defaultBackend: ReadOnly[NotRequired[IngressBackend]]
    """Backend for the requests that match no rule."""
    ingressClassName: ReadOnly[NotRequired[str]]
    """Name of the IngressClass whose controller handles this Ingress."""
    rules: ReadOnly[NotRequired[Sequence[IngressRule]]]
    """Routing rules by host name."""
    tls: ReadOnly[NotRequired[Sequence[IngressTLS]]]
    """TLS certificates for the hosts."""

class IngressPortStatus(TypedDict):
    """Status of one port of an ingress load balancer."""

    error: ReadOnly[NotRequired[str]]
    """Machine-readable error code, if the port has a problem."""
    port: ReadOnly[int]
    """Number of the port."""
    protocol: ReadOnly[str]
    """Transport protocol: TCP, UDP or SCTP."""

class IngressLoadBalancerIngress(TypedDict):
    """An address at which an Ingress is reachable."""

    hostname: ReadOnly[NotRequired[str]]
    """DNS name of the load balancer."""
    ip: ReadOnly[NotRequired[str]]
    """IP address of the load balancer."""
    ports: ReadOnly[NotRequired[Sequence[IngressPortStatus]]]
    """Status of each port."""

class IngressLoadBalancerStatus(TypedDict):
    """Status of the load balancer of an Ingress."""

    ingress: ReadOnly[NotRequired[Sequence[IngressLoadBalancerIngress]]]
    """Addresses at which the Ingress accepts traffic."""

class IngressStatus(TypedDict):
    """Observed state of an Ingress."""

    loadBalancer: ReadOnly[IngressLoadBalancerStatus]
    """Addresses at which the Ingress is reachable."""

class Ingress(TypedDict):
    """Routes external HTTP and HTTPS requests to Services by host name and path."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[IngressSpec]
    """Routing rules and TLS settings."""
    status: ReadOnly[IngressStatus]
    """Observed state of the Ingress."""

class ParentReference(TypedDict):
    """The object that an address is assigned to."""

    group: ReadOnly[NotRequired[str]]
    """API group of the object. Empty for the core group."""
    name: ReadOnly[str]
    """Name of the object."""
    namespace: ReadOnly[NotRequired[str]]
    """Namespace of the object."""
    resource: ReadOnly[str]
    """Resource of the object, such as `services`."""

class IPAddressSpec(TypedDict):
    """The use of an address."""

    parentRef: ReadOnly[ParentReference]
    """The object that has the address. Immutable."""

class IPAddress(TypedDict):
    """An address that is in use, such as a Service's cluster IP. The object's name is the address."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[IPAddressSpec]
    """The use of the address."""

class JobCondition(TypedDict):
    """A status condition of a Job."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type, such as Complete, Failed or Suspended."""
    lastProbeTime: ReadOnly[NotRequired[str]]
    """Time of the last probe of this condition."""

class UncountedTerminatedPods(TypedDict):
    """UIDs of terminated pods that the Job's counters do not include yet."""

    failed: ReadOnly[NotRequired[Sequence[str]]]
    """UIDs of failed pods."""
    succeeded: ReadOnly[NotRequired[Sequence[str]]]
    """UIDs of succeeded pods."""

class JobStatus(TypedDict):
    """Observed state of a Job."""

    active: ReadOnly[NotRequired[int]]
    """Number of pending and running pods."""
    completedIndexes: ReadOnly[NotRequired[str]]
    """Indexes that have succeeded, such as `1,3-5`."""
    completionTime: ReadOnly[NotRequired[str]]
    """Time when the Job completed successfully."""
    conditions: ReadOnly[NotRequired[Sequence[JobCondition]]]
    """Status conditions."""
    failed: ReadOnly[NotRequired[int]]
    """Number of failed pods."""
    failedIndexes: ReadOnly[NotRequired[str]]
    """Indexes that have exceeded `backoffLimitPerIndex`."""
    ready: ReadOnly[NotRequired[int]]
    """Number of ready pods."""
    startTime: ReadOnly[NotRequired[str]]
    """Time when the controller started or resumed the Job."""
    succeeded: ReadOnly[NotRequired[int]]
    """Number of succeeded pods."""
    terminating: ReadOnly[NotRequired[int]]
    """Number of terminating pods."""
    uncountedTerminatedPods: ReadOnly[NotRequired[UncountedTerminatedPods]]
    """Terminated pods that `succeeded` and `failed` do not include yet."""

class Job(TypedDict):
    """Runs pods until a given number of them have completed successfully."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[JobSpec]
    """Desired state of the Job."""
    status: ReadOnly[JobStatus]
    """Observed state of the Job."""

class LeaseSpec(TypedDict):
    """The holder and timing of a Lease."""

    acquireTime: ReadOnly[NotRequired[str]]
    """Time when the current holder acquired the lease."""
    holderIdentity: ReadOnly[NotRequired[str]]
    """Identity of the current holder."""
    leaseDurationSeconds: ReadOnly[NotRequired[int]]
    """Seconds after the last renewal at which the lease expires and another candidate can acquire it."""
    leaseTransitions: ReadOnly[NotRequired[int]]
    """Number of times that the holder has changed."""
    preferredHolder: ReadOnly[NotRequired[str]]
    """Candidate that should acquire the lease next. Ignored."""
    renewTime: ReadOnly[NotRequired[str]]
    """Time of the last renewal."""
    strategy: ReadOnly[NotRequired[str]]
    """Strategy for choosing the holder in coordinated leader election. Ignored."""

class Lease(TypedDict):
    """A lock that expires unless it is renewed. Used for leader election and node heartbeats."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[LeaseSpec]
    """Holder and timing of the lease."""

class LimitRangeItem(TypedDict):
    """Resource constraints and defaults for one type of object."""

    default: ReadOnly[NotRequired[Mapping[str, str]]]
    """Default limits for containers that specify none."""
    defaultRequest: ReadOnly[NotRequired[Mapping[str, str]]]
    """Default requests for containers that specify none."""
    max: ReadOnly[NotRequired[Mapping[str, str]]]
    """Maximum amount of each resource."""
    maxLimitRequestRatio: ReadOnly[NotRequired[Mapping[str, str]]]
    """Maximum ratio of limit to request for each resource."""
    min: ReadOnly[NotRequired[Mapping[str, str]]]
    """Minimum amount of each resource."""
    type: ReadOnly[str]
    """Type that the constraints apply to: Container, Pod or PersistentVolumeClaim."""

class LimitRangeSpec(TypedDict):
    """The constraints of a LimitRange."""

    limits: ReadOnly[NotRequired[Sequence[LimitRangeItem]]]
    """Constraints and defaults, with one entry for each type."""

class LimitRange(TypedDict):
    """Sets default, minimum and maximum resources for each container, pod or claim in a namespace."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[LimitRangeSpec]
    """Constraints and defaults to enforce."""

class MatchCondition(TypedDict):
    """A CEL expression that must be true for a request to match."""

    expression: ReadOnly[str]
    """CEL expression. It can use `object`, `oldObject`, `request` and `authorizer`."""
    name: ReadOnly[str]
    """Name of the condition."""

class NamedRuleWithOperations(TypedDict):
    """Matches requests by operation, resource and, optionally, object name."""

    apiGroups: ReadOnly[NotRequired[Sequence[str]]]
    """API groups to match. `*` matches all."""
    apiVersions: ReadOnly[NotRequired[Sequence[str]]]
    """API versions to match. `*` matches all."""
    operations: ReadOnly[NotRequired[Sequence[str]]]
    """Operations to match: CREATE, UPDATE, DELETE, CONNECT or `*`."""
    resources: ReadOnly[NotRequired[Sequence[str]]]
    """Resources such as `pods`, `pods/status`, `*/scale` or `*`."""
    scope: ReadOnly[Literal["", "*", "Cluster", "Namespaced"]]
    """Scope of the resources to match: Namespaced, Cluster or `*`."""
    resourceNames: ReadOnly[NotRequired[Sequence[str]]]
    """Object names to match. If empty, all match."""

class MatchResources(TypedDict):
    """Criteria that select requests."""

    excludeResourceRules: ReadOnly[NotRequired[Sequence[NamedRuleWithOperations]]]
    """Requests to exclude. These rules take precedence over `resourceRules`."""
    matchPolicy: ReadOnly[Literal["", "Equivalent", "Exact"]]
    """Exact matches only the listed API versions. Equivalent also matches other versions of the resource."""
    namespaceSelector: ReadOnly[LabelSelector]
    """Selects by the labels of the object's namespace."""
    objectSelector: ReadOnly[LabelSelector]
    """Selects by the labels of the object."""
    resourceRules: ReadOnly[NotRequired[Sequence[NamedRuleWithOperations]]]
    """Requests to match."""

class ApplyConfiguration(TypedDict):
    """Fields to merge into the object, by the rules of server-side apply."""

    expression: ReadOnly[NotRequired[str]]
    """CEL expression such as `Object{spec: Object.spec{replicas: 2}}`. It cannot set atomic lists or maps."""

class JSONPatch(TypedDict):
    """JSON Patch operations on the object."""

    expression: ReadOnly[NotRequired[str]]
    """CEL expression such as `[JSONPatch{op: 'add', path: '/spec/replicas', value: 2}]`."""

class Mutation(TypedDict):
    """One change to the admitted object."""

    applyConfiguration: ReadOnly[NotRequired[ApplyConfiguration]]
    """The change, if `patchType` is ApplyConfiguration."""
    jsonPatch: ReadOnly[NotRequired[JSONPatch]]
    """The change, if `patchType` is JSONPatch."""
    patchType: ReadOnly[Literal["ApplyConfiguration", "JSONPatch"]]
    """Form of the change: ApplyConfiguration or JSONPatch."""

class ParamKind(TypedDict):
    """The kind of a policy's parameter objects."""

    apiVersion: ReadOnly[NotRequired[str]]
    """Group and version of the kind."""
    kind: ReadOnly[NotRequired[str]]
    """Name of the kind."""

class Variable(TypedDict):
    """A named CEL expression that other expressions can use."""

    expression: ReadOnly[str]
    """CEL expression that computes the value."""
    name: ReadOnly[str]
    """Name of the variable. Other expressions use it as `variables.NAME`."""

class MutatingAdmissionPolicySpec(TypedDict):
    """The changes that a policy makes, and the requests that they apply to."""

    failurePolicy: ReadOnly[Literal["", "Fail", "Ignore"]]
    """What to do if a change cannot be made: Fail the request, or Ignore the error."""
    matchConditions: ReadOnly[NotRequired[Sequence[MatchCondition]]]
    """CEL expressions that must all be true for the policy to apply."""
    matchConstraints: ReadOnly[NotRequired[MatchResources]]
    """Resources and operations that the policy applies to."""
    mutations: ReadOnly[NotRequired[Sequence[Mutation]]]
    """Changes to make. Each one sees the result of those before it."""
    paramKind: ReadOnly[NotRequired[ParamKind]]
    """Kind of the parameter objects, which expressions see as `params`."""
    reinvocationPolicy: ReadOnly[NotRequired[Literal["IfNeeded", "Never"]]]
    """IfNeeded runs the policy again after the other policies and the webhooks. Never runs it once."""
    variables: ReadOnly[NotRequired[Sequence[Variable]]]
    """Named expressions that the mutations can use."""

class MutatingAdmissionPolicy(TypedDict):
    """Changes written objects with CEL expressions. It takes effect only through a MutatingAdmissionPolicyBinding."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[MutatingAdmissionPolicySpec]
    """Changes that the policy makes."""

class ParamRef(TypedDict):
    """Selects the parameter objects for a policy."""

    name: ReadOnly[NotRequired[str]]
    """Name of the object."""
    namespace: ReadOnly[NotRequired[str]]
    """Namespace of the parameter objects. Defaults to the namespace of the request."""
    parameterNotFoundAction: ReadOnly[NotRequired[Literal["", "Allow", "Deny"]]]
    """What to do if no parameter object is found: Allow or Deny the request."""
    selector: ReadOnly[NotRequired[LabelSelector]]
    """Selects the objects by their labels."""

class MutatingAdmissionPolicyBindingSpec(TypedDict):
    """The policy to run, its parameters, and the requests that it applies to."""

    matchResources: ReadOnly[NotRequired[MatchResources]]
    """Further restricts the requests that the policy matches."""
    paramRef: ReadOnly[NotRequired[ParamRef]]
    """Parameter objects for the policy."""
    policyName: ReadOnly[NotRequired[str]]
    """Name of the policy."""

class MutatingAdmissionPolicyBinding(TypedDict):
    """Enables a MutatingAdmissionPolicy for a set of requests."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[MutatingAdmissionPolicyBindingSpec]
    """Policy, parameters and scope of the binding."""

class WebhookServiceReference(TypedDict):
    """A reference to the Service of a webhook."""

    name: ReadOnly[str]
    """Name of the Service."""
    namespace: ReadOnly[str]
    """Namespace of the Service."""
    path: ReadOnly[NotRequired[str]]
    """Path of the request's URL."""
    port: ReadOnly[int]
    """Port of the Service."""

class WebhookClientConfig(TypedDict):
    """How the API server connects to a webhook."""

    caBundle: ReadOnly[NotRequired[str]]
    """PEM-encoded CA certificates for verifying the webhook's server certificate."""
    service: ReadOnly[NotRequired[WebhookServiceReference]]
    """Service that serves the webhook. Set either this or `url`."""
    url: ReadOnly[NotRequired[str]]
    """HTTPS URL of the webhook. Set either this or `service`."""

class RuleWithOperations(TypedDict):
    """Matches requests by operation and resource."""

    apiGroups: ReadOnly[NotRequired[Sequence[str]]]
    """API groups to match. `*` matches all."""
    apiVersions: ReadOnly[NotRequired[Sequence[str]]]
    """API versions to match. `*` matches all."""
    operations: ReadOnly[NotRequired[Sequence[str]]]
    """Operations to match: CREATE, UPDATE, DELETE, CONNECT or `*`."""
    resources: ReadOnly[NotRequired[Sequence[str]]]
    """Resources such as `pods`, `pods/status`, `*/scale` or `*`."""
    scope: ReadOnly[Literal["", "*", "Cluster", "Namespaced"]]
    """Scope of the resources to match: Namespaced, Cluster or `*`."""

class MutatingWebhook(TypedDict):
    """A webhook that can modify objects before they are stored, and the requests that are sent to it."""

    admissionReviewVersions: ReadOnly[Sequence[str]]
    """AdmissionReview versions that the webhook accepts."""
    clientConfig: ReadOnly[WebhookClientConfig]
    """How to connect to the webhook."""
    failurePolicy: ReadOnly[Literal["", "Fail", "Ignore"]]
    """What to do if the call fails or times out: Fail the request, or Ignore the error."""
    matchConditions: ReadOnly[NotRequired[Sequence[MatchCondition]]]
    """CEL expressions that must all be true for the webhook to be called."""
    matchPolicy: ReadOnly[Literal["", "Equivalent", "Exact"]]
    """Exact matches only the listed API versions. Equivalent also matches other versions of the resource."""
    name: ReadOnly[str]
    """Fully qualified name of the webhook, such as `policy.example.com`."""
    namespaceSelector: ReadOnly[LabelSelector]
    """Selects by the labels of the object's namespace."""
    objectSelector: ReadOnly[LabelSelector]
    """Selects by the labels of the object."""
    rules: ReadOnly[NotRequired[Sequence[RuleWithOperations]]]
    """Operations and resources for which the webhook is called."""
    sideEffects: ReadOnly[str]
    """Whether the webhook has side effects: None or NoneOnDryRun."""
    timeoutSeconds: ReadOnly[int]
    """Timeout of a call, in seconds."""
    reinvocationPolicy: ReadOnly[Literal["", "IfNeeded", "Never"]]
    """IfNeeded calls the webhook again if later admission steps changed the object. Never calls it once."""

class MutatingWebhookConfiguration(TypedDict):
    """Registers admission webhooks that can modify objects before they are stored."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    webhooks: ReadOnly[NotRequired[Sequence[MutatingWebhook]]]
    """Webhooks to call, in order."""

class NamespaceSpec(TypedDict):
    """Desired state of a namespace."""

    finalizers: ReadOnly[NotRequired[Sequence[str]]]
    """Finalizers that must be removed before the namespace is deleted."""

class NamespaceCondition(TypedDict):
    """A status condition of a namespace."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type."""

class NamespaceStatus(TypedDict):
    """Observed state of a namespace."""

    conditions: ReadOnly[NotRequired[Sequence[NamespaceCondition]]]
    """Status conditions. During a deletion they show what is blocking it."""
    phase: ReadOnly[NotRequired[str]]
    """Active, or Terminating while the objects in the namespace are being deleted."""

class Namespace(TypedDict):
    """A scope for object names, access control and quotas. Deleting a namespace deletes all objects in it."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[NamespaceSpec]
    """Desired state of the namespace."""
    status: ReadOnly[NamespaceStatus]
    """Observed state of the namespace."""

class NetworkPolicyPort(TypedDict):
    """A port or port range."""

    endPort: ReadOnly[NotRequired[int]]
    """Last port of the range that starts at `port`, inclusive."""
    port: ReadOnly[NotRequired[int | str]]
    """Number or name of the port. If unset, all ports match."""
    protocol: ReadOnly[Literal["", "TCP", "UDP", "SCTP"]]
    """Transport protocol: TCP, UDP or SCTP."""

IPBlock = TypedDict("IPBlock", {
    "cidr": ReadOnly[str],
    "except": ReadOnly[NotRequired[Sequence[str]]],
})

class NetworkPolicyPeer(TypedDict):
    """The source or destination of allowed traffic: selected pods or an IP range."""

    ipBlock: ReadOnly[NotRequired[IPBlock]]
    """Range of IP addresses. Cannot be combined with the selectors."""
    namespaceSelector: ReadOnly[NotRequired[LabelSelector]]
    """Selects namespaces by label. All their pods match, unless `podSelector` restricts them."""
    podSelector: ReadOnly[NotRequired[LabelSelector]]
    """Selects pods by label. Without `namespaceSelector`, it applies to the policy's namespace."""

class NetworkPolicyEgressRule(TypedDict):
    """Allows outgoing traffic that matches both `to` and `ports`."""

    ports: ReadOnly[NotRequired[Sequence[NetworkPolicyPort]]]
    """Allowed destination ports. If empty, all ports are allowed."""
    to: ReadOnly[NotRequired[Sequence[NetworkPolicyPeer]]]
    """Allowed destinations. If empty, all destinations are allowed."""

NetworkPolicyIngressRule = TypedDict("NetworkPolicyIngressRule", {
    "from": ReadOnly[NotRequired[Sequence[NetworkPolicyPeer]]],
    "ports": ReadOnly[NotRequired[Sequence[NetworkPolicyPort]]],
})

class NetworkPolicySpec(TypedDict):
    """The pods that a NetworkPolicy applies to, and the traffic that it allows."""

    egress: ReadOnly[NotRequired[Sequence[NetworkPolicyEgressRule]]]
    """Rules that allow outgoing traffic from the selected pods."""
    ingress: ReadOnly[NotRequired[Sequence[NetworkPolicyIngressRule]]]
    """Rules that allow incoming traffic to the selected pods."""
    podSelector: ReadOnly[LabelSelector]
    """Selects the pods that the policy applies to. An empty selector matches all pods in the namespace."""
    policyTypes: ReadOnly[NotRequired[Sequence[Literal["Ingress", "Egress"]]]]
    """Directions in which the pods are isolated: Ingress, Egress or both. Traffic that no policy allows is blocked."""

class NetworkPolicy(TypedDict):
    """Restricts the network traffic of the selected pods."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[NetworkPolicySpec]
    """Selected pods and allowed traffic."""

class ConfigMapNodeConfigSource(TypedDict):
    """Deprecated. A ConfigMap with the host agent's configuration."""

    kubeletConfigKey: ReadOnly[str]
    """Key that contains the configuration."""
    name: ReadOnly[str]
    """Name of the ConfigMap."""
    namespace: ReadOnly[str]
    """Namespace of the ConfigMap."""
    resourceVersion: ReadOnly[NotRequired[str]]
    """Resource version of the ConfigMap."""
    uid: ReadOnly[NotRequired[str]]
    """UID of the ConfigMap."""

class NodeConfigSource(TypedDict):
    """Deprecated. The source of the host agent's configuration."""

    configMap: ReadOnly[NotRequired[ConfigMapNodeConfigSource]]
    """ConfigMap that contains the configuration."""

class Taint(TypedDict):
    """A mark on a node that repels pods without a matching toleration."""

    effect: ReadOnly[Literal["NoExecute", "NoSchedule", "PreferNoSchedule"]]
    """Effect on pods without a toleration: NoSchedule, PreferNoSchedule, or NoExecute, which also evicts running
    pods."""
    key: ReadOnly[str]
    """Key of the taint."""
    timeAdded: ReadOnly[NotRequired[str]]
    """When a NoExecute taint was added."""
    value: ReadOnly[NotRequired[str]]
    """Value of the taint."""

class NodeSpec(TypedDict):
    """Desired state of a node."""

    configSource: ReadOnly[NotRequired[NodeConfigSource]]
    """Deprecated and unused."""
    externalID: ReadOnly[NotRequired[str]]
    """Deprecated and unused."""
    podCIDR: ReadOnly[NotRequired[str]]
    """CIDR range for the IP addresses of the node's pods."""
    podCIDRs: ReadOnly[NotRequired[Sequence[str]]]
    """CIDR ranges for the IP addresses of the node's pods, one for each IP family."""
    providerID: ReadOnly[NotRequired[str]]
    """ID of the machine at its cloud provider."""
    taints: ReadOnly[NotRequired[Sequence[Taint]]]
    """Taints of the node. They repel pods that do not tolerate them."""
    unschedulable: ReadOnly[NotRequired[bool]]
    """Whether the node is cordoned. No new pods are scheduled on it, but existing pods keep running."""

class NodeAddress(TypedDict):
    """An address of a node."""

    address: ReadOnly[str]
    """IP address or host name."""
    type: ReadOnly[str]
    """Address type: Hostname, InternalIP, ExternalIP, InternalDNS or ExternalDNS."""

class NodeCondition(TypedDict):
    """A status condition of a node."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type, such as Ready, MemoryPressure or DiskPressure."""
    lastHeartbeatTime: ReadOnly[NotRequired[str]]
    """Time when the host agent last reported this condition."""

class NodeConfigStatus(TypedDict):
    """Deprecated. The status of the host agent's configuration."""

    active: ReadOnly[NotRequired[NodeConfigSource]]
    """Configuration in use."""
    assigned: ReadOnly[NotRequired[NodeConfigSource]]
    """Configuration that the agent should switch to."""
    error: ReadOnly[NotRequired[str]]
    """Error from applying the configuration."""
    lastKnownGood: ReadOnly[NotRequired[NodeConfigSource]]
    """Fallback configuration."""

class DaemonEndpoint(TypedDict):
    """A port that a daemon listens on."""

    Port: ReadOnly[int]
    """Number of the port."""

class NodeDaemonEndpoints(TypedDict):
    """Ports of the node's daemons."""

    kubeletEndpoint: ReadOnly[DaemonEndpoint]
    """Port of the host agent's HTTPS server."""

class NodeFeatures(TypedDict):
    """Features that the node's container runtime supports."""

    supplementalGroupsPolicy: ReadOnly[NotRequired[bool]]
    """Whether the runtime supports `supplementalGroupsPolicy`."""

class ContainerImage(TypedDict):
    """A container image that is present on a node."""

    names: ReadOnly[NotRequired[Sequence[str]]]
    """Tags and digests of the image."""
    sizeBytes: ReadOnly[NotRequired[int]]
    """Size of the image in bytes."""

class NodeSwapStatus(TypedDict):
    """The swap space of a node."""

    capacity: ReadOnly[NotRequired[int]]
    """Size in bytes."""

class NodeSystemInfo(TypedDict):
    """Identifiers and software versions of a node."""

    architecture: ReadOnly[str]
    """CPU architecture, such as `amd64`."""
    bootID: ReadOnly[str]
    """ID that changes at every boot."""
    containerRuntimeVersion: ReadOnly[str]
    """Runtime and version, such as `docker://28.1`."""
    kernelVersion: ReadOnly[str]
    """Version of the kernel."""
    kubeProxyVersion: ReadOnly[str]
    """Version of the service proxy."""
    kubeletVersion: ReadOnly[str]
    """Version of the host agent."""
    machineID: ReadOnly[str]
    """ID of the machine."""
    operatingSystem: ReadOnly[str]
    """Operating system."""
    osImage: ReadOnly[str]
    """Name of the distribution and its release."""
    swap: ReadOnly[NotRequired[NodeSwapStatus]]
    """Swap space of the machine."""
    systemUUID: ReadOnly[str]
    """UUID that the machine's firmware reports."""

class NodeRuntimeHandlerFeatures(TypedDict):
    """Features that a runtime handler supports."""

    recursiveReadOnlyMounts: ReadOnly[NotRequired[bool]]
    """Whether the handler supports recursive read-only mounts."""
    userNamespaces: ReadOnly[NotRequired[bool]]
    """Whether the handler supports user namespaces."""

class NodeRuntimeHandler(TypedDict):
    """A runtime handler of the node."""

    features: ReadOnly[NotRequired[NodeRuntimeHandlerFeatures]]
    """Features that the handler supports."""
    name: ReadOnly[str]
    """Name of the handler; empty for the default one."""

class AttachedVolume(TypedDict):
    """A volume attached to a node."""

    devicePath: ReadOnly[str]
    """Path of the device on the node."""
    name: ReadOnly[str]
    """Name of the volume."""

class NodeStatus(TypedDict):
    """Observed state of a node."""

    addresses: ReadOnly[NotRequired[Sequence[NodeAddress]]]
    """IP addresses and host names of the node."""
    allocatable: ReadOnly[NotRequired[Mapping[str, str]]]
    """Resources that are available for scheduling pods. Defaults to `capacity`."""
    capacity: ReadOnly[NotRequired[Mapping[str, str]]]
    """Total resources of the node."""
    conditions: ReadOnly[NotRequired[Sequence[NodeCondition]]]
    """Status conditions, such as Ready and MemoryPressure."""
    config: ReadOnly[NotRequired[NodeConfigStatus]]
    """Deprecated. Status of the host agent's configuration."""
    daemonEndpoints: ReadOnly[NodeDaemonEndpoints]
    """Ports of the node's daemons."""
    declaredFeatures: ReadOnly[NotRequired[Sequence[str]]]
    """Sorted names of the optional features that the host agent has."""
    features: ReadOnly[NotRequired[NodeFeatures]]
    """Features that the node's container runtime supports."""
    images: ReadOnly[NotRequired[Sequence[ContainerImage]]]
    """Container images that are present on the node."""
    nodeInfo: ReadOnly[NodeSystemInfo]
    """Identifiers and software versions of the node."""
    phase: ReadOnly[NotRequired[str]]
    """Deprecated and unused."""
    runtimeHandlers: ReadOnly[NotRequired[Sequence[NodeRuntimeHandler]]]
    """Runtime handlers of the node."""
    volumesAttached: ReadOnly[NotRequired[Sequence[AttachedVolume]]]
    """Volumes attached to the node."""
    volumesInUse: ReadOnly[NotRequired[Sequence[str]]]
    """Attachable volumes that are in use and must not be detached."""

class Node(TypedDict):
    """A machine that runs pods."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[NodeSpec]
    """Desired state of the node."""
    status: ReadOnly[NodeStatus]
    """Observed state of the node, reported by its host agent."""

class PersistentVolumeClaimCondition(TypedDict):
    """A status condition of a claim."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type."""
    lastProbeTime: ReadOnly[NotRequired[str]]
    """Time of the last probe of this condition."""

class ModifyVolumeStatus(TypedDict):
    """Progress of a change to the volume's attributes."""

    status: ReadOnly[str]
    """State of the change: Pending, InProgress or Infeasible."""
    targetVolumeAttributesClassName: ReadOnly[NotRequired[str]]
    """VolumeAttributesClass that is being applied."""

class PersistentVolumeClaimStatus(TypedDict):
    """Observed state of a claim."""

    accessModes: ReadOnly[NotRequired[Sequence[str]]]
    """Access modes that the volume supports."""
    allocatedResourceStatuses: ReadOnly[NotRequired[Mapping[str, str]]]
    """Progress of a resize, for each resource."""
    allocatedResources: ReadOnly[NotRequired[Mapping[str, str]]]
    """Storage that is allocated to the claim, including an expansion in progress."""
    capacity: ReadOnly[NotRequired[Mapping[str, str]]]
    """Actual size of the bound volume."""
    conditions: ReadOnly[NotRequired[Sequence[PersistentVolumeClaimCondition]]]
    """Status conditions."""
    currentVolumeAttributesClassName: ReadOnly[NotRequired[str]]
    """VolumeAttributesClass that currently applies to the volume."""
    modifyVolumeStatus: ReadOnly[NotRequired[ModifyVolumeStatus]]
    """Progress of a change to the volume's attributes."""
    phase: ReadOnly[NotRequired[str]]
    """Lifecycle phase: Pending, Bound or Lost."""

class PersistentVolumeClaim(TypedDict):
    """A request for storage. It binds to a PersistentVolume, and pods mount it by name."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[PersistentVolumeClaimSpec]
    """Requested storage."""
    status: ReadOnly[PersistentVolumeClaimStatus]
    """Observed state of the claim."""

class AzureFilePersistentVolumeSource(TypedDict):
    """An Azure Files share."""

    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretName: ReadOnly[str]
    """Secret that contains the storage account's name and key."""
    shareName: ReadOnly[str]
    """Name of the share."""
    secretNamespace: ReadOnly[NotRequired[str]]
    """Namespace of the Secret. Defaults to the claim's namespace."""

class SecretReference(TypedDict):
    """A reference to a Secret in any namespace."""

    name: ReadOnly[NotRequired[str]]
    """Name of the Secret."""
    namespace: ReadOnly[NotRequired[str]]
    """Namespace of the Secret."""

class CephFSPersistentVolumeSource(TypedDict):
    """A CephFS directory."""

    monitors: ReadOnly[Sequence[str]]
    """Addresses of the Ceph monitors."""
    path: ReadOnly[NotRequired[str]]
    """Directory to mount. Defaults to the root."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretFile: ReadOnly[NotRequired[str]]
    """File on the node with the user's key."""
    secretRef: ReadOnly[NotRequired[SecretReference]]
    """Secret that contains the credentials."""
    user: ReadOnly[NotRequired[str]]
    """User name for authentication."""

class CinderPersistentVolumeSource(TypedDict):
    """An OpenStack Cinder volume."""

    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretRef: ReadOnly[NotRequired[SecretReference]]
    """Secret that contains the credentials."""
    volumeID: ReadOnly[str]
    """ID of the disk."""

class CSIPersistentVolumeSource(TypedDict):
    """A volume that a CSI driver manages."""

    controllerExpandSecretRef: ReadOnly[NotRequired[SecretReference]]
    """Secret that the driver needs to expand the volume."""
    controllerPublishSecretRef: ReadOnly[NotRequired[SecretReference]]
    """Secret that the driver needs to attach the volume."""
    driver: ReadOnly[str]
    """Name of the driver."""
    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    nodeExpandSecretRef: ReadOnly[NotRequired[SecretReference]]
    """Secret that the driver needs to expand the filesystem."""
    nodePublishSecretRef: ReadOnly[NotRequired[SecretReference]]
    """Secret that the driver needs to mount the volume for a pod."""
    nodeStageSecretRef: ReadOnly[NotRequired[SecretReference]]
    """Secret that the driver needs to stage the volume on a node."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    volumeAttributes: ReadOnly[NotRequired[Mapping[str, str]]]
    """Driver-specific attributes of the volume."""
    volumeHandle: ReadOnly[str]
    """The driver's ID for the volume."""

class FlexPersistentVolumeSource(TypedDict):
    """A volume that an exec-based driver mounts."""

    driver: ReadOnly[str]
    """Name of the driver."""
    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    options: ReadOnly[NotRequired[Mapping[str, str]]]
    """Driver-specific parameters."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretRef: ReadOnly[NotRequired[SecretReference]]
    """Secret that contains the credentials."""

class GlusterfsPersistentVolumeSource(TypedDict):
    """A Gluster volume."""

    endpoints: ReadOnly[str]
    """Name of the Endpoints object that lists the servers."""
    path: ReadOnly[str]
    """Name of the Gluster volume."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    endpointsNamespace: ReadOnly[NotRequired[str]]
    """Namespace of the Endpoints object. Defaults to the claim's namespace."""

class ISCSIPersistentVolumeSource(TypedDict):
    """An iSCSI disk."""

    chapAuthDiscovery: ReadOnly[NotRequired[bool]]
    """Whether discovery uses CHAP."""
    chapAuthSession: ReadOnly[NotRequired[bool]]
    """Whether sessions use CHAP."""
    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    initiatorName: ReadOnly[NotRequired[str]]
    """iSCSI initiator name of the node."""
    iqn: ReadOnly[str]
    """iSCSI Qualified Name (IQN) of the target."""
    iscsiInterface: ReadOnly[str]
    """iSCSI interface to use."""
    lun: ReadOnly[int]
    """Logical unit number (LUN) on the target."""
    portals: ReadOnly[NotRequired[Sequence[str]]]
    """Additional portals of the target."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretRef: ReadOnly[NotRequired[SecretReference]]
    """Secret that contains the credentials."""
    targetPortal: ReadOnly[str]
    """Address of the target's portal."""

class LocalVolumeSource(TypedDict):
    """A directory or block device on one specific node."""

    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type to use if the path is a block device."""
    path: ReadOnly[str]
    """Path on the node."""

class VolumeNodeAffinity(TypedDict):
    """The nodes from which a volume is accessible."""

    required: ReadOnly[NotRequired[NodeSelector]]
    """Selector that a node must match to use the volume."""

class RBDPersistentVolumeSource(TypedDict):
    """A Ceph block device."""

    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    image: ReadOnly[str]
    """Name of the device's image."""
    keyring: ReadOnly[str]
    """File on the node with the user's keys."""
    monitors: ReadOnly[Sequence[str]]
    """Addresses of the Ceph monitors."""
    pool: ReadOnly[str]
    """RADOS pool that contains the image."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretRef: ReadOnly[NotRequired[SecretReference]]
    """Secret that contains the credentials."""
    user: ReadOnly[str]
    """User name for authentication."""

class ScaleIOPersistentVolumeSource(TypedDict):
    """A ScaleIO volume."""

    fsType: ReadOnly[str]
    """Filesystem type, such as `ext4`."""
    gateway: ReadOnly[str]
    """Address of the ScaleIO gateway."""
    protectionDomain: ReadOnly[NotRequired[str]]
    """Protection domain of the storage."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretRef: ReadOnly[NotRequired[SecretReference]]
    """Secret that contains the credentials."""
    sslEnabled: ReadOnly[NotRequired[bool]]
    """Whether to use TLS for the gateway."""
    storageMode: ReadOnly[str]
    """Provisioning mode: thick or thin."""
    storagePool: ReadOnly[NotRequired[str]]
    """Pool in the protection domain."""
    system: ReadOnly[str]
    """Name of the storage system."""
    volumeName: ReadOnly[NotRequired[str]]
    """Name of the volume."""

class StorageOSPersistentVolumeSource(TypedDict):
    """A StorageOS volume."""

    fsType: ReadOnly[NotRequired[str]]
    """Filesystem type, such as `ext4`."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the volume is mounted read-only."""
    secretRef: ReadOnly[NotRequired[ObjectReference]]
    """Secret that contains the credentials."""
    volumeName: ReadOnly[NotRequired[str]]
    """Name of the volume."""
    volumeNamespace: ReadOnly[NotRequired[str]]
    """StorageOS namespace of the volume."""

class PersistentVolumeSpec(TypedDict):
    """The capacity, source and access modes of a PersistentVolume."""

    accessModes: ReadOnly[NotRequired[Sequence[str]]]
    """Access modes that the volume supports."""
    awsElasticBlockStore: ReadOnly[NotRequired[AWSElasticBlockStoreVolumeSource]]
    """An AWS Elastic Block Store volume."""
    azureDisk: ReadOnly[NotRequired[AzureDiskVolumeSource]]
    """An Azure data disk."""
    azureFile: ReadOnly[NotRequired[AzureFilePersistentVolumeSource]]
    """An Azure Files share."""
    capacity: ReadOnly[NotRequired[Mapping[str, str]]]
    """Size of the volume."""
    cephfs: ReadOnly[NotRequired[CephFSPersistentVolumeSource]]
    """A CephFS directory."""
    cinder: ReadOnly[NotRequired[CinderPersistentVolumeSource]]
    """An OpenStack Cinder volume."""
    claimRef: ReadOnly[NotRequired[ObjectReference]]
    """Claim that the volume is bound to or reserved for."""
    csi: ReadOnly[NotRequired[CSIPersistentVolumeSource]]
    """A volume that a CSI driver manages."""
    fc: ReadOnly[NotRequired[FCVolumeSource]]
    """A Fibre Channel disk."""
    flexVolume: ReadOnly[NotRequired[FlexPersistentVolumeSource]]
    """A volume that an exec-based driver mounts."""
    flocker: ReadOnly[NotRequired[FlockerVolumeSource]]
    """A Flocker dataset."""
    gcePersistentDisk: ReadOnly[NotRequired[GCEPersistentDiskVolumeSource]]
    """A Google Compute Engine persistent disk."""
    glusterfs: ReadOnly[NotRequired[GlusterfsPersistentVolumeSource]]
    """A Gluster volume."""
    hostPath: ReadOnly[NotRequired[HostPathVolumeSource]]
    """A file or directory on whichever node runs the pod."""
    iscsi: ReadOnly[NotRequired[ISCSIPersistentVolumeSource]]
    """An iSCSI disk."""
    local: ReadOnly[NotRequired[LocalVolumeSource]]
    """A directory or block device on one specific node."""
    mountOptions: ReadOnly[NotRequired[Sequence[str]]]
    """Options for mounting the volume, such as `ro` or `nfsvers=4.1`."""
    nfs: ReadOnly[NotRequired[NFSVolumeSource]]
    """An NFS export."""
    nodeAffinity: ReadOnly[NotRequired[VolumeNodeAffinity]]
    """Nodes from which the volume is accessible. If unset, all nodes can use it."""
    persistentVolumeReclaimPolicy: ReadOnly[Literal["Delete", "Recycle", "Retain"]]
    """Reclaim policy for when the claim is deleted: Retain keeps the volume and its data, Delete removes both."""
    photonPersistentDisk: ReadOnly[NotRequired[PhotonPersistentDiskVolumeSource]]
    """A Photon Controller persistent disk."""
    portworxVolume: ReadOnly[NotRequired[PortworxVolumeSource]]
    """A Portworx volume."""
    quobyte: ReadOnly[NotRequired[QuobyteVolumeSource]]
    """A Quobyte volume."""
    rbd: ReadOnly[NotRequired[RBDPersistentVolumeSource]]
    """A Ceph block device."""
    scaleIO: ReadOnly[NotRequired[ScaleIOPersistentVolumeSource]]
    """A ScaleIO volume."""
    storageClassName: ReadOnly[NotRequired[str]]
    """StorageClass of the volume. Only claims of the same class can bind to it."""
    storageos: ReadOnly[NotRequired[StorageOSPersistentVolumeSource]]
    """A StorageOS volume."""
    volumeAttributesClassName: ReadOnly[NotRequired[str]]
    """Name of the VolumeAttributesClass for the volume."""
    volumeMode: ReadOnly[Literal["", "Block", "Filesystem"]]
    """Whether the volume is mounted as a Filesystem or used as a raw Block device."""
    vsphereVolume: ReadOnly[NotRequired[VsphereVirtualDiskVolumeSource]]
    """A vSphere virtual disk."""

class PersistentVolumeStatus(TypedDict):
    """Observed state of a volume."""

    lastPhaseTransitionTime: ReadOnly[NotRequired[str]]
    """When the phase last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    phase: ReadOnly[NotRequired[str]]
    """Lifecycle phase: Pending, Available, Bound, Released or Failed."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of a failure."""

class PersistentVolume(TypedDict):
    """A storage volume whose lifetime is independent of any pod. Pods use it through a PersistentVolumeClaim."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[PersistentVolumeSpec]
    """Capacity, source and access modes of the volume."""
    status: ReadOnly[PersistentVolumeStatus]
    """Observed state of the volume."""

class PluginFailure(TypedDict):
    """A call into a plugin that has failed, or that is overdue."""

    call: ReadOnly[str]
    """Name of the handler or method."""
    subject: ReadOnly[NotRequired[str]]
    """Object that the call was for, if any."""
    message: ReadOnly[str]
    """What went wrong."""
    since: ReadOnly[NotRequired[str]]
    """Time of the first failure."""

class ReportedPlugin(TypedDict):
    """One plugin of a process."""

    name: ReadOnly[str]
    """Name of the plugin."""
    state: ReadOnly[str]
    """One of loaded, skipped, failed and blocked."""
    distribution: ReadOnly[NotRequired[str]]
    """Package of a third-party plugin, or `file`. Absent for a built-in plugin."""
    version: ReadOnly[NotRequired[str]]
    """Version of that package."""
    reason: ReadOnly[NotRequired[str]]
    """Why the plugin is not loaded, or the last error of a loaded plugin."""
    drivers: ReadOnly[NotRequired[Sequence[str]]]
    """Registrations that the process uses, such as `runtimes/docker`."""
    volumeSources: ReadOnly[NotRequired[Sequence[str]]]
    """Volume sources and provisioners that its volume drivers serve."""
    failures: ReadOnly[NotRequired[Sequence[PluginFailure]]]
    """The latest calls that are overdue, or have failed in the last hour."""
    fromCluster: ReadOnly[NotRequired[bool]]
    """Whether it was installed with `windlass plugins install --cluster`."""

class PluginReportSpec(TypedDict):
    """A process and its plugins."""

    process: ReadOnly[str]
    """One of apiserver, manager and hostagent."""
    instance: ReadOnly[str]
    """Name of the agent's node, or host and port of another process."""
    version: ReadOnly[str]
    """Version of Windlass."""
    commit: ReadOnly[NotRequired[str]]
    """Abbreviated Git commit of Windlass, if it is known."""
    renewTime: ReadOnly[NotRequired[str]]
    """Time of the last renewal. Agents do not renew their reports."""
    plugins: ReadOnly[NotRequired[Sequence[ReportedPlugin]]]
    """Every plugin that the process has found."""

class PluginReport(TypedDict):
    """The plugins of one running process, written by that process."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[PluginReportSpec]
    """The process and its plugins."""

class PodDisruptionBudgetSpec(TypedDict):
    """The pods that a budget protects, and how many must stay available."""

    maxUnavailable: ReadOnly[NotRequired[int | str]]
    """Number or percentage of pods that can be unavailable after an eviction. Excludes `minAvailable`."""
    minAvailable: ReadOnly[NotRequired[int | str]]
    """Number or percentage of pods that must be available after an eviction. Excludes `maxUnavailable`."""
    selector: ReadOnly[NotRequired[LabelSelector]]
    """Selects the protected pods. An empty selector matches all pods in the namespace, and a missing one matches
    none."""
    unhealthyPodEvictionPolicy: ReadOnly[NotRequired[Literal["", "AlwaysAllow", "IfHealthyBudget"]]]
    """When running pods that are not ready can be evicted: IfHealthyBudget or AlwaysAllow."""

class PodDisruptionBudgetStatus(TypedDict):
    """Observed state of a PodDisruptionBudget. It can lag behind the pods."""

    conditions: ReadOnly[NotRequired[Sequence[Condition]]]
    """Status conditions, such as DisruptionAllowed."""
    currentHealthy: ReadOnly[int]
    """Number of pods that are ready and not being deleted."""
    desiredHealthy: ReadOnly[int]
    """Minimum number of healthy pods."""
    disruptedPods: ReadOnly[NotRequired[Mapping[str, str]]]
    """Pods whose eviction was accepted but whose deletion has not been observed yet, with the time of each eviction."""
    disruptionsAllowed: ReadOnly[int]
    """Number of pods that can be evicted now."""
    expectedPods: ReadOnly[int]
    """Total number of pods that the budget expects."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The latest `metadata.generation` that the controller has processed."""

class PodDisruptionBudget(TypedDict):
    """Limits how many pods of an application can be down because of evictions, for example during `kubectl drain`."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[PodDisruptionBudgetSpec]
    """Protected pods and their required availability."""
    status: ReadOnly[PodDisruptionBudgetStatus]
    """Observed state of the budget."""

class PodCondition(TypedDict):
    """A status condition of a pod."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type, such as PodScheduled, Initialized, ContainersReady or Ready."""
    lastProbeTime: ReadOnly[NotRequired[str]]
    """Time of the last probe of this condition."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The pod's `metadata.generation` when this condition was set."""

class ResourceHealth(TypedDict):
    """Health of one device."""

    health: ReadOnly[NotRequired[str]]
    """Healthy, Unhealthy or Unknown."""
    message: ReadOnly[NotRequired[str]]
    """The driver's explanation of the health."""
    resourceID: ReadOnly[str]
    """ID of the device."""

class ResourceStatus(TypedDict):
    """Health of the devices of one resource."""

    name: ReadOnly[str]
    """Name of the resource."""
    resources: ReadOnly[NotRequired[Sequence[ResourceHealth]]]
    """Health of each device."""

class ContainerStateRunning(TypedDict):
    """State of a running container."""

    startedAt: ReadOnly[NotRequired[str]]
    """When the container was last started."""

class ContainerStateTerminated(TypedDict):
    """State of a terminated container."""

    containerID: ReadOnly[NotRequired[str]]
    """ID of the terminated container, as `<runtime>://<id>`."""
    exitCode: ReadOnly[int]
    """Exit code of the container's main process."""
    finishedAt: ReadOnly[NotRequired[str]]
    """Time when the container terminated."""
    message: ReadOnly[NotRequired[str]]
    """Termination message of the container."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause, such as `Completed`, `Error` or `OOMKilled`."""
    signal: ReadOnly[NotRequired[int]]
    """Number of the signal that terminated the container, if any."""
    startedAt: ReadOnly[NotRequired[str]]
    """Time when the container started."""

class ContainerStateWaiting(TypedDict):
    """State of a container that is not running yet."""

    message: ReadOnly[NotRequired[str]]
    """Human-readable explanation of why the container is waiting."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause, such as `ContainerCreating` or `CrashLoopBackOff`."""

class ContainerState(TypedDict):
    """The state of a container. Only one field is set."""

    running: ReadOnly[NotRequired[ContainerStateRunning]]
    """Set while the container is running."""
    terminated: ReadOnly[NotRequired[ContainerStateTerminated]]
    """Set after the container has terminated."""
    waiting: ReadOnly[NotRequired[ContainerStateWaiting]]
    """Set while the container is waiting to start."""

class LinuxContainerUser(TypedDict):
    """User and groups of a container's first process on Linux."""

    gid: ReadOnly[int]
    """Primary GID."""
    supplementalGroups: ReadOnly[NotRequired[Sequence[int]]]
    """Supplemental GIDs."""
    uid: ReadOnly[int]
    """UID of the process."""

class ContainerUser(TypedDict):
    """User that a container's first process runs as."""

    linux: ReadOnly[NotRequired[LinuxContainerUser]]
    """The user on a Linux node."""

class ImageVolumeStatus(TypedDict):
    """Status of an image volume."""

    imageRef: ReadOnly[NotRequired[str]]
    """Digest of the mounted image."""

class VolumeStatus(TypedDict):
    """The part of a mount's status that depends on the type of the volume."""

    image: ReadOnly[NotRequired[ImageVolumeStatus]]
    """Set for an image volume."""

class VolumeMountStatus(TypedDict):
    """Status of a volume mount."""

    mountPath: ReadOnly[str]
    """Path in the container."""
    name: ReadOnly[str]
    """Name of the pod's volume."""
    readOnly: ReadOnly[NotRequired[bool]]
    """Whether the mount is read-only."""
    recursiveReadOnly: ReadOnly[NotRequired[str]]
    """Whether `readOnly` also applies to submounts."""
    volumeStatus: ReadOnly[NotRequired[VolumeStatus]]
    """Details of the mounted volume. Dropped, because its feature gate is off."""

class ContainerStatus(TypedDict):
    """Observed state of one container."""

    allocatedResources: ReadOnly[NotRequired[Mapping[str, str]]]
    """Resources that the node has allocated to the container."""
    allocatedResourcesStatus: ReadOnly[NotRequired[Sequence[ResourceStatus]]]
    """Health of the devices that are allocated to the container."""
    containerID: ReadOnly[NotRequired[str]]
    """ID of the container, as `<runtime>://<id>`."""
    image: ReadOnly[str]
    """Image that the container is running."""
    imageID: ReadOnly[str]
    """ID or digest of that image."""
    lastState: ReadOnly[ContainerState]
    """State of the previous instance of the container. It shows why the container was restarted."""
    name: ReadOnly[str]
    """Name of the container."""
    ready: ReadOnly[bool]
    """Whether the container passes its readiness probe."""
    resources: ReadOnly[NotRequired[ResourceRequirements]]
    """Requests and limits that currently apply to the container."""
    restartCount: ReadOnly[int]
    """Number of times that the container has been restarted."""
    started: ReadOnly[NotRequired[bool]]
    """Whether the container has started and passed its startup probe."""
    state: ReadOnly[ContainerState]
    """Current state of the container."""
    stopSignal: ReadOnly[NotRequired[str]]
    """Signal that stops the container."""
    user: ReadOnly[NotRequired[ContainerUser]]
    """User and groups of the container's first process."""
    volumeMounts: ReadOnly[NotRequired[Sequence[VolumeMountStatus]]]
    """Status of the container's volume mounts."""

class ContainerExtendedResourceRequest(TypedDict):
    """The request of a ResourceClaim that provides an extended resource of a container."""

    containerName: ReadOnly[str]
    """Name of the container."""
    requestName: ReadOnly[str]
    """Name of the request in the claim."""
    resourceName: ReadOnly[str]
    """Name of the extended resource."""

class PodExtendedResourceClaimStatus(TypedDict):
    """The ResourceClaim that was created for a pod's extended resources."""

    requestMappings: ReadOnly[Sequence[ContainerExtendedResourceRequest]]
    """The request for each resource."""
    resourceClaimName: ReadOnly[str]
    """Name of the generated ResourceClaim."""

class HostIP(TypedDict):
    """An IP address of the pod's node."""

    ip: ReadOnly[str]
    """The IPv4 or IPv6 address."""

class NodeAllocatableResourceClaimStatus(TypedDict):
    """The resources of the node, such as CPU, that a pod gets through a ResourceClaim."""

    containers: ReadOnly[NotRequired[Sequence[str]]]
    """Containers that use the claim."""
    resourceClaimName: ReadOnly[str]
    """Name of the ResourceClaim."""
    resources: ReadOnly[Mapping[str, str]]
    """Amount of each resource."""

class PodIP(TypedDict):
    """An IP address of the pod."""

    ip: ReadOnly[str]
    """The IPv4 or IPv6 address."""

class PodResourceClaimStatus(TypedDict):
    """The ResourceClaim that was created for an entry of `spec.resourceClaims`."""

    name: ReadOnly[str]
    """Name of the entry."""
    resourceClaimName: ReadOnly[NotRequired[str]]
    """Name of the generated ResourceClaim. Unset if none was needed."""

class PodStatus(TypedDict):
    """Observed state of a pod."""

    allocatedResources: ReadOnly[NotRequired[Mapping[str, str]]]
    """Requests that the node has allocated to the whole pod."""
    conditions: ReadOnly[NotRequired[Sequence[PodCondition]]]
    """Status conditions, such as PodScheduled and Ready."""
    containerStatuses: ReadOnly[NotRequired[Sequence[ContainerStatus]]]
    """Status of each application container."""
    ephemeralContainerStatuses: ReadOnly[NotRequired[Sequence[ContainerStatus]]]
    """Status of each ephemeral container."""
    extendedResourceClaimStatus: ReadOnly[NotRequired[PodExtendedResourceClaimStatus]]
    """ResourceClaim that provides the pod's extended resources."""
    hostIP: ReadOnly[NotRequired[str]]
    """Primary IP address of the pod's node."""
    hostIPs: ReadOnly[NotRequired[Sequence[HostIP]]]
    """IP addresses of the pod's node, one for each IP family."""
    initContainerStatuses: ReadOnly[NotRequired[Sequence[ContainerStatus]]]
    """Status of each init container."""
    message: ReadOnly[NotRequired[str]]
    """Human-readable explanation of the pod's state."""
    nodeAllocatableResourceClaimStatuses: ReadOnly[NotRequired[Sequence[NodeAllocatableResourceClaimStatus]]]
    """Resources of the node that come from claims. Dropped, because its feature gate is off."""
    nominatedNodeName: ReadOnly[NotRequired[str]]
    """Node on which other pods are being preempted for this pod."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The latest `metadata.generation` that the host agent has processed."""
    phase: ReadOnly[NotRequired[str]]
    """Lifecycle phase: Pending, Running, Succeeded, Failed or Unknown."""
    podIP: ReadOnly[NotRequired[str]]
    """Primary IP address of the pod."""
    podIPs: ReadOnly[NotRequired[Sequence[PodIP]]]
    """IP addresses of the pod, one for each IP family."""
    qosClass: ReadOnly[NotRequired[str]]
    """Quality of service class, derived from requests and limits: Guaranteed, Burstable or BestEffort."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the pod's state, such as `Evicted`."""
    resize: ReadOnly[NotRequired[str]]
    """Deprecated; use the conditions PodResizePending and PodResizeInProgress."""
    resourceClaimStatuses: ReadOnly[NotRequired[Sequence[PodResourceClaimStatus]]]
    """ResourceClaims that were created for the pod."""
    resources: ReadOnly[NotRequired[ResourceRequirements]]
    """Requests and limits that currently apply to the whole pod."""
    startTime: ReadOnly[NotRequired[str]]
    """Time when the host agent accepted the pod, before it pulled any images."""

class Pod(TypedDict):
    """A group of containers that run on one node and share a network namespace and volumes."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[PodSpec]
    """Desired state of the pod."""
    status: ReadOnly[PodStatus]
    """Observed state of the pod. Written by the node's host agent."""

class PodTemplate(TypedDict):
    """A pod template that is stored as its own object."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    template: ReadOnly[PodTemplateSpec]
    """The pod template."""

class PriorityClass(TypedDict):
    """A named priority that pods select with `priorityClassName`."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    description: ReadOnly[NotRequired[str]]
    """Free text that explains when to use the class."""
    globalDefault: ReadOnly[NotRequired[bool]]
    """Whether this class applies to pods that specify none."""
    preemptionPolicy: ReadOnly[Literal["", "Never", "PreemptLowerPriority"]]
    """Whether pods of this class can preempt lower-priority pods."""
    value: ReadOnly[int]
    """Priority value. Pods with higher values are scheduled first."""

class ExemptPriorityLevelConfiguration(TypedDict):
    """The concurrency shares of a priority level that has no limit."""

    lendablePercent: ReadOnly[int]
    """Percentage of its share that other levels can borrow. Windlass lends no seats."""
    nominalConcurrencyShares: ReadOnly[int]
    """Share of the server's concurrency, relative to other levels."""

class QueuingConfiguration(TypedDict):
    """The queuing parameters of a priority level."""

    handSize: ReadOnly[int]
    """Number of queues that one flow can use."""
    queueLengthLimit: ReadOnly[int]
    """Maximum number of waiting requests in each queue."""
    queues: ReadOnly[int]
    """Number of queues."""

class LimitResponse(TypedDict):
    """How requests above the concurrency limit are handled."""

    queuing: ReadOnly[NotRequired[QueuingConfiguration]]
    """Queuing parameters, for type Queue."""
    type: ReadOnly[Literal["Queue", "Reject"]]
    """Whether to Queue or Reject the requests."""

class LimitedPriorityLevelConfiguration(TypedDict):
    """The concurrency limits of a priority level."""

    borrowingLimitPercent: ReadOnly[NotRequired[int]]
    """Concurrency that the level can borrow from others, as a percentage of its own."""
    lendablePercent: ReadOnly[int]
    """Percentage of its share that other levels can borrow. Windlass lends no seats."""
    limitResponse: ReadOnly[LimitResponse]
    """How requests above the concurrency limit are handled."""
    nominalConcurrencyShares: ReadOnly[int]
    """Share of the server's concurrency, relative to other levels."""

class PriorityLevelConfigurationSpec(TypedDict):
    """The concurrency settings of a priority level."""

    exempt: ReadOnly[NotRequired[ExemptPriorityLevelConfiguration]]
    """Settings for type Exempt."""
    limited: ReadOnly[NotRequired[LimitedPriorityLevelConfiguration]]
    """Settings for type Limited."""
    type: ReadOnly[Literal["Exempt", "Limited"]]
    """Whether the level is Limited or Exempt from limits."""

class PriorityLevelConfigurationCondition(TypedDict):
    """A status condition of a priority level."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[NotRequired[str]]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[NotRequired[str]]
    """Condition type."""

class PriorityLevelConfigurationStatus(TypedDict):
    """Observed state of a priority level."""

    conditions: ReadOnly[NotRequired[Sequence[PriorityLevelConfigurationCondition]]]
    """Status conditions."""

class PriorityLevelConfiguration(TypedDict):
    """Defines a priority level's share of API server concurrency."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[PriorityLevelConfigurationSpec]
    """Concurrency settings of the level."""
    status: ReadOnly[PriorityLevelConfigurationStatus]
    """Observed state of the priority level."""

class ReleaseUser(TypedDict):
    """Who has made a release."""

    name: ReadOnly[NotRequired[str]]
    """Name of the user."""

class ReleaseSpec(TypedDict):
    """What was released."""

    application: ReadOnly[NotRequired[str]]
    """Name of the ApplySet, or one that is derived from the files."""
    number: ReadOnly[NotRequired[int]]
    """Counts the application's releases from 1."""
    user: ReadOnly[NotRequired[ReleaseUser]]
    """Who has made the release."""
    commit: ReadOnly[NotRequired[str]]
    """The commit of the files, as the client has reported it."""
    images: ReadOnly[NotRequired[Sequence[str]]]
    """The images of the workloads."""
    rollbackTo: ReadOnly[NotRequired[int]]
    """The number of the release that this one has restored."""
    isAnonymous: ReadOnly[NotRequired[bool]]
    """True if the files had no ApplySet. Such a history is the first to be deleted at a limit."""
    contentBytes: ReadOnly[NotRequired[int]]
    """Size of the content."""

class ReleaseStatus(TypedDict):
    """How far a release has come."""

    phase: ReadOnly[NotRequired[str]]
    """One of Running, Undoing, Waiting, Applied, Ready, Failed and Undone."""
    message: ReadOnly[NotRequired[str]]
    """Why the release has failed."""
    step: ReadOnly[NotRequired[int]]
    """Index of the current step."""
    renewals: ReadOnly[NotRequired[int]]
    """Grows while an API server works on the release."""

class Release(TypedDict):
    """The record of an apply that has changed something. Deleting it stops a release that is in progress."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[NotRequired[ReleaseSpec]]
    """What was released."""
    status: ReadOnly[NotRequired[ReleaseStatus]]
    """How far the release has come."""

class ReplicaSetSpec(TypedDict):
    """Desired state of a ReplicaSet."""

    minReadySeconds: ReadOnly[NotRequired[int]]
    """Seconds that a new pod must stay ready before it counts as available."""
    replicas: ReadOnly[int]
    """Desired number of pods."""
    selector: ReadOnly[LabelSelector]
    """Selects the managed pods. It must match the template's labels. Immutable."""
    template: ReadOnly[PodTemplateSpec]
    """Template for the pods."""

class ReplicaSetCondition(TypedDict):
    """A status condition of a ReplicaSet."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type."""

class ReplicaSetStatus(TypedDict):
    """Observed state of a ReplicaSet."""

    availableReplicas: ReadOnly[NotRequired[int]]
    """Number of pods that have been ready for `minReadySeconds`."""
    conditions: ReadOnly[NotRequired[Sequence[ReplicaSetCondition]]]
    """Status conditions."""
    fullyLabeledReplicas: ReadOnly[NotRequired[int]]
    """Number of pods that have all the labels of the template."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The latest `metadata.generation` that the controller has processed."""
    readyReplicas: ReadOnly[NotRequired[int]]
    """Number of ready pods."""
    replicas: ReadOnly[int]
    """Number of pods, excluding those that have terminated."""
    terminatingReplicas: ReadOnly[NotRequired[int]]
    """Number of pods that are being deleted."""

class ReplicaSet(TypedDict):
    """Keeps a number of identical pods running. Usually managed by a Deployment."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[ReplicaSetSpec]
    """Desired state of the ReplicaSet."""
    status: ReadOnly[ReplicaSetStatus]
    """Observed state of the ReplicaSet."""

class ReplicationControllerSpec(TypedDict):
    """Desired state of a ReplicationController."""

    minReadySeconds: ReadOnly[NotRequired[int]]
    """Seconds that a new pod must stay ready before it counts as available."""
    replicas: ReadOnly[int]
    """Desired number of pods."""
    selector: ReadOnly[NotRequired[Mapping[str, str]]]
    """Labels that the managed pods must have. Defaults to the template's labels."""
    template: ReadOnly[NotRequired[PodTemplateSpec]]
    """Template for the pods."""

class ReplicationControllerCondition(TypedDict):
    """A status condition of a ReplicationController."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type."""

class ReplicationControllerStatus(TypedDict):
    """Observed state of a ReplicationController."""

    availableReplicas: ReadOnly[NotRequired[int]]
    """Number of pods that have been ready for `minReadySeconds`."""
    conditions: ReadOnly[NotRequired[Sequence[ReplicationControllerCondition]]]
    """Status conditions."""
    fullyLabeledReplicas: ReadOnly[NotRequired[int]]
    """Number of pods that have all the labels of the template."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The latest `metadata.generation` that the controller has processed."""
    readyReplicas: ReadOnly[NotRequired[int]]
    """Number of ready pods."""
    replicas: ReadOnly[int]
    """Number of pods, excluding those that have terminated."""

class ReplicationController(TypedDict):
    """Keeps a number of identical pods running. Prefer a Deployment for new workloads."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[ReplicationControllerSpec]
    """Desired state of the ReplicationController."""
    status: ReadOnly[ReplicationControllerStatus]
    """Observed state of the ReplicationController."""

class DeviceClaimConfiguration(TypedDict):
    """Driver parameters for some of a claim's requests."""

    opaque: ReadOnly[NotRequired[OpaqueDeviceConfiguration]]
    """Parameters for one driver."""
    requests: ReadOnly[NotRequired[Sequence[str]]]
    """Requests that the configuration applies to, as `request` or `request/subrequest`. If empty, all of them."""

class DeviceConstraint(TypedDict):
    """A condition across the devices that are allocated for a claim."""

    distinctAttribute: ReadOnly[NotRequired[str]]
    """Attribute in which the devices must all differ."""
    matchAttribute: ReadOnly[NotRequired[str]]
    """Attribute, with its domain, in which the devices must all agree."""
    requests: ReadOnly[NotRequired[Sequence[str]]]
    """Requests that the constraint applies to, as `request` or `request/subrequest`. If empty, all of them."""

class CapacityRequirements(TypedDict):
    """The share of a device's capacity that a request needs."""

    requests: ReadOnly[NotRequired[Mapping[str, str]]]
    """Amounts by the name of the capacity."""

class DeviceToleration(TypedDict):
    """Allows a request to use devices that have a matching taint."""

    effect: ReadOnly[NotRequired[Literal["NoExecute", "NoSchedule", "None"]]]
    """Effect of the taint. If empty, any effect matches."""
    key: ReadOnly[NotRequired[str]]
    """Key of the taint. If empty, any key matches."""
    operator: ReadOnly[Literal["Equal", "Exists"]]
    """Equal compares the value. Exists accepts any."""
    tolerationSeconds: ReadOnly[NotRequired[int]]
    """How long a NoExecute taint is tolerated. If unset, forever."""
    value: ReadOnly[NotRequired[str]]
    """Value of the taint, for the operator Equal."""

class ExactDeviceRequest(TypedDict):
    """A request for devices of one class."""

    allocationMode: ReadOnly[Literal["All", "ExactCount"]]
    """ExactCount requests `count` devices. All requests every matching device of a pool."""
    capacity: ReadOnly[NotRequired[CapacityRequirements]]
    """The share of each device that is needed."""
    count: ReadOnly[NotRequired[int]]
    """Number of devices, for the mode ExactCount. Defaults to 1."""
    deviceClassName: ReadOnly[str]
    """DeviceClass of the devices."""
    selectors: ReadOnly[NotRequired[Sequence[DeviceSelector]]]
    """Conditions on the devices, beyond those of the class."""
    tolerations: ReadOnly[NotRequired[Sequence[DeviceToleration]]]
    """Taints that the devices may have."""
    adminAccess: ReadOnly[NotRequired[bool]]
    """Whether the devices are claimed for monitoring or maintenance, even while they are in use."""

class DeviceSubRequest(TypedDict):
    """One of the alternatives that can satisfy a request."""

    allocationMode: ReadOnly[Literal["All", "ExactCount"]]
    """ExactCount requests `count` devices. All requests every matching device of a pool."""
    capacity: ReadOnly[NotRequired[CapacityRequirements]]
    """The share of each device that is needed."""
    count: ReadOnly[NotRequired[int]]
    """Number of devices, for the mode ExactCount. Defaults to 1."""
    deviceClassName: ReadOnly[str]
    """DeviceClass of the devices."""
    selectors: ReadOnly[NotRequired[Sequence[DeviceSelector]]]
    """Conditions on the devices, beyond those of the class."""
    tolerations: ReadOnly[NotRequired[Sequence[DeviceToleration]]]
    """Taints that the devices may have."""
    name: ReadOnly[str]
    """Name of the alternative, unique in its request."""

class DeviceRequest(TypedDict):
    """A named request for devices. It has either `exactly` or `firstAvailable`."""

    exactly: ReadOnly[NotRequired[ExactDeviceRequest]]
    """The devices that are needed."""
    firstAvailable: ReadOnly[NotRequired[Sequence[DeviceSubRequest]]]
    """Alternatives, in order of preference."""
    name: ReadOnly[str]
    """Name by which containers and constraints refer to it."""

class DeviceClaim(TypedDict):
    """The devices that a claim needs."""

    config: ReadOnly[NotRequired[Sequence[DeviceClaimConfiguration]]]
    """Driver parameters for the devices."""
    constraints: ReadOnly[NotRequired[Sequence[DeviceConstraint]]]
    """Conditions across the devices."""
    requests: ReadOnly[NotRequired[Sequence[DeviceRequest]]]
    """Requests that must all be satisfied."""

class ResourceClaimSpec(TypedDict):
    """What a claim requests."""

    devices: ReadOnly[DeviceClaim]
    """The requested devices."""

class DeviceAllocationConfiguration(TypedDict):
    """Driver parameters that were copied from a class or from the claim."""

    opaque: ReadOnly[NotRequired[OpaqueDeviceConfiguration]]
    """Parameters for one driver."""
    requests: ReadOnly[NotRequired[Sequence[str]]]
    """Requests that the configuration applies to, as `request` or `request/subrequest`. If empty, all of them."""
    source: ReadOnly[Literal["FromClaim", "FromClass"]]
    """Origin of the parameters: FromClass or FromClaim."""

class DeviceRequestAllocationResult(TypedDict):
    """A device that is allocated for a request."""

    device: ReadOnly[str]
    """Name of the device in its pool."""
    driver: ReadOnly[str]
    """Name of the device's driver."""
    pool: ReadOnly[str]
    """Name of the device's pool."""
    shareID: ReadOnly[NotRequired[str]]
    """Identifies one share of a device that is allocated several times."""
    adminAccess: ReadOnly[NotRequired[bool]]
    """Whether the device is allocated for monitoring or maintenance."""
    bindingConditions: ReadOnly[NotRequired[Sequence[str]]]
    """Conditions that must be true before the pod is bound."""
    bindingFailureConditions: ReadOnly[NotRequired[Sequence[str]]]
    """Conditions that cancel the binding of the pod."""
    consumedCapacity: ReadOnly[NotRequired[Mapping[str, str]]]
    """The share of the device's capacity that is allocated."""
    request: ReadOnly[str]
    """The request that the device is for, as `request` or `request/subrequest`."""
    tolerations: ReadOnly[NotRequired[Sequence[DeviceToleration]]]
    """The request's tolerations at the time of the allocation."""

class DeviceAllocationResult(TypedDict):
    """The allocated devices and their configuration."""

    config: ReadOnly[NotRequired[Sequence[DeviceAllocationConfiguration]]]
    """Driver parameters of the classes and the claim."""
    results: ReadOnly[NotRequired[Sequence[DeviceRequestAllocationResult]]]
    """The allocated devices."""

class AllocationResult(TypedDict):
    """What was allocated for a claim."""

    allocationTimestamp: ReadOnly[NotRequired[str]]
    """Time of the allocation."""
    devices: ReadOnly[DeviceAllocationResult]
    """The allocated devices."""
    nodeSelector: ReadOnly[NotRequired[NodeSelector]]
    """Nodes that can use the devices. If unset, all can."""

class NetworkDeviceData(TypedDict):
    """The interface of an allocated network device."""

    hardwareAddress: ReadOnly[NotRequired[str]]
    """Hardware address, such as a MAC address."""
    interfaceName: ReadOnly[NotRequired[str]]
    """Name of the interface."""
    ips: ReadOnly[NotRequired[Sequence[str]]]
    """Addresses of the interface, with their prefix lengths."""

class AllocatedDeviceStatus(TypedDict):
    """What a driver reports about an allocated device."""

    device: ReadOnly[str]
    """Name of the device in its pool."""
    driver: ReadOnly[str]
    """Name of the device's driver."""
    pool: ReadOnly[str]
    """Name of the device's pool."""
    shareID: ReadOnly[NotRequired[str]]
    """Identifies one share of a device that is allocated several times."""
    conditions: ReadOnly[NotRequired[Sequence[Condition]]]
    """State of the device."""
    data: ReadOnly[NotRequired[Any]]
    """Any JSON object of at most 10 KiB."""
    networkData: ReadOnly[NotRequired[NetworkDeviceData]]
    """Details of a network device."""

class ResourceClaimConsumerReference(TypedDict):
    """An object in the claim's namespace that uses the claim, usually a pod."""

    apiGroup: ReadOnly[NotRequired[str]]
    """API group of the object. Empty for the core group."""
    name: ReadOnly[str]
    """Name of the object."""
    resource: ReadOnly[str]
    """Resource of the object, such as `pods`."""
    uid: ReadOnly[str]
    """UID of the object."""

class ResourceClaimStatus(TypedDict):
    """The allocation of a claim, and its users."""

    allocation: ReadOnly[NotRequired[AllocationResult]]
    """Set when devices have been allocated."""
    devices: ReadOnly[NotRequired[Sequence[AllocatedDeviceStatus]]]
    """What the drivers report about the allocated devices."""
    reservedFor: ReadOnly[NotRequired[Sequence[ResourceClaimConsumerReference]]]
    """Objects that may use the devices."""

class ResourceClaim(TypedDict):
    """A request for devices that pods can use. The scheduler allocates them."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[ResourceClaimSpec]
    """What the claim requests. Immutable."""
    status: ReadOnly[ResourceClaimStatus]
    """The allocated devices, and who uses them."""

class ResourceClaimTemplateSpec(TypedDict):
    """The content of the claims that are created from a template."""

    metadata: ReadOnly[ObjectMeta]
    """Labels and annotations for the created claims."""
    spec: ReadOnly[ResourceClaimSpec]
    """Spec for the created claims."""

class ResourceClaimTemplate(TypedDict):
    """Describes a ResourceClaim of which each pod needs its own."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[ResourceClaimTemplateSpec]
    """The claim to create. Immutable."""

class ScopedResourceSelectorRequirement(TypedDict):
    """A requirement on one quota scope."""

    operator: ReadOnly[str]
    """Comparison to apply: In, NotIn, Exists or DoesNotExist."""
    scopeName: ReadOnly[str]
    """Name of the scope, such as PriorityClass."""
    values: ReadOnly[NotRequired[Sequence[str]]]
    """Values for In and NotIn."""

class ScopeSelector(TypedDict):
    """Selects the objects that a quota counts, by scope."""

    matchExpressions: ReadOnly[NotRequired[Sequence[ScopedResourceSelectorRequirement]]]
    """Scope requirements. All must be met."""

class ResourceQuotaSpec(TypedDict):
    """The limits and scopes of a ResourceQuota."""

    hard: ReadOnly[NotRequired[Mapping[str, str]]]
    """Maximum total for each resource, such as `requests.cpu` or `pods`."""
    scopeSelector: ReadOnly[NotRequired[ScopeSelector]]
    """Restricts the quota to objects that meet these scope requirements."""
    scopes: ReadOnly[NotRequired[Sequence[str]]]
    """Restricts the quota to objects that match all of these scopes, such as BestEffort."""

class ResourceQuotaStatus(TypedDict):
    """The enforced limits and the current usage of a ResourceQuota."""

    hard: ReadOnly[NotRequired[Mapping[str, str]]]
    """Limits that are currently enforced."""
    used: ReadOnly[NotRequired[Mapping[str, str]]]
    """Current usage of each resource in the namespace."""

class ResourceQuota(TypedDict):
    """Limits the total resource usage and the number of objects in a namespace."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[ResourceQuotaSpec]
    """Limits to enforce."""
    status: ReadOnly[ResourceQuotaStatus]
    """Enforced limits and current usage."""

DeviceAttribute = TypedDict("DeviceAttribute", {
    "bool": ReadOnly[NotRequired[bool]],
    "bools": ReadOnly[NotRequired[Sequence[bool]]],
    "int": ReadOnly[NotRequired[int]],
    "ints": ReadOnly[NotRequired[Sequence[int]]],
    "string": ReadOnly[NotRequired[str]],
    "strings": ReadOnly[NotRequired[Sequence[str]]],
    "version": ReadOnly[NotRequired[str]],
    "versions": ReadOnly[NotRequired[Sequence[str]]],
})

class CapacityRequestPolicyRange(TypedDict):
    """A range of amounts that can be requested."""

    max: ReadOnly[NotRequired[str]]
    """Largest amount."""
    min: ReadOnly[str]
    """Smallest amount."""
    step: ReadOnly[NotRequired[str]]
    """Distance between two valid amounts."""

class CapacityRequestPolicy(TypedDict):
    """The amounts of a shared device's capacity that can be requested."""

    default: ReadOnly[NotRequired[str]]
    """Amount for a request that gives none."""
    validRange: ReadOnly[NotRequired[CapacityRequestPolicyRange]]
    """The valid amounts as a range."""
    validValues: ReadOnly[NotRequired[Sequence[str]]]
    """The valid amounts as a list, in ascending order."""

class DeviceCapacity(TypedDict):
    """How much of a resource, such as memory, a device has."""

    requestPolicy: ReadOnly[NotRequired[CapacityRequestPolicy]]
    """The shares that can be requested."""
    value: ReadOnly[str]
    """The total amount."""

class Counter(TypedDict):
    """An amount of a resource that several devices draw on."""

    value: ReadOnly[str]
    """The amount."""

class DeviceCounterConsumption(TypedDict):
    """What a device takes from a counter set when it is allocated."""

    counterSet: ReadOnly[str]
    """Name of the counter set."""
    counters: ReadOnly[Mapping[str, Counter]]
    """The consumed amounts by name."""

class NodeAllocatableResourceMapping(TypedDict):
    """How much of a node's own resource, such as CPU, an allocated device stands for."""

    allocationMultiplier: ReadOnly[NotRequired[str]]
    """Amount for each device, or for each unit of the capacity."""
    capacityKey: ReadOnly[NotRequired[str]]
    """The capacity whose consumption counts."""

class DeviceTaint(TypedDict):
    """Keeps claims that do not tolerate it away from a device."""

    effect: ReadOnly[Literal["NoExecute", "NoSchedule", "None"]]
    """NoSchedule, NoExecute to also evict pods, or None to only inform."""
    key: ReadOnly[str]
    """Key of the taint."""
    timeAdded: ReadOnly[NotRequired[str]]
    """Time when the taint was added. Defaults to that of the write."""
    value: ReadOnly[NotRequired[str]]
    """Value of the taint."""

class Device(TypedDict):
    """One device, with the properties by which claims select it."""

    allNodes: ReadOnly[NotRequired[bool]]
    """Whether every node can use the device."""
    allowMultipleAllocations: ReadOnly[NotRequired[bool]]
    """Whether several requests can share the device."""
    attributes: ReadOnly[NotRequired[Mapping[str, DeviceAttribute]]]
    """Properties of the device by name."""
    bindingConditions: ReadOnly[NotRequired[Sequence[str]]]
    """Conditions that must be true before a pod is bound."""
    bindingFailureConditions: ReadOnly[NotRequired[Sequence[str]]]
    """Conditions that cancel the binding of a pod."""
    bindsToNode: ReadOnly[NotRequired[bool]]
    """Whether an allocation is limited to the node that was chosen for it."""
    capacity: ReadOnly[NotRequired[Mapping[str, DeviceCapacity]]]
    """Resources of the device by name."""
    consumesCounters: ReadOnly[NotRequired[Sequence[DeviceCounterConsumption]]]
    """What the device takes from shared counters."""
    name: ReadOnly[str]
    """Name of the device, unique in its pool."""
    nodeAllocatableResourceMappings: ReadOnly[NotRequired[Mapping[str, NodeAllocatableResourceMapping]]]
    """The node's resources that the device uses. Dropped, because its feature gate is off."""
    nodeName: ReadOnly[NotRequired[str]]
    """The node that has the device."""
    nodeSelector: ReadOnly[NotRequired[NodeSelector]]
    """Nodes that can use the device."""
    taints: ReadOnly[NotRequired[Sequence[DeviceTaint]]]
    """Taints of the device."""

class ResourcePool(TypedDict):
    """The pool that a slice is a part of."""

    generation: ReadOnly[int]
    """Version of the pool. Only slices with the highest one count."""
    name: ReadOnly[str]
    """Name of the pool, often that of a node. Immutable."""
    resourceSliceCount: ReadOnly[int]
    """Number of slices in this version of the pool."""

class CounterSet(TypedDict):
    """Resources that the partitions of one physical device share."""

    counters: ReadOnly[Mapping[str, Counter]]
    """The available amounts by name."""
    name: ReadOnly[str]
    """Name of the set."""

class ResourceSliceSpec(TypedDict):
    """The devices of a slice, and the nodes that can use them."""

    allNodes: ReadOnly[NotRequired[bool]]
    """Whether every node can use the devices."""
    devices: ReadOnly[NotRequired[Sequence[Device]]]
    """The devices."""
    driver: ReadOnly[str]
    """Name of the devices' driver. Immutable."""
    nodeName: ReadOnly[NotRequired[str]]
    """The node that has the devices. Immutable."""
    nodeSelector: ReadOnly[NotRequired[NodeSelector]]
    """Nodes that can use the devices. It has exactly one term."""
    perDeviceNodeSelection: ReadOnly[NotRequired[bool]]
    """Whether each device names its own nodes."""
    pool: ReadOnly[ResourcePool]
    """The pool that the devices belong to."""
    sharedCounters: ReadOnly[NotRequired[Sequence[CounterSet]]]
    """Resources that several of the devices draw on."""

class ResourceSlice(TypedDict):
    """Devices that a driver publishes for ResourceClaims."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[ResourceSliceSpec]
    """The published devices."""

class RoleBinding(TypedDict):
    """Grants a Role or ClusterRole to subjects within one namespace."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    roleRef: ReadOnly[RoleRef]
    """Role or ClusterRole to grant. Immutable."""
    subjects: ReadOnly[NotRequired[Sequence[Subject]]]
    """Users, groups and service accounts that receive the permissions."""

class Role(TypedDict):
    """A set of permissions within one namespace. A RoleBinding grants it."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    rules: ReadOnly[NotRequired[Sequence[PolicyRule]]]
    """Permissions of the role."""

class Overhead(TypedDict):
    """The resource overhead of a RuntimeClass."""

    podFixed: ReadOnly[NotRequired[Mapping[str, str]]]
    """Resources that each pod uses in addition to its containers."""

class Scheduling(TypedDict):
    """Scheduling constraints that direct pods to nodes with this runtime."""

    nodeSelector: ReadOnly[NotRequired[Mapping[str, str]]]
    """Labels of the nodes that support the class. They are merged into each pod's `nodeSelector`."""
    tolerations: ReadOnly[NotRequired[Sequence[Toleration]]]
    """Tolerations that are added to each pod."""

class RuntimeClass(TypedDict):
    """A container runtime configuration that pods select with `runtimeClassName`."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    handler: ReadOnly[str]
    """Name of the runtime handler on the node, such as `runc`."""
    overhead: ReadOnly[NotRequired[Overhead]]
    """Resource overhead of each pod of this class."""
    scheduling: ReadOnly[NotRequired[Scheduling]]
    """Constraints that direct pods to nodes with this runtime."""

class Secret(TypedDict):
    """Confidential data, such as passwords or keys, that pods can read as environment variables or files."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    data: ReadOnly[NotRequired[Mapping[str, str]]]
    """Values by key, encoded in base64."""
    immutable: ReadOnly[NotRequired[bool]]
    """If true, the data cannot be updated. To change it, delete and recreate the object."""
    stringData: ReadOnly[NotRequired[Mapping[str, str]]]
    """Plain-text values by key. Write-only: the server encodes them and merges them into `data`."""
    type: ReadOnly[str]
    """Type of the Secret, such as `Opaque` or `kubernetes.io/tls`. It determines the required keys."""

class ServiceAccount(TypedDict):
    """An identity that pods use to authenticate to the API server."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    automountServiceAccountToken: ReadOnly[NotRequired[bool]]
    """Whether pods get a token for this account by default. A pod can override it."""
    imagePullSecrets: ReadOnly[NotRequired[Sequence[LocalObjectReference]]]
    """Registry credentials that are added to pods without their own `imagePullSecrets`."""
    secrets: ReadOnly[NotRequired[Sequence[ObjectReference]]]
    """Secrets that pods with this account can use."""

class ServiceCIDRSpec(TypedDict):
    """The address ranges of a ServiceCIDR."""

    cidrs: ReadOnly[NotRequired[Sequence[str]]]
    """One range, or one of each IP family. A second one can be added later."""

class ServiceCIDRStatus(TypedDict):
    """The state of a ServiceCIDR."""

    conditions: ReadOnly[NotRequired[Sequence[Condition]]]
    """The condition Ready is true if cluster IPs come from the ranges."""

class ServiceCIDR(TypedDict):
    """Address ranges for cluster IPs. Windlass uses only those of the object `kubernetes`, which it maintains."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[ServiceCIDRSpec]
    """The ranges."""
    status: ReadOnly[ServiceCIDRStatus]
    """Whether the ranges are in use."""

class ServicePort(TypedDict):
    """A port that a Service exposes."""

    appProtocol: ReadOnly[NotRequired[str]]
    """Application protocol of the port, such as `http`. It is a hint for proxies."""
    name: ReadOnly[NotRequired[str]]
    """Name of the port. Required if there is more than one port."""
    nodePort: ReadOnly[NotRequired[int]]
    """Port on every node that forwards to this port, for types NodePort and LoadBalancer. Allocated if unset."""
    port: ReadOnly[int]
    """Port on which clients reach the Service."""
    protocol: ReadOnly[Literal["TCP", "UDP", "SCTP"]]
    """Transport protocol: TCP, UDP or SCTP."""
    targetPort: ReadOnly[int | str]
    """Number or name of the pod port that receives the traffic. Defaults to `port`."""

class ClientIPConfig(TypedDict):
    """Settings for session affinity by client IP address."""

    timeoutSeconds: ReadOnly[NotRequired[int]]
    """Seconds of inactivity after which a client's affinity expires."""

class SessionAffinityConfig(TypedDict):
    """Settings for session affinity."""

    clientIP: ReadOnly[NotRequired[ClientIPConfig]]
    """Settings for `sessionAffinity: ClientIP`."""

class ServiceSpec(TypedDict):
    """Desired state of a Service."""

    allocateLoadBalancerNodePorts: ReadOnly[NotRequired[bool]]
    """Whether node ports are allocated for a Service of type LoadBalancer."""
    clusterIP: ReadOnly[NotRequired[str]]
    """Virtual IP address of the Service, allocated if unset. `None` creates a headless Service."""
    clusterIPs: ReadOnly[NotRequired[Sequence[str]]]
    """Virtual IP addresses of the Service, one for each IP family. The first equals `clusterIP`."""
    externalIPs: ReadOnly[NotRequired[Sequence[str]]]
    """Additional IP addresses on which nodes accept traffic for the Service. You must route them to the nodes."""
    externalName: ReadOnly[NotRequired[str]]
    """DNS name that cluster DNS returns as a CNAME, for type ExternalName."""
    externalTrafficPolicy: ReadOnly[NotRequired[Literal["Cluster", "Local"]]]
    """Routing of external traffic. Cluster uses all endpoints. Local uses the node's own and preserves the client's
    IP."""
    healthCheckNodePort: ReadOnly[NotRequired[int]]
    """Node port that reports whether a node has local endpoints, for load balancers with the Local traffic policy."""
    internalTrafficPolicy: ReadOnly[NotRequired[Literal["", "Cluster", "Local"]]]
    """Routing of traffic from inside the cluster. Cluster uses all endpoints. Local uses only those on the same
    node."""
    ipFamilies: ReadOnly[NotRequired[Sequence[Literal["IPv4", "IPv6"]]]]
    """IP families of the Service (IPv4, IPv6). The first is the primary one."""
    ipFamilyPolicy: ReadOnly[NotRequired[Literal["", "SingleStack", "PreferDualStack", "RequireDualStack"]]]
    """Number of IP families to use: SingleStack, PreferDualStack or RequireDualStack."""
    loadBalancerClass: ReadOnly[NotRequired[str]]
    """Load balancer implementation that handles the Service. If unset, the default one does."""
    loadBalancerIP: ReadOnly[NotRequired[str]]
    """IP address to request from the load balancer."""
    loadBalancerSourceRanges: ReadOnly[NotRequired[Sequence[str]]]
    """CIDR ranges of the clients that can connect through the load balancer."""
    ports: ReadOnly[NotRequired[Sequence[ServicePort]]]
    """Ports that the Service exposes."""
    publishNotReadyAddresses: ReadOnly[NotRequired[bool]]
    """Whether pods receive traffic and DNS records even when they are not ready."""
    selector: ReadOnly[NotRequired[Mapping[str, str]]]
    """Labels of the pods that receive the traffic. Without a selector, you manage the endpoints yourself."""
    sessionAffinity: ReadOnly[Literal["ClientIP", "None"]]
    """ClientIP sends a client's connections to the same endpoint. None distributes them."""
    sessionAffinityConfig: ReadOnly[NotRequired[SessionAffinityConfig]]
    """Settings for session affinity."""
    trafficDistribution: ReadOnly[NotRequired[Literal["", "PreferClose", "PreferSameNode", "PreferSameZone"]]]
    """Which endpoints to prefer: PreferSameNode, or PreferSameZone (also called PreferClose)."""
    type: ReadOnly[Literal["ClusterIP", "NodePort", "LoadBalancer", "ExternalName"]]
    """How the Service is exposed: ClusterIP, NodePort, LoadBalancer or ExternalName."""

class PortStatus(TypedDict):
    """Status of one port of a load balancer."""

    error: ReadOnly[NotRequired[str]]
    """Machine-readable error code, if the port has a problem."""
    port: ReadOnly[int]
    """Number of the port."""
    protocol: ReadOnly[str]
    """Transport protocol: TCP, UDP or SCTP."""

class LoadBalancerIngress(TypedDict):
    """An address of a load balancer."""

    hostname: ReadOnly[NotRequired[str]]
    """Host name of the load balancer."""
    ip: ReadOnly[NotRequired[str]]
    """IP address of the load balancer."""
    ipMode: ReadOnly[NotRequired[str]]
    """VIP if packets reach nodes with this address as their destination, or Proxy if the load balancer rewrites it."""
    ports: ReadOnly[NotRequired[Sequence[PortStatus]]]
    """Status of each port."""

class LoadBalancerStatus(TypedDict):
    """Status of a load balancer."""

    ingress: ReadOnly[NotRequired[Sequence[LoadBalancerIngress]]]
    """Addresses at which the load balancer accepts traffic."""

class ServiceStatus(TypedDict):
    """Observed state of a Service."""

    conditions: ReadOnly[NotRequired[Sequence[Condition]]]
    """Status conditions."""
    loadBalancer: ReadOnly[LoadBalancerStatus]
    """Addresses of the load balancer, for type LoadBalancer."""

class Service(TypedDict):
    """A stable DNS name and virtual IP address that distributes traffic to a set of pods."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[ServiceSpec]
    """Desired state of the Service."""
    status: ReadOnly[ServiceStatus]
    """Observed state of the Service."""

class StatefulSetOrdinals(TypedDict):
    """Numbering of a StatefulSet's pods."""

    start: ReadOnly[int]
    """Ordinal of the first pod."""

class StatefulSetPersistentVolumeClaimRetentionPolicy(TypedDict):
    """Whether the claims created from `volumeClaimTemplates` are retained or deleted."""

    whenDeleted: ReadOnly[Literal["Retain", "Delete"]]
    """What happens to the claims when the StatefulSet is deleted: Retain or Delete."""
    whenScaled: ReadOnly[Literal["Retain", "Delete"]]
    """What happens to the claims of removed pods when the StatefulSet is scaled down: Retain or Delete."""

class RollingUpdateStatefulSetStrategy(TypedDict):
    """Parameters of a StatefulSet's rolling update."""

    maxUnavailable: ReadOnly[NotRequired[int | str]]
    """Number or percentage of pods that can be unavailable during the update. Percentages round down."""
    partition: ReadOnly[NotRequired[int]]
    """Lowest ordinal to update. Pods with lower ordinals keep the previous revision."""

class StatefulSetUpdateStrategy(TypedDict):
    """How a StatefulSet replaces its pods when the template changes."""

    rollingUpdate: ReadOnly[NotRequired[RollingUpdateStatefulSetStrategy]]
    """Parameters for the type RollingUpdate."""
    type: ReadOnly[NotRequired[Literal["RollingUpdate", "OnDelete"]]]
    """RollingUpdate replaces pods automatically. OnDelete replaces a pod only after you delete it."""

class StatefulSetSpec(TypedDict):
    """Desired state of a StatefulSet."""

    minReadySeconds: ReadOnly[NotRequired[int]]
    """Seconds that a new pod must stay ready before it counts as available."""
    ordinals: ReadOnly[NotRequired[StatefulSetOrdinals]]
    """Numbering of the pods. By default it starts at 0."""
    persistentVolumeClaimRetentionPolicy: ReadOnly[StatefulSetPersistentVolumeClaimRetentionPolicy]
    """Whether the pods' claims are deleted on scale-down or with the StatefulSet. By default they are retained."""
    podManagementPolicy: ReadOnly[Literal["OrderedReady", "Parallel"]]
    """OrderedReady creates and deletes pods one at a time. Parallel does not wait for other pods."""
    replicas: ReadOnly[int]
    """Desired number of pods."""
    revisionHistoryLimit: ReadOnly[int]
    """Number of old ControllerRevisions to keep for rollbacks. If negative, all are kept."""
    selector: ReadOnly[LabelSelector]
    """Selects the managed pods. It must match the template's labels. Immutable."""
    serviceName: ReadOnly[str]
    """Name of the headless Service that provides the pods' DNS names."""
    template: ReadOnly[PodTemplateSpec]
    """Template for the pods."""
    updateStrategy: ReadOnly[StatefulSetUpdateStrategy]
    """How pods are replaced when the template changes."""
    volumeClaimTemplates: ReadOnly[NotRequired[Sequence[PersistentVolumeClaim]]]
    """Templates for PersistentVolumeClaims. Each pod gets its own claim from each template."""

class StatefulSetCondition(TypedDict):
    """A status condition of a StatefulSet."""

    lastTransitionTime: ReadOnly[NotRequired[str]]
    """Time when the status last changed."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable cause of the last transition, in CamelCase."""
    status: ReadOnly[str]
    """State of the condition: True, False or Unknown."""
    type: ReadOnly[str]
    """Condition type."""

class StatefulSetStatus(TypedDict):
    """Observed state of a StatefulSet."""

    availableReplicas: ReadOnly[int]
    """Number of pods that have been ready for `minReadySeconds`."""
    collisionCount: ReadOnly[NotRequired[int]]
    """Number of hash collisions in ControllerRevision names. It is an input to the next hash."""
    conditions: ReadOnly[NotRequired[Sequence[StatefulSetCondition]]]
    """Status conditions."""
    currentReplicas: ReadOnly[NotRequired[int]]
    """Number of pods at `currentRevision`."""
    currentRevision: ReadOnly[NotRequired[str]]
    """ControllerRevision of the pods that have not been updated yet."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The latest `metadata.generation` that the controller has processed."""
    readyReplicas: ReadOnly[NotRequired[int]]
    """Number of ready pods."""
    replicas: ReadOnly[int]
    """Number of pods, excluding those that have terminated."""
    updateRevision: ReadOnly[NotRequired[str]]
    """ControllerRevision of the current template."""
    updatedReplicas: ReadOnly[NotRequired[int]]
    """Number of pods at `updateRevision`."""

class StatefulSet(TypedDict):
    """Runs pods that each have a stable name, DNS entry and storage."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[StatefulSetSpec]
    """Desired state of the StatefulSet."""
    status: ReadOnly[StatefulSetStatus]
    """Observed state of the StatefulSet."""

class TopologySelectorLabelRequirement(TypedDict):
    """A node label and its allowed values."""

    key: ReadOnly[str]
    """Label of the node."""
    values: ReadOnly[Sequence[str]]
    """Values that are allowed."""

class TopologySelectorTerm(TypedDict):
    """Label requirements that a node must all meet."""

    matchLabelExpressions: ReadOnly[NotRequired[Sequence[TopologySelectorLabelRequirement]]]
    """Labels and their allowed values."""

class StorageClass(TypedDict):
    """A class of storage that claims can request by name, and the provisioner that creates its volumes."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    allowVolumeExpansion: ReadOnly[NotRequired[bool]]
    """Whether claims of this class can be expanded."""
    allowedTopologies: ReadOnly[NotRequired[Sequence[TopologySelectorTerm]]]
    """Topology domains in which volumes can be provisioned. If empty, there is no restriction."""
    mountOptions: ReadOnly[NotRequired[Sequence[str]]]
    """Mount options for the volumes of this class."""
    parameters: ReadOnly[NotRequired[Mapping[str, str]]]
    """Provisioner-specific parameters."""
    provisioner: ReadOnly[str]
    """Name of the provisioner that creates the volumes."""
    reclaimPolicy: ReadOnly[str]
    """Reclaim policy of the provisioned volumes: Delete or Retain."""
    volumeBindingMode: ReadOnly[Literal["", "Immediate", "WaitForFirstConsumer"]]
    """When claims are bound: Immediate, or WaitForFirstConsumer to wait until a pod that uses the claim is
    scheduled."""

class AuditAnnotation(TypedDict):
    """An annotation for the audit log."""

    key: ReadOnly[str]
    """Key of the annotation."""
    valueExpression: ReadOnly[str]
    """CEL expression that computes the value."""

class Validation(TypedDict):
    """A CEL rule that requests must satisfy."""

    expression: ReadOnly[str]
    """CEL expression that must be true for the request to pass."""
    message: ReadOnly[NotRequired[str]]
    """Error message for a failed validation."""
    messageExpression: ReadOnly[NotRequired[str]]
    """CEL expression that computes the error message. It takes precedence over `message`."""
    reason: ReadOnly[NotRequired[str]]
    """Machine-readable reason for a denial, such as Invalid or Forbidden. It determines the HTTP status."""

class ValidatingAdmissionPolicySpec(TypedDict):
    """The rules of a policy, and the requests that they apply to."""

    auditAnnotations: ReadOnly[NotRequired[Sequence[AuditAnnotation]]]
    """Annotations for the audit log."""
    failurePolicy: ReadOnly[Literal["", "Fail", "Ignore"]]
    """What to do if an expression raises an error: Fail the request, or Ignore the error."""
    matchConditions: ReadOnly[NotRequired[Sequence[MatchCondition]]]
    """CEL expressions that must all be true for the policy to apply."""
    matchConstraints: ReadOnly[NotRequired[MatchResources]]
    """Resources and operations that the policy applies to."""
    paramKind: ReadOnly[NotRequired[ParamKind]]
    """Kind of the parameter objects, which expressions see as `params`."""
    validations: ReadOnly[NotRequired[Sequence[Validation]]]
    """CEL rules that requests must satisfy."""
    variables: ReadOnly[NotRequired[Sequence[Variable]]]
    """Named expressions that the rules can use."""

class ExpressionWarning(TypedDict):
    """A type-checking warning about an expression."""

    fieldRef: ReadOnly[str]
    """Path of the expression."""
    warning: ReadOnly[str]
    """Text of the warning."""

class TypeChecking(TypedDict):
    """The results of type-checking a policy's expressions."""

    expressionWarnings: ReadOnly[NotRequired[Sequence[ExpressionWarning]]]
    """Warnings, with one entry for each affected expression."""

class ValidatingAdmissionPolicyStatus(TypedDict):
    """Observed state of a policy."""

    conditions: ReadOnly[NotRequired[Sequence[Condition]]]
    """Status conditions."""
    observedGeneration: ReadOnly[NotRequired[int]]
    """The `metadata.generation` on which this status is based."""
    typeChecking: ReadOnly[NotRequired[TypeChecking]]
    """Results of type-checking the expressions."""

class ValidatingAdmissionPolicy(TypedDict):
    """Validates requests with CEL rules. It takes effect only through a ValidatingAdmissionPolicyBinding."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[ValidatingAdmissionPolicySpec]
    """Rules of the policy."""
    status: ReadOnly[ValidatingAdmissionPolicyStatus]
    """Observed state of the policy."""

class ValidatingAdmissionPolicyBindingSpec(TypedDict):
    """The policy to enforce, its parameters, and the requests that it applies to."""

    matchResources: ReadOnly[NotRequired[MatchResources]]
    """Further restricts the requests that the policy matches."""
    paramRef: ReadOnly[NotRequired[ParamRef]]
    """Parameter objects for the policy."""
    policyName: ReadOnly[NotRequired[str]]
    """Name of the policy."""
    validationActions: ReadOnly[NotRequired[Sequence[str]]]
    """Actions for a failed validation: Deny, Warn or Audit."""

class ValidatingAdmissionPolicyBinding(TypedDict):
    """Enables a ValidatingAdmissionPolicy for a set of requests."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[ValidatingAdmissionPolicyBindingSpec]
    """Policy, parameters and scope of the binding."""

class ValidatingWebhook(TypedDict):
    """A webhook that can deny requests, and the requests that are sent to it."""

    admissionReviewVersions: ReadOnly[Sequence[str]]
    """AdmissionReview versions that the webhook accepts."""
    clientConfig: ReadOnly[WebhookClientConfig]
    """How to connect to the webhook."""
    failurePolicy: ReadOnly[Literal["", "Fail", "Ignore"]]
    """What to do if the call fails or times out: Fail the request, or Ignore the error."""
    matchConditions: ReadOnly[NotRequired[Sequence[MatchCondition]]]
    """CEL expressions that must all be true for the webhook to be called."""
    matchPolicy: ReadOnly[Literal["", "Equivalent", "Exact"]]
    """Exact matches only the listed API versions. Equivalent also matches other versions of the resource."""
    name: ReadOnly[str]
    """Fully qualified name of the webhook, such as `policy.example.com`."""
    namespaceSelector: ReadOnly[LabelSelector]
    """Selects by the labels of the object's namespace."""
    objectSelector: ReadOnly[LabelSelector]
    """Selects by the labels of the object."""
    rules: ReadOnly[NotRequired[Sequence[RuleWithOperations]]]
    """Operations and resources for which the webhook is called."""
    sideEffects: ReadOnly[str]
    """Whether the webhook has side effects: None or NoneOnDryRun."""
    timeoutSeconds: ReadOnly[int]
    """Timeout of a call, in seconds."""

class ValidatingWebhookConfiguration(TypedDict):
    """Registers admission webhooks that can deny requests."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    webhooks: ReadOnly[NotRequired[Sequence[ValidatingWebhook]]]
    """Webhooks to call."""

class InlineVolumeSpec(TypedDict):
    """The capacity, source and access modes of a PersistentVolume."""

    accessModes: ReadOnly[NotRequired[Sequence[str]]]
    """Access modes that the volume supports."""
    awsElasticBlockStore: ReadOnly[NotRequired[AWSElasticBlockStoreVolumeSource]]
    """An AWS Elastic Block Store volume."""
    azureDisk: ReadOnly[NotRequired[AzureDiskVolumeSource]]
    """An Azure data disk."""
    azureFile: ReadOnly[NotRequired[AzureFilePersistentVolumeSource]]
    """An Azure Files share."""
    capacity: ReadOnly[NotRequired[Mapping[str, str]]]
    """Size of the volume."""
    cephfs: ReadOnly[NotRequired[CephFSPersistentVolumeSource]]
    """A CephFS directory."""
    cinder: ReadOnly[NotRequired[CinderPersistentVolumeSource]]
    """An OpenStack Cinder volume."""
    claimRef: ReadOnly[NotRequired[ObjectReference]]
    """Claim that the volume is bound to or reserved for."""
    csi: ReadOnly[NotRequired[CSIPersistentVolumeSource]]
    """A volume that a CSI driver manages."""
    fc: ReadOnly[NotRequired[FCVolumeSource]]
    """A Fibre Channel disk."""
    flexVolume: ReadOnly[NotRequired[FlexPersistentVolumeSource]]
    """A volume that an exec-based driver mounts."""
    flocker: ReadOnly[NotRequired[FlockerVolumeSource]]
    """A Flocker dataset."""
    gcePersistentDisk: ReadOnly[NotRequired[GCEPersistentDiskVolumeSource]]
    """A Google Compute Engine persistent disk."""
    glusterfs: ReadOnly[NotRequired[GlusterfsPersistentVolumeSource]]
    """A Gluster volume."""
    hostPath: ReadOnly[NotRequired[HostPathVolumeSource]]
    """A file or directory on whichever node runs the pod."""
    iscsi: ReadOnly[NotRequired[ISCSIPersistentVolumeSource]]
    """An iSCSI disk."""
    local: ReadOnly[NotRequired[LocalVolumeSource]]
    """A directory or block device on one specific node."""
    mountOptions: ReadOnly[NotRequired[Sequence[str]]]
    """Options for mounting the volume, such as `ro` or `nfsvers=4.1`."""
    nfs: ReadOnly[NotRequired[NFSVolumeSource]]
    """An NFS export."""
    nodeAffinity: ReadOnly[NotRequired[VolumeNodeAffinity]]
    """Nodes from which the volume is accessible. If unset, all nodes can use it."""
    persistentVolumeReclaimPolicy: ReadOnly[NotRequired[Literal["Delete", "Recycle", "Retain"]]]
    """Reclaim policy for when the claim is deleted: Retain keeps the volume and its data, Delete removes both."""
    photonPersistentDisk: ReadOnly[NotRequired[PhotonPersistentDiskVolumeSource]]
    """A Photon Controller persistent disk."""
    portworxVolume: ReadOnly[NotRequired[PortworxVolumeSource]]
    """A Portworx volume."""
    quobyte: ReadOnly[NotRequired[QuobyteVolumeSource]]
    """A Quobyte volume."""
    rbd: ReadOnly[NotRequired[RBDPersistentVolumeSource]]
    """A Ceph block device."""
    scaleIO: ReadOnly[NotRequired[ScaleIOPersistentVolumeSource]]
    """A ScaleIO volume."""
    storageClassName: ReadOnly[NotRequired[str]]
    """StorageClass of the volume. Only claims of the same class can bind to it."""
    storageos: ReadOnly[NotRequired[StorageOSPersistentVolumeSource]]
    """A StorageOS volume."""
    volumeAttributesClassName: ReadOnly[NotRequired[str]]
    """Name of the VolumeAttributesClass for the volume."""
    volumeMode: ReadOnly[NotRequired[Literal["", "Block", "Filesystem"]]]
    """Whether the volume is mounted as a Filesystem or used as a raw Block device."""
    vsphereVolume: ReadOnly[NotRequired[VsphereVirtualDiskVolumeSource]]
    """A vSphere virtual disk."""

class VolumeAttachmentSource(TypedDict):
    """The volume to attach."""

    inlineVolumeSpec: ReadOnly[NotRequired[InlineVolumeSpec]]
    """Spec of a pod's inline volume."""
    persistentVolumeName: ReadOnly[NotRequired[str]]
    """Name of the PersistentVolume."""

class VolumeAttachmentSpec(TypedDict):
    """The volume, node and driver of an attachment."""

    attacher: ReadOnly[str]
    """Name of the driver that attaches the volume."""
    nodeName: ReadOnly[str]
    """Node to attach the volume to."""
    source: ReadOnly[VolumeAttachmentSource]
    """Volume to attach."""

class VolumeError(TypedDict):
    """An error from attaching or detaching a volume."""

    errorCode: ReadOnly[NotRequired[int]]
    """The driver's gRPC status code."""
    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    time: ReadOnly[NotRequired[str]]
    """Time of the error."""

class VolumeAttachmentStatus(TypedDict):
    """Observed state of an attachment."""

    attachError: ReadOnly[NotRequired[VolumeError]]
    """Last error from attaching the volume."""
    attached: ReadOnly[bool]
    """Whether the volume is attached."""
    attachmentMetadata: ReadOnly[NotRequired[Mapping[str, str]]]
    """Data from the driver that the node needs to mount the volume."""
    detachError: ReadOnly[NotRequired[VolumeError]]
    """Last error from detaching the volume."""

class VolumeAttachment(TypedDict):
    """A request to attach a volume to a node."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[VolumeAttachmentSpec]
    """Volume, node and driver of the attachment."""
    status: ReadOnly[VolumeAttachmentStatus]
    """Observed state of the attachment."""

class VolumeAttributesClass(TypedDict):
    """Settings of a CSI volume, such as its IOPS, that a claim selects by name and can change later."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    driverName: ReadOnly[str]
    """Name of the CSI driver that applies the settings. Immutable."""
    parameters: ReadOnly[NotRequired[Mapping[str, str]]]
    """Driver-specific settings. At least one is required. Immutable."""

class VolumeSnapshotClass(TypedDict):
    """A class of snapshots, with the driver and parameters that create them."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    deletionPolicy: ReadOnly[Literal["Delete", "Retain"]]
    """Whether to Delete or Retain a stored snapshot when its VolumeSnapshot is deleted."""
    driver: ReadOnly[str]
    """Name of the driver that creates the snapshots."""
    parameters: ReadOnly[NotRequired[Mapping[str, str]]]
    """Driver-specific parameters."""

class VolumeSnapshotContentSource(TypedDict):
    """The volume to snapshot, or an existing snapshot. Set exactly one field."""

    snapshotHandle: ReadOnly[NotRequired[str]]
    """The driver's ID for an existing snapshot."""
    volumeHandle: ReadOnly[NotRequired[str]]
    """The driver's ID for the volume to snapshot."""

class VolumeSnapshotContentSpec(TypedDict):
    """The source, driver and deletion policy of a stored snapshot."""

    deletionPolicy: ReadOnly[Literal["Delete", "Retain"]]
    """Whether to Delete or Retain the stored snapshot when its VolumeSnapshot is deleted."""
    driver: ReadOnly[str]
    """Name of the driver that creates and stores the snapshot."""
    source: ReadOnly[VolumeSnapshotContentSource]
    """Volume to snapshot, or an existing snapshot."""
    sourceVolumeMode: ReadOnly[NotRequired[str]]
    """Volume mode of the source: Filesystem or Block."""
    volumeSnapshotClassName: ReadOnly[NotRequired[str]]
    """Name of the VolumeSnapshotClass."""
    volumeSnapshotRef: ReadOnly[ObjectReference]
    """VolumeSnapshot that this content is bound to."""

class VolumeSnapshotError(TypedDict):
    """An error from creating a snapshot."""

    message: ReadOnly[NotRequired[str]]
    """Details in human-readable form."""
    time: ReadOnly[NotRequired[str]]
    """Time of the error."""

class VolumeSnapshotContentStatus(TypedDict):
    """Observed state of a stored snapshot."""

    creationTime: ReadOnly[NotRequired[int]]
    """Time when the snapshot was taken, in nanoseconds since the Unix epoch."""
    error: ReadOnly[NotRequired[VolumeSnapshotError]]
    """Most recent error."""
    readyToUse: ReadOnly[NotRequired[bool]]
    """Whether volumes can be restored from the snapshot."""
    restoreSize: ReadOnly[NotRequired[int]]
    """Minimum size in bytes of a volume that is restored from the snapshot."""
    snapshotHandle: ReadOnly[NotRequired[str]]
    """The driver's ID for the snapshot."""

class VolumeSnapshotContent(TypedDict):
    """A snapshot that a storage driver stores. It is bound to one VolumeSnapshot."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[StoredObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[VolumeSnapshotContentSpec]
    """Source, driver and deletion policy."""
    status: ReadOnly[NotRequired[VolumeSnapshotContentStatus]]
    """Observed state of the stored snapshot."""

class VolumeSnapshotSource(TypedDict):
    """The source of a snapshot. Set exactly one field."""

    persistentVolumeClaimName: ReadOnly[NotRequired[str]]
    """Claim whose volume to snapshot."""
    volumeSnapshotContentName: ReadOnly[NotRequired[str]]
    """Existing VolumeSnapshotContent to bind to."""

class VolumeSnapshotSpec(TypedDict):
    """Desired state of a VolumeSnapshot."""

    source: ReadOnly[VolumeSnapshotSource]
    """Claim to snapshot, or existing content to bind to."""
    volumeSnapshotClassName: ReadOnly[NotRequired[str]]
    """VolumeSnapshotClass to use. Defaults to the driver's default class."""

class VolumeSnapshotStatus(TypedDict):
    """Observed state of a snapshot."""

    boundVolumeSnapshotContentName: ReadOnly[NotRequired[str]]
    """VolumeSnapshotContent that the snapshot is bound to."""
    creationTime: ReadOnly[NotRequired[str]]
    """Time when the snapshot was taken."""
    error: ReadOnly[NotRequired[VolumeSnapshotError]]
    """Most recent error."""
    readyToUse: ReadOnly[NotRequired[bool]]
    """Whether volumes can be restored from the snapshot."""
    restoreSize: ReadOnly[NotRequired[str]]
    """Minimum size of a volume that is restored from the snapshot."""

class VolumeSnapshot(TypedDict):
    """A request for a point-in-time snapshot of a claim's volume."""

    apiVersion: ReadOnly[NotRequired[str]]
    """APIVersion defines the object's API group and version, such as `apps/v1`."""
    kind: ReadOnly[NotRequired[str]]
    """Kind of the object in CamelCase, such as `Deployment`."""
    metadata: ReadOnly[NamespacedObjectMeta]
    """Standard object's metadata, such as its name, namespace and labels."""
    spec: ReadOnly[VolumeSnapshotSpec]
    """Source and class of the snapshot."""
    status: ReadOnly[NotRequired[VolumeSnapshotStatus]]
    """Observed state of the snapshot."""

APISERVICES: Resource[APIService]
CERTIFICATESIGNINGREQUESTS: Resource[CertificateSigningRequest]
CLUSTERROLEBINDINGS: Resource[ClusterRoleBinding]
CLUSTERROLES: Resource[ClusterRole]
CONFIGMAPS: Resource[ConfigMap]
CONTROLLERREVISIONS: Resource[ControllerRevision]
CRONJOBS: Resource[CronJob]
CSIDRIVERS: Resource[CSIDriver]
CSINODES: Resource[CSINode]
CSISTORAGECAPACITIES: Resource[CSIStorageCapacity]
CUSTOMRESOURCEDEFINITIONS: Resource[CustomResourceDefinition]
DAEMONSETS: Resource[DaemonSet]
DEPLOYMENTS: Resource[Deployment]
DEVICECLASSES: Resource[DeviceClass]
ENDPOINTS: Resource[Endpoints]
ENDPOINTSLICES: Resource[EndpointSlice]
EVENTS: Resource[Event]
EVENTS_V1: Resource[EventV1]
FLOWSCHEMAS: Resource[FlowSchema]
HORIZONTALPODAUTOSCALERS: Resource[HorizontalPodAutoscaler]
HORIZONTALPODAUTOSCALERS_V1: Resource[HorizontalPodAutoscalerV1]
INGRESSCLASSES: Resource[IngressClass]
INGRESSES: Resource[Ingress]
IPADDRESSES: Resource[IPAddress]
JOBS: Resource[Job]
LEASES: Resource[Lease]
LIMITRANGES: Resource[LimitRange]
MUTATINGADMISSIONPOLICIES: Resource[MutatingAdmissionPolicy]
MUTATINGADMISSIONPOLICYBINDINGS: Resource[MutatingAdmissionPolicyBinding]
MUTATINGWEBHOOKCONFIGURATIONS: Resource[MutatingWebhookConfiguration]
NAMESPACES: Resource[Namespace]
NETWORKPOLICIES: Resource[NetworkPolicy]
NODES: Resource[Node]
PERSISTENTVOLUMECLAIMS: Resource[PersistentVolumeClaim]
PERSISTENTVOLUMES: Resource[PersistentVolume]
PLUGINREPORTS: Resource[PluginReport]
PODDISRUPTIONBUDGETS: Resource[PodDisruptionBudget]
PODS: Resource[Pod]
PODTEMPLATES: Resource[PodTemplate]
PRIORITYCLASSES: Resource[PriorityClass]
PRIORITYLEVELCONFIGURATIONS: Resource[PriorityLevelConfiguration]
RELEASES: Resource[Release]
REPLICASETS: Resource[ReplicaSet]
REPLICATIONCONTROLLERS: Resource[ReplicationController]
RESOURCECLAIMS: Resource[ResourceClaim]
RESOURCECLAIMTEMPLATES: Resource[ResourceClaimTemplate]
RESOURCEQUOTAS: Resource[ResourceQuota]
RESOURCESLICES: Resource[ResourceSlice]
ROLEBINDINGS: Resource[RoleBinding]
ROLES: Resource[Role]
RUNTIMECLASSES: Resource[RuntimeClass]
SECRETS: Resource[Secret]
SERVICEACCOUNTS: Resource[ServiceAccount]
SERVICECIDRS: Resource[ServiceCIDR]
SERVICES: Resource[Service]
STATEFULSETS: Resource[StatefulSet]
STORAGECLASSES: Resource[StorageClass]
VALIDATINGADMISSIONPOLICIES: Resource[ValidatingAdmissionPolicy]
VALIDATINGADMISSIONPOLICYBINDINGS: Resource[ValidatingAdmissionPolicyBinding]
VALIDATINGWEBHOOKCONFIGURATIONS: Resource[ValidatingWebhookConfiguration]
VOLUMEATTACHMENTS: Resource[VolumeAttachment]
VOLUMEATTRIBUTESCLASSES: Resource[VolumeAttributesClass]
VOLUMESNAPSHOTCLASSES: Resource[VolumeSnapshotClass]
VOLUMESNAPSHOTCONTENTS: Resource[VolumeSnapshotContent]
VOLUMESNAPSHOTS: Resource[VolumeSnapshot]

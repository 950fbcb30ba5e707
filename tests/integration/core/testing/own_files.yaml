# A user's file for each kind, for test_replace.py. One document, so that anchors can be shared.
- {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {key: value}}
- {apiVersion: v1, kind: Secret, metadata: {name: password}, stringData: {key: value}}
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: robot}}
- apiVersion: v1
  kind: Secret
  metadata: {name: token, annotations: {kubernetes.io/service-account.name: robot}}
  type: kubernetes.io/service-account-token
- {apiVersion: v1, kind: LimitRange, metadata: {name: limits}, spec: {limits: [{type: Container, defaultRequest: {cpu: 10m}}]}}
- {apiVersion: v1, kind: ResourceQuota, metadata: {name: quota}, spec: {hard: {pods: "100", services: "10"}}}
- {apiVersion: v1, kind: Event, metadata: {name: old}, involvedObject: {kind: Pod, name: a, namespace: default}, reason: Seen}
- apiVersion: events.k8s.io/v1
  kind: Event
  metadata: {name: new}
  regarding: {kind: Pod, name: a, namespace: default}
  eventTime: "2026-01-01T00:00:00.000000Z"
  reportingController: example.com/app
  reportingInstance: a
  action: Look
  reason: Seen
  type: Normal
- {apiVersion: v1, kind: Node, metadata: {name: spare}, spec: {podCIDR: 10.244.200.0/24, unschedulable: true}}
- {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: lock}, spec: {holderIdentity: a}}

# Workloads
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 1000}
- {apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: sandboxed}, handler: runsc}
- {apiVersion: v1, kind: Pod, metadata: {name: bare}, spec: &pod {containers: &containers [{name: main, image: "web:1"}]}}
- {apiVersion: v1, kind: PodTemplate, metadata: {name: template}, template: {spec: *pod}}
- apiVersion: v1
  kind: ReplicationController
  metadata: {name: legacy}
  spec: {template: {metadata: {labels: {app: legacy}}, spec: *pod}}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: set}
  spec: {selector: {matchLabels: {app: set}}, template: {metadata: {labels: {app: set}}, spec: *pod}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec: {selector: &web {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: *pod}}
- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: agent}
  spec:
    selector: {matchLabels: {app: agent}}
    template: {metadata: {labels: {app: agent}}, spec: {containers: *containers, nodeSelector: {kubernetes.io/hostname: node1}}}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: db}
  spec:
    selector: {matchLabels: {app: db}}
    template: {metadata: {labels: {app: db}}, spec: *pod}
    volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: manual, accessModes: [ReadWriteOnce], resources: {requests: {storage: 5Gi}}}
- {apiVersion: apps/v1, kind: ControllerRevision, metadata: {name: own}, revision: 1, data: {key: value}}
- {apiVersion: batch/v1, kind: Job, metadata: {name: once}, spec: &job {template: {spec: {containers: *containers, restartPolicy: Never}}}}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: manual}
  spec:
    manualSelector: true
    selector: {matchLabels: {app: manual}}
    template: {metadata: {labels: {app: manual}}, spec: {containers: *containers, restartPolicy: Never}}
- apiVersion: batch/v1
  kind: CronJob
  metadata: {name: often}
  spec: {schedule: "* * * * *", concurrencyPolicy: Forbid, jobTemplate: {spec: *job}}
- apiVersion: autoscaling/v2
  kind: HorizontalPodAutoscaler
  metadata: {name: web}
  spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, maxReplicas: 3}
- {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web}, spec: {selector: *web, minAvailable: 1}}

# Networking
- {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
- {apiVersion: v1, kind: Service, metadata: {name: headless}, spec: {clusterIP: None, selector: {app: db}}}
- {apiVersion: v1, kind: Service, metadata: {name: node-port}, spec: {type: NodePort, selector: {app: web}, ports: [{port: 80}]}}
- apiVersion: v1
  kind: Service
  metadata: {name: balanced}
  spec: {type: LoadBalancer, externalTrafficPolicy: Local, selector: {app: web}, ports: [{port: 80}]}
- {apiVersion: v1, kind: Service, metadata: {name: outside}, spec: {ports: [{port: 80}]}}
- {apiVersion: v1, kind: Endpoints, metadata: {name: outside}, subsets: [{addresses: [{ip: 192.0.2.1}], ports: [{port: 80}]}]}
- apiVersion: discovery.k8s.io/v1
  kind: EndpointSlice
  metadata: {name: outside, labels: {kubernetes.io/service-name: outside}}
  addressType: IPv4
  endpoints: [{addresses: [192.0.2.2]}]
- apiVersion: networking.k8s.io/v1
  kind: IngressClass
  metadata: {name: own, annotations: {ingressclass.kubernetes.io/is-default-class: "true"}}
  spec: {controller: example.com/own}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: web}
  spec: {defaultBackend: {service: {name: web, port: {number: 80}}}}
- {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: web}, spec: {podSelector: *web, ingress: [{from: [{podSelector: {}}]}]}}
- {apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, metadata: {name: more}, spec: {cidrs: [10.200.0.0/24]}}
- apiVersion: networking.k8s.io/v1
  kind: IPAddress
  metadata: {name: 192.0.2.9}
  spec: {parentRef: {group: example.com, resource: gateways, name: own}}

# Storage
- {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: manual}, provisioner: kubernetes.io/no-provisioner}
- {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: {name: fast}, driverName: csi.example.com, parameters: {iops: "9"}}
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: large}
  spec: {storageClassName: manual, accessModes: [ReadWriteOnce], capacity: {storage: 5Gi}, hostPath: {path: /large}}
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: small}
  spec: {storageClassName: small, accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /small}}
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: named}
  spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, csi: {driver: csi.example.com, volumeHandle: named}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: matched}
  spec: {storageClassName: small, accessModes: [ReadWriteOnce], resources: &size {requests: {storage: 1Gi}}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: named}
  spec: {storageClassName: "", volumeName: named, accessModes: [ReadWriteOnce], resources: *size}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: waiting}  # would fit the volume `named`
  spec: {storageClassName: "", accessModes: [ReadWriteOnce], resources: *size}
- {apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: csi.example.com}, spec: {attachRequired: false}}
- {apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: spare}, spec: {drivers: [{name: csi.example.com, nodeID: a}]}}
- {apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, metadata: {name: pool}, storageClassName: manual, capacity: 1Gi}
- apiVersion: storage.k8s.io/v1
  kind: VolumeAttachment
  metadata: {name: own}
  spec:
    attacher: csi.example.com
    nodeName: spare
    source: {inlineVolumeSpec: {accessModes: [ReadWriteOnce], csi: {driver: csi.example.com, volumeHandle: inline}}}
- {apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotClass, metadata: {name: own}, driver: csi.example.com, deletionPolicy: Delete}
- apiVersion: snapshot.storage.k8s.io/v1
  kind: VolumeSnapshotContent
  metadata: {name: imported}
  spec:
    driver: csi.example.com
    deletionPolicy: Retain
    source: {snapshotHandle: imported}
    volumeSnapshotRef: {name: imported, namespace: default}
- {apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {name: imported}, spec: {source: {volumeSnapshotContentName: imported}}}
- apiVersion: snapshot.storage.k8s.io/v1
  kind: VolumeSnapshot
  metadata: {name: taken}
  spec: {volumeSnapshotClassName: own, source: {persistentVolumeClaimName: named}}

# Devices
- {apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: gpu}, spec: {}}
- {apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {name: gpu}, spec: &devices {devices: {requests: [{name: a, exactly: {deviceClassName: gpu}}]}}}
- {apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, metadata: {name: gpu}, spec: {spec: *devices}}
- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  metadata: {name: gpu}
  spec: {driver: gpu.example.com, allNodes: true, pool: {name: a, generation: 1, resourceSliceCount: 1}}

# Access
- {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: reader}, rules: &rules [{apiGroups: [""], resources: [pods], verbs: [get]}]}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: reader, labels: {part: "true"}}, rules: *rules}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRole
  metadata: {name: aggregated}
  aggregationRule: {clusterRoleSelectors: [{matchLabels: {part: "true"}}]}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: reader}
  roleRef: {kind: Role, name: reader}
  subjects: [{kind: User, name: reader}]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  metadata: {name: reader}
  roleRef: {kind: ClusterRole, name: reader}
  subjects: [{kind: User, name: reader}]
- apiVersion: certificates.k8s.io/v1
  kind: CertificateSigningRequest
  metadata: {name: client}
  spec:
    signerName: kubernetes.io/kube-apiserver-client
    usages: [client auth]
    request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlHUU1FUUNBUUF3RVRFUE1BMEdBMVVFQXd3R2NtVmhaR1Z5TUNvd0JRWURLMlZ3QXlFQVFhNnpsQjFKbCtONApXVHZmZVFhMFRack85Q0dZR2NHcDhmdjhYR3RwTVRxZ0FEQUZCZ01yWlhBRFFRQk8rWW4zNnoyeXR5WDlrTVh5CkZWaWwzNGtYWEtKWldUSG5SK203djZJMG9sZDdhVXpyQ2czNnJGenBQdVphKzQ3WjdwSHdzWFlhbFlzUy9mWmgKWXZRRQotLS0tLUVORCBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0K
- apiVersion: flowcontrol.apiserver.k8s.io/v1
  kind: PriorityLevelConfiguration
  metadata: {name: own}
  spec: {type: Limited, limited: {limitResponse: {type: Reject}}}
- {apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: FlowSchema, metadata: {name: own}, spec: {priorityLevelConfiguration: {name: own}}}

# Extensions
- apiVersion: admissionregistration.k8s.io/v1
  kind: MutatingAdmissionPolicy
  metadata: {name: own}
  spec:
    matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [podtemplates], operations: [CREATE]}]}
    mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{}"}}]
    reinvocationPolicy: Never
- {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicyBinding, metadata: {name: own}, spec: {policyName: own}}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicy
  metadata: {name: own}
  spec:
    matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [podtemplates], operations: [CREATE]}]}
    validations: [{expression: "true"}]
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicyBinding
  metadata: {name: own}
  spec: {policyName: own, validationActions: [Deny]}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingWebhookConfiguration
  metadata: {name: own}
  webhooks: &webhooks  # without rules, so never called
  - {name: a.example.com, clientConfig: {service: {namespace: default, name: absent}}, sideEffects: None, admissionReviewVersions: [v1]}
- {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: {name: own}, webhooks: *webhooks}
- apiVersion: apiregistration.k8s.io/v1
  kind: APIService
  metadata: {name: v1.local.example.com}
  spec: {group: local.example.com, version: v1, groupPriorityMinimum: 100, versionPriority: 1}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: websites.example.com}
  spec:
    group: example.com
    scope: Namespaced
    names: {kind: Website, plural: websites}
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
- {apiVersion: example.com/v1, kind: Website, metadata: {name: blog}, spec: {title: Blog}}
- {apiVersion: windlass.dev/v1, kind: PluginReport, metadata: {name: spare}, spec: {process: hostagent, instance: spare, version: 0.3.0}}
- apiVersion: scheduling.windlass.dev/v1
  kind: Queue
  metadata: {name: lab}
  spec: {namespaces: [default], limit: {cpu: "4"}}
- {apiVersion: backup.windlass.dev/v1, kind: BackupRepository, metadata: {name: main}, spec: {url: /backups, secretName: absent}}
- {apiVersion: backup.windlass.dev/v1, kind: VolumeBackup, metadata: {name: nightly}, spec: {claimName: waiting}}
- {apiVersion: backup.windlass.dev/v1, kind: VolumeRestore, metadata: {name: back}, spec: {claimName: absent, backupName: nightly}}
- {apiVersion: backup.windlass.dev/v1, kind: VolumeMove, metadata: {name: away}, spec: {claimName: waiting}}

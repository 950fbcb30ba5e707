- base: {apiVersion: v1, kind: ConfigMap, data: {key: value}}
  include: [{set: metadata, at: metadata}]
  variants:
  - {binaryData: {blob: YQ==}}
  - {immutable: true, data.key: value, binaryData.blob: YQ==}
  examples:
  - {binaryData: {key: YQ==}}
- base: {apiVersion: v1, kind: Secret, type: Opaque, data: {key: YQ==}}
  variants:
  - {stringData: {key: text}}
  - {immutable: true, data.key: YQ==}
  - {type: kubernetes.io/tls, data: {tls.crt: YQ==, tls.key: YQ==}}
  - {type: kubernetes.io/basic-auth, data: {username: YQ==}}
  - {type: kubernetes.io/ssh-auth, data: {ssh-privatekey: YQ==}}
  - {type: kubernetes.io/dockerconfigjson, data: {.dockerconfigjson: e30=}}
  - {type: kubernetes.io/dockercfg, data: {.dockercfg: e30=}}
  - {type: kubernetes.io/service-account-token, metadata.annotations: {kubernetes.io/service-account.name: other}}
- base: {apiVersion: v1, kind: ServiceAccount, automountServiceAccountToken: true, secrets: [{name: secret}], imagePullSecrets: [{name: registry}]}
  requests:
  - {subresource: token, body: {}}
  - {subresource: token, body: {spec: {audiences: [api], expirationSeconds: 600}}}
  - {subresource: token, body: {spec: {audiences: [""]}}}
  - {subresource: token, body: {spec: {expirationSeconds: 599}}}
  - {subresource: token, body: {spec: {expirationSeconds: 0}}}
  - {subresource: token, body: {spec: {expirationSeconds: 4294967297}}}
  - {subresource: token, body: {spec: {boundObjectRef: {}}}}
  - {subresource: token, body: {spec: {boundObjectRef: {apiVersion: v1, kind: Pod, name: missing}}}}
  - {subresource: token, body: {spec: {boundObjectRef: {apiVersion: v1, kind: ConfigMap, name: missing}}}}
  - {subresource: token, body: {spec: {boundObjectRef: {kind: Secret, name: missing}}}}
  - {subresource: token, body: {metadata: {name: other}, spec: {}}}
  - {subresource: token, body: {metadata: {namespace: other}, spec: {}}}
  - {subresource: token, body: {metadata: {uid: other}, spec: {}}}
- base: {apiVersion: v1, kind: Namespace, spec: {finalizers: [example.com/hold]}, status: {phase: Active}}
  include: [{set: condition, at: status}]
- base: {apiVersion: v1, kind: Endpoints, subsets: [{addresses: [{ip: 10.0.0.1, hostname: a, nodeName: node1, targetRef: {kind: Pod, name: a}}], notReadyAddresses: [{ip: 10.0.0.2}], ports: [{name: http, port: 80, protocol: TCP, appProtocol: http}]}]}
- base: {apiVersion: v1, kind: Event, involvedObject: {kind: Pod, name: a, namespace: comparison}, reason: Started, message: text, type: Normal, count: 2, source: {component: kubelet, host: node1}, firstTimestamp: "2020-01-01T00:00:00Z", related: {kind: Node, name: node1}}
  variants:
  - {eventTime: "2020-01-01T00:00:00.000000Z", action: Start, reason: Started, message: text, involvedObject.namespace: comparison, reportingComponent: example.com/agent, reportingInstance: one, series: {count: 2, lastObservedTime: "2020-01-01T00:00:00.000000Z"}}
- base: {apiVersion: v1, kind: LimitRange, spec: {limits: [{type: Container, min: {cpu: 100m}, max: {cpu: "2"}, default: {cpu: "1"}, defaultRequest: {cpu: 500m}, maxLimitRequestRatio: {cpu: "4"}}]}}
  variants:
  - {spec.limits: [{type: Pod, max: {memory: 1Gi}}]}
  - {spec.limits: [{type: PersistentVolumeClaim, min: {storage: 1Gi}}]}
- base: {apiVersion: v1, kind: ResourceQuota, spec: {hard: {pods: "10"}}, status: {hard: {pods: "10"}, used: {pods: "1"}}}
  variants:
  - {spec.scopes: [BestEffort], spec.hard: {pods: "5"}}
  - {spec.scopeSelector: {matchExpressions: [{scopeName: PriorityClass, operator: In, values: [high]}]}}
  - {spec.hard: {requests.cpu: "1", count/jobs.batch: "2", requests.example.com/gpu: "1"}}
- base:
    apiVersion: v1
    kind: Node
    spec: {podCIDR: 10.1.0.0/24, podCIDRs: [10.1.0.0/24], providerID: "cloud://a", unschedulable: true, taints: [{key: a, value: b, effect: NoSchedule}]}
    status: {capacity: {cpu: "2", pods: "10"}, allocatable: {cpu: "1"}, addresses: [{type: InternalIP, address: 10.0.0.1}], nodeInfo: {architecture: amd64}, daemonEndpoints: {kubeletEndpoint: {Port: 10250}}}
  include: [{set: condition, at: status}]
  variants:
  - {status.images: [{names: [busybox], sizeBytes: 5}], status.volumesInUse: [a], status.volumesAttached: [{name: a, devicePath: /dev/a}]}
  - {status.runtimeHandlers: [{name: runc, features: {recursiveReadOnlyMounts: true}}]}
  - {status.declaredFeatures: [First, Second/part]}
  - {status.nodeInfo.swap: {capacity: 1024}, status.features: {supplementalGroupsPolicy: true}}
  - {spec.configSource: {configMap: {name: a, namespace: b, kubeletConfigKey: c}}}
  - {status.config: {active: &config {configMap: {name: a, namespace: b, kubeletConfigKey: c, uid: d, resourceVersion: "1"}}, assigned: *config, lastKnownGood: *config}}
- base: {apiVersion: v1, kind: PersistentVolumeClaim, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
  include: [{set: claim, at: spec}, {set: condition, at: status}]
  variants:
  - {status: {phase: Bound, accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, allocatedResources: {storage: 1Gi}, allocatedResourceStatuses: {storage: NodeResizePending}}}
  - {status: {currentVolumeAttributesClassName: silver, modifyVolumeStatus: {status: InProgress, targetVolumeAttributesClassName: gold}}}
  updates:
  - [{status.phase: Bound}, {spec.volumeAttributesClassName: gold}]
  - [&pending {spec.volumeAttributesClassName: gold, status.phase: Bound}, {spec.volumeAttributesClassName: null}]
  - [*pending, {spec.volumeAttributesClassName: ""}]
  - [&applied {<<: *pending, status.currentVolumeAttributesClassName: gold}, {spec.volumeAttributesClassName: null}]
  - [*applied, {spec.volumeAttributesClassName: ""}]
  - [*applied, {spec.volumeAttributesClassName: silver}]
- base: {apiVersion: v1, kind: PersistentVolume, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /data}}, status: {phase: Available, reason: Fine, message: text}}
  include:
  - {set: common-volume, at: spec, with: {spec.hostPath: null}}
  - {set: node-selector-term, at: spec.nodeAffinity.required.nodeSelectorTerms.0}
  variants:
  - {spec.storageClassName: fast, spec.persistentVolumeReclaimPolicy: Delete, spec.volumeMode: Filesystem, spec.claimRef: {name: a, namespace: b}}
  - {spec.hostPath: null, spec.mountOptions: [ro], spec.csi: {driver: csi.example.com, volumeHandle: a, volumeAttributes: {a: b}, controllerExpandSecretRef: &secret {name: a, namespace: b}, controllerPublishSecretRef: *secret, nodeExpandSecretRef: *secret, nodePublishSecretRef: *secret, nodeStageSecretRef: *secret}}
  - {spec.hostPath: null, spec.csi.driver: csi.example.com, spec.csi.volumeHandle: a, spec.volumeAttributesClassName: gold}
  - {spec.hostPath: null, spec.local: {path: /data}, spec.nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}}
  - {spec.hostPath: null, spec.cinder: {volumeID: vol, secretRef: *secret}}
  - {spec.hostPath: null, spec.storageos: {volumeName: vol, secretRef: *secret}}
- base: {apiVersion: v1, kind: Service, spec: {type: ClusterIP, selector: {app: web}, ports: [{name: http, port: 80, targetPort: 8080, protocol: TCP, appProtocol: http}]}}
  include: [{set: condition, at: status}, {set: load-balancer, at: status, with: {spec.type: LoadBalancer}}]
  variants:
  - {spec.clusterIP: 10.96.0.77, spec.clusterIPs: [10.96.0.77], spec.ipFamilies: [IPv4], spec.ipFamilyPolicy: SingleStack}
  - {spec.clusterIP: None, spec.publishNotReadyAddresses: true, spec.type: ClusterIP}
  - {spec.type: NodePort, spec.ports.0.nodePort: 30007, spec.externalTrafficPolicy: Local, spec.internalTrafficPolicy: Local}
  - {spec.type: LoadBalancer, spec.externalTrafficPolicy: Local, spec.loadBalancerIP: 192.0.2.1, spec.loadBalancerSourceRanges: [10.0.0.0/8], spec.loadBalancerClass: example.com/lb, spec.allocateLoadBalancerNodePorts: true}
  - {spec.type: LoadBalancer, spec.externalTrafficPolicy: Local, spec.healthCheckNodePort: 30008}
  - {spec.type: ExternalName, spec.externalName: example.com}
  - {spec.sessionAffinity: ClientIP, spec.sessionAffinityConfig: {clientIP: {timeoutSeconds: 60}}, spec.externalIPs: [192.0.2.1], spec.trafficDistribution: PreferClose}
  examples:
  - {spec.trafficDistribution: PreferSameNode}
  - {spec.trafficDistribution: PreferSameZone}
- base: {apiVersion: v1, kind: Pod, spec: {automountServiceAccountToken: false, restartPolicy: Always, containers: [{name: main, image: busybox}]}}
  requests:
  - {subresource: eviction, body: {apiVersion: policy/v1, kind: Eviction, metadata: {name: sample}}}
  - {subresource: eviction, body: {apiVersion: policy/v1, kind: Eviction, metadata: {name: other}}}
  - {subresource: eviction, body: {apiVersion: policy/v1, kind: Eviction, metadata: {}}}
  - {subresource: eviction, body: {apiVersion: policy/v1, kind: Eviction, metadata: {name: sample}, deleteOptions: {preconditions: {uid: other}}}}
  - {subresource: eviction, body: {apiVersion: policy/v1, kind: Eviction, metadata: {name: sample}, deleteOptions: {propagationPolicy: Unknown}}}
  - {subresource: binding, body: {apiVersion: v1, kind: Binding, metadata: {name: sample}, target: {name: node1}}}
  - {subresource: binding, body: {apiVersion: v1, kind: Binding, metadata: {name: other}, target: {name: node1}}}
  - {subresource: binding, body: {apiVersion: v1, kind: Binding, metadata: {name: sample}, target: {}}}
  - {subresource: binding, body: {apiVersion: v1, kind: Binding, metadata: {name: sample}, target: {kind: Other, name: node1}}}
  - {subresource: binding, body: {apiVersion: v1, kind: Binding, metadata: {name: sample, uid: other}, target: {name: node1}}}
  include:
  - {set: pod, at: spec}
  - {set: condition, at: status}
  - {set: container, at: spec.ephemeralContainers.0, root: spec, sample: 4, with: {spec.ephemeralContainers: [{name: debug, image: busybox}]}}
  variants:
  - {spec.activeDeadlineSeconds: 60}
  - {spec.ephemeralContainers: [{name: debug, image: busybox, targetContainerName: main}]}
  - {status: {phase: Running, hostIP: 10.0.0.1, hostIPs: [{ip: 10.0.0.1}], podIP: 10.1.0.1, podIPs: [{ip: 10.1.0.1}], qosClass: BestEffort, nominatedNodeName: node1, startTime: "2020-01-01T00:00:00Z"}}
  - {status.containerStatuses: [{name: main, image: busybox, imageID: id, ready: true, restartCount: 1, state: {running: {startedAt: "2020-01-01T00:00:00Z"}}, lastState: {terminated: {exitCode: 1}}, volumeMounts: [{name: a, mountPath: /a}]}]}
  - {status.initContainerStatuses: [{name: init, image: busybox, imageID: id, ready: false, restartCount: 1, state: {waiting: {reason: Pulling}}}]}
  - {status.ephemeralContainerStatuses: [{name: debug, image: busybox, imageID: id, ready: false, restartCount: 0, state: {terminated: {exitCode: 1}}}]}
  - {status.observedGeneration: 1, status.conditions: [{type: PodResizePending, status: "True", observedGeneration: 1}]}
  - {status.containerStatuses.0.name: main, status.containerStatuses.0.resources: &sized {limits: {cpu: "2", memory: 2Gi}, requests: {cpu: "1", memory: 1Gi}}, status.containerStatuses.0.allocatedResources: {cpu: "1"}, status.containerStatuses.0.user: {linux: {uid: 1, gid: 1, supplementalGroups: [2]}}}
  - {spec.resourceClaims: [{name: gpu, resourceClaimTemplateName: gpu}], status.resourceClaimStatuses: [{name: gpu, resourceClaimName: gpu-1}]}
  - {status.resources: *sized, status.allocatedResources: {cpu: "1"}}
  - {spec.containers.0.resources.limits: {example.com/gpu: "1"}, status.containerStatuses.0.name: main, status.containerStatuses.0.allocatedResourcesStatus: [{name: example.com/gpu, resources: [{resourceID: a, health: Healthy, message: text}]}]}
  - {spec.containers.0.resources.limits: {example.com/gpu: "1"}, status.extendedResourceClaimStatus: {resourceClaimName: gpu, requestMappings: [{containerName: main, resourceName: example.com/gpu, requestName: first}]}}
  examples:
  - {metadata.labels.tier: a, spec.topologySpreadConstraints: [&spread {maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {}, matchLabelKeys: [tier, other]}]}
  - {metadata.labels.tier: a, spec.topologySpreadConstraints: [{<<: *spread, labelSelector: {matchLabels: {tier: a}}}]}
  - {metadata.annotations: {container.apparmor.security.beta.kubernetes.io/main: runtime/default}}
  - {metadata.annotations: &mirror {kubernetes.io/config.mirror: a}, spec.nodeName: node1, spec.resourceClaims: [{name: gpu, resourceClaimName: gpu}]}
  updates:
  - [{spec.nodeName: node1}, {status.nominatedNodeName: node2}]
  - [{spec.resources: *sized}, {spec.resources.limits.cpu: "3"}, resize]
  - [{spec.resources: *sized}, {spec.resources: null}, resize]
  - [{spec.resources: *sized}, {spec.resources.limits.hugepages-2Mi: 2Mi}, resize]
  - [{spec.containers.0.resources: *sized}, {spec.resources: *sized}, resize]
  - [{status.observedGeneration: 1, status.conditions: [{type: Ready, observedGeneration: 1}]}, {status: {conditions: [{type: Ready}, {type: Other}]}}]
  - [&burstable {spec.containers.0.resources: *sized}, &grown {spec.containers.0.resources.limits.cpu: "3"}]
  - [*burstable, *grown, resize]
  - [*burstable, {spec.containers.0.resources.limits.memory: 1Gi}, resize]
  - [*burstable, {spec.containers.0.resources.limits.cpu: 500m}, resize]
  - [*burstable, {spec.containers.0.resources.limits.cpu: "2.0001"}, resize]
  - [*burstable, {spec.containers.0.resources.limits.cpu: null}, resize]
  - [*burstable, {spec.containers.0.resources.requests.cpu: null}, resize]
  - [*burstable, {spec.containers.0.resources.requests: null}, resize]
  - [*burstable, {spec.containers.0.resources.limits.ephemeral-storage: 1Gi}, resize]
  - [*burstable, {spec.containers.0.resizePolicy: [{resourceName: cpu, restartPolicy: RestartContainer}]}, resize]
  - [*burstable, {spec.containers.0.image: other, spec.activeDeadlineSeconds: 5, metadata.labels.a: b, status.phase: Failed}, resize]
  - [*burstable, {spec.dnsPolicy: Unknown}, resize]
  - [*burstable, {spec.containers.0.resizePolicy: [{resourceName: disk}]}, resize]
  - [*burstable, {spec.containers.0.name: null}, resize]
  - [*burstable, {spec: null}, resize]
  - [{}, {spec.dnsPolicy: Unknown}, ephemeralcontainers]
  - [*burstable, {spec.containers.0.name: other}, resize]
  - [*burstable, {spec.containers.1: {name: other, image: busybox}}, resize]
  - [*burstable, {spec.containers: null}, resize]
  - [*burstable, {spec.resources.limits.cpu: "4"}, resize]
  - [*burstable, {metadata.resourceVersion: "1"}, resize]
  - [{}, {spec.containers.0.resources.requests.cpu: "1"}, resize]
  - [{spec.containers.0.resources.requests.cpu: "1"}, {spec.containers.0.resources.limits.memory: 1Gi}, resize]
  - [{<<: *burstable, spec.resources.limits.cpu: "4"}, *grown, resize]
  - [{<<: *burstable, spec.os.name: windows}, *grown, resize]
  - [{<<: *burstable, metadata.annotations: *mirror, spec.nodeName: node1}, *grown, resize]
  - [{<<: *burstable, status.containerStatuses: [{name: main, state: {running: {}}}]}, *grown, resize]
  - [{<<: *burstable, status.containerStatuses: [{name: main, state: {running: {}}, resources: {}}]}, *grown, resize]
  - [{spec.initContainers: [{name: init, image: busybox, resources: *sized}]}, &init {spec.initContainers.0.resources.limits.cpu: "3"}, resize]
  - [{spec.initContainers: [{name: init, image: busybox, resources: *sized, restartPolicy: Always}]}, *init, resize]
- base: {apiVersion: v1, kind: PodTemplate, template: &template {metadata: {labels: {app: web}}, spec: {restartPolicy: Always, containers: [{name: main, image: busybox}]}}}
  include: [{set: template, at: template, sample: 25}]
- base: {apiVersion: v1, kind: ReplicationController, spec: {replicas: 2, minReadySeconds: 5, selector: {app: web}, template: *template}, status: {replicas: 2, readyReplicas: 2, availableReplicas: 2, fullyLabeledReplicas: 2, observedGeneration: 1}}
  include: [{set: template, at: spec.template, sample: 25}, {set: condition, at: status}]

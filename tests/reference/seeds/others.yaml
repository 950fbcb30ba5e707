- base: {apiVersion: autoscaling/v1, kind: HorizontalPodAutoscaler, spec: {scaleTargetRef: &target {apiVersion: apps/v1, kind: Deployment, name: web}, minReplicas: 2, maxReplicas: 5, targetCPUUtilizationPercentage: 50}, status: {currentReplicas: 2, desiredReplicas: 2}}
  examples:
  - metadata.annotations: {autoscaling.alpha.kubernetes.io/metrics: '[{"type":"Resource","resource":{"name":"memory","targetAverageValue":"1Gi"}},{"type":"Pods","pods":{"metricName":"a","targetAverageValue":"5"}}]'}
  - metadata.annotations: {autoscaling.alpha.kubernetes.io/metrics: '[{"type":"External","external":{"metricName":"a","metricSelector":{"matchLabels":{"a":"b"}},"targetValue":"5"}},{"type":"Object","object":{"target":{"kind":"Service","name":"a"},"metricName":"a","targetValue":"5"}}]'}
  - metadata.annotations: {autoscaling.alpha.kubernetes.io/metrics: broken}
- base: {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, spec: {scaleTargetRef: *target, minReplicas: 2, maxReplicas: 5}, status: {currentReplicas: 2, desiredReplicas: 2}}
  include:
  - &conditions {set: condition, at: status}
  - {set: metric-target, at: spec.metrics.0.resource, with: &resource {spec.metrics: [{type: Resource, resource: {name: cpu, target: &average {type: AverageValue, averageValue: "5"}}}]}}
  - {set: metric-target, at: spec.metrics.0.containerResource, with: &container {spec.metrics: [{type: ContainerResource, containerResource: {name: cpu, container: main, target: *average}}]}}
  - {set: metric-target, at: spec.metrics.0.pods, with: &pods {spec.metrics: [{type: Pods, pods: {metric: &metric {name: load, selector: {matchLabels: {a: b}, matchExpressions: [{key: a, operator: Exists}]}}, target: *average}}]}}
  - {set: metric-target, at: spec.metrics.0.object, with: &object {spec.metrics: [{type: Object, object: {describedObject: *target, metric: *metric, target: *average}}]}}
  - {set: metric-target, at: spec.metrics.0.external, with: &external {spec.metrics: [{type: External, external: {metric: *metric, target: *average}}]}}
  variants:
  - *resource
  - *container
  - *pods
  - *object
  - *external
  - {spec.behavior: {scaleUp: &scaling {stabilizationWindowSeconds: 60, selectPolicy: Min, policies: [{type: Pods, value: 2, periodSeconds: 60}]}, scaleDown: *scaling}}
  - {status.currentMetrics: [{type: Resource, resource: {name: cpu, current: &current {averageValue: "5"}}}]}
  - {status.currentMetrics: [{type: ContainerResource, containerResource: {name: cpu, container: main, current: *current}}]}
  - {status.currentMetrics: [{type: Pods, pods: {metric: {name: load}, current: *current}}]}
  - {status.currentMetrics: [{type: Object, object: {describedObject: *target, metric: {name: load}, current: *current}}]}
  - {status.currentMetrics: [{type: External, external: {metric: {name: load}, current: *current}}]}
  examples:
  - {spec.minReplicas: 0, spec.metrics: [{type: External, external: {metric: {name: a}, target: *average}}]}
  - {spec.metrics: [{type: ContainerResource, containerResource: {name: example.com/gpu, container: main, target: *average}}]}
  - {spec.metrics: [{type: Resource, resource: {name: cpu, target: *average}, pods: {metric: {name: a}, target: *average}}]}
  - {spec.behavior: {scaleUp: {stabilizationWindowSeconds: 3601}}}
  - {spec.scaleTargetRef: {apiVersion: v1, kind: ReplicationController, name: web}}
  - {spec.scaleTargetRef: {kind: ReplicationController, name: web}}
  - {spec.scaleTargetRef.apiVersion: apps/}
  - {spec.behavior.scaleUp.tolerance: 50m}
  - {spec.scaleTargetRef.apiVersion: a/b/c}
  - {<<: *object, spec.metrics.0.object.describedObject.apiVersion: a/b/c}
- base: {apiVersion: coordination.k8s.io/v1, kind: Lease, spec: {holderIdentity: one, leaseDurationSeconds: 15, leaseTransitions: 2, acquireTime: &micro "2020-01-01T00:00:00.000000Z", renewTime: *micro}}
- base: {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, endpoints: [{addresses: [10.0.0.1], hostname: a, nodeName: node1, zone: a, conditions: {ready: true}, hints: {forZones: [{name: a}]}, targetRef: {kind: Pod, name: a}}], ports: [{name: http, port: 80, protocol: TCP, appProtocol: http}]}
  variants:
  - {addressType: IPv6, endpoints.0.addresses: ["fd00::1"]}
  - {addressType: FQDN, endpoints.0.addresses: [a.example.com]}
  - {endpoints.0.hints.forNodes: [{name: node1}]}
  examples:
  - {endpoints.0.addresses: [127.0.0.1]}
  - {endpoints.0.addresses: [169.254.0.1]}
  - {endpoints.0.addresses: [0.0.0.0]}
  - {endpoints.0.addresses: ["010.0.0.1"]}
  - {endpoints.0.addresses: ["::ffff:10.0.0.1"]}
  - {endpoints.0.hints.forZones: [{name: a}, {name: b}, {name: c}, {name: d}, {name: e}, {name: f}, {name: g}, {name: h}, {name: i}]}
  - {addressType: IPv6, endpoints.0.addresses: ["FD00::1"]}
  - {addressType: IPv6, endpoints.0.addresses: ["::ffff:10.0.0.1"]}
  - {addressType: FQDN, endpoints.0.addresses: [single]}
  - {addressType: FQDN, endpoints.0.addresses: [a.example.com.]}
- base: {apiVersion: events.k8s.io/v1, kind: Event, eventTime: *micro, action: Start, reason: Started, note: text, type: Normal, reportingController: example.com/agent, reportingInstance: one, regarding: {kind: Pod, name: a, namespace: comparison}, related: {kind: Node, name: node1}, series: {count: 2, lastObservedTime: *micro}}
- base: {apiVersion: networking.k8s.io/v1, kind: Ingress, spec: {ingressClassName: web, tls: [{hosts: [a.example.com], secretName: tls}], rules: [{host: a.example.com, http: {paths: [{path: /a, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}}
  include: [{set: backend, at: spec.defaultBackend}, {set: backend, at: spec.rules.0.http.paths.0.backend}, {set: load-balancer, at: status}]
  examples:
  - {metadata.annotations: {kubernetes.io/ingress.class: other}}
  - {metadata.annotations: {kubernetes.io/ingress.class: web}}
  - {spec.rules.0.host: "*.example.com"}
  - {spec.rules.0.host: "*"}
  - {spec.rules.0.host: 10.0.0.1}
  - {spec.rules.0.host: "a.*.com"}
  - {spec.rules.0.http.paths.0.path: /a//b}
  - {spec.rules.0.http.paths.0.path: /a/..}
  - {spec.rules.0.http.paths.0.path: /a%2fb}
  - {spec.rules.0.host: "*.example.com", spec.rules.0.http.paths.0.path: relative}
  - {spec.tls.0.hosts: ["*.example.com"]}
- base: {apiVersion: networking.k8s.io/v1, kind: IngressClass, spec: {controller: example.com/ingress, parameters: {apiGroup: example.com, kind: Settings, name: one, scope: Cluster}}}
  variants:
  - {spec.parameters.scope: Namespace, spec.parameters.namespace: other}
  examples:
  - {spec.controller: example.com/a b}
  - {spec.controller: example/a/b}
  - {spec.controller: example.com/}
  - {spec.controller: /a}
  - {spec.controller: "example.com/a:b@c"}
  - {spec.controller: "example.com/a?b"}
- base: {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, spec: {podSelector: {}, policyTypes: [Ingress]}}
  include: [{set: selector, at: spec.podSelector}, {set: peer, at: spec.ingress.0.from.0}, {set: peer, at: spec.egress.0.to.0, sample: 2}]
  variants:
  - {spec.policyTypes: null, spec.ingress: [{from: [{podSelector: {}}], ports: [{port: 80, endPort: 90, protocol: TCP}]}], spec.egress: [{to: [{podSelector: {}}], ports: [{port: http}]}]}
  examples:
  - {spec.ingress.0.from.0.ipBlock: {cidr: 10.0.0.1/8}}
  - {spec.ingress.0.from.0.ipBlock: {cidr: "fd00::/8", except: ["fd00::/64"]}}
  - {spec.ingress.0.from.0.ipBlock: {cidr: 10.0.0.0/8, except: [10.0.0.0/8]}}
  - {spec.ingress.0.from.0.ipBlock: {cidr: 10.0.0.0/8, except: [11.0.0.0/16]}}
  - {spec.ingress.0.from.0.ipBlock: {cidr: "010.0.0.0/8"}}
  - {spec.policyTypes: [Ingress, Egress, Ingress]}
- base: {apiVersion: node.k8s.io/v1, kind: RuntimeClass, handler: runc, overhead: {podFixed: {cpu: 100m}}, scheduling: {nodeSelector: {a: b}, tolerations: [{key: a, operator: Equal, value: b, effect: NoExecute, tolerationSeconds: 60}]}}
  examples:
  - {overhead.podFixed: {hugepages-2Mi: 2Mi}}
  - {overhead.podFixed: {example.com/gpu: 500m}}
  - {overhead.podFixed: {pods: "1"}}
- base: {apiVersion: policy/v1, kind: PodDisruptionBudget, spec: {minAvailable: 1, selector: {}, unhealthyPodEvictionPolicy: AlwaysAllow}, status: {currentHealthy: 2, desiredHealthy: 1, disruptionsAllowed: 1, expectedPods: 2, observedGeneration: 1, disruptedPods: {a: "2020-01-01T00:00:00Z"}}}
  include: [{set: selector, at: spec.selector}, *conditions]
  variants:
  - {spec.minAvailable: null, spec.maxUnavailable: 10%}
  examples:
  - {spec.maxUnavailable: 1}
- base: {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, value: 100, description: text, globalDefault: false, preemptionPolicy: Never}
  examples:
  - {value: 1000000001}
  - {metadata.name: system-other}
- base: {apiVersion: storage.k8s.io/v1, kind: CSIDriver, spec: {attachRequired: false, podInfoOnMount: true, fsGroupPolicy: File, requiresRepublish: true, seLinuxMount: true, storageCapacity: true, volumeLifecycleModes: [Ephemeral], tokenRequests: [{audience: api, expirationSeconds: 3600}]}}
  variants:
  - {spec.nodeAllocatableUpdatePeriodSeconds: 60, spec.serviceAccountTokenInSecrets: true}
  examples:
  - {spec.serviceAccountTokenInSecrets: false, spec.tokenRequests: null}
- base: {apiVersion: storage.k8s.io/v1, kind: CSINode, spec: {drivers: [{name: csi.example.com, nodeID: one, topologyKeys: [example.com/zone], allocatable: {count: 5}}]}}
  examples:
  - {spec.drivers.0.nodeID: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa}
- base: {apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, storageClassName: fast, capacity: 1Gi, maximumVolumeSize: 1Gi}
  include: [{set: selector, at: nodeTopology}]
- base: {apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: csi.example.com, parameters: {a: b}, reclaimPolicy: Retain, mountOptions: [ro], allowVolumeExpansion: true, volumeBindingMode: WaitForFirstConsumer, allowedTopologies: [{matchLabelExpressions: [{key: zone, values: [a]}]}]}
  examples:
  - {allowedTopologies: [{}]}
  - {allowedTopologies: [{matchLabelExpressions: [{key: a, values: [a, b]}]}, {matchLabelExpressions: [{key: a, values: [b, a]}]}]}
- base: {apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, spec: {attacher: csi.example.com, nodeName: node1, source: {persistentVolumeName: volume}}, status: {attached: true, attachmentMetadata: {a: b}, attachError: {message: text}, detachError: {message: text}}}
  variants:
  - {spec.source: {inlineVolumeSpec: {accessModes: [ReadWriteOnce], csi: {driver: csi.example.com, volumeHandle: a}}}}

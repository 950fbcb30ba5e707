# States that tables and field selectors show, as assignments to each kind's base object in ../seeds. Null removes.
Pod:
- {spec.nodeName: node1, spec.hostNetwork: true, spec.serviceAccountName: other, spec.schedulerName: mine, status: {phase: Running, podIP: 10.0.0.1, podIPs: [{ip: 10.0.0.1}], conditions: [{type: Ready, status: "True"}], containerStatuses: [{name: main, ready: true, restartCount: 2, state: {running: {}}, lastState: {terminated: {exitCode: 1, finishedAt: &then "2020-01-01T00:00:00Z"}}}]}}
- {status: {phase: Pending, nominatedNodeName: node2}}
- {status: {phase: Succeeded, containerStatuses: [{name: main, state: {terminated: {exitCode: 0, reason: Completed}}}]}}
- {status: {phase: Failed, reason: Evicted}}
- {status: {phase: Failed, containerStatuses: [{name: main, state: {terminated: {exitCode: 3}}}]}}
- {status: {phase: Running, containerStatuses: [{name: main, state: {terminated: {exitCode: 137, signal: 9}}}]}}
- {status: {phase: Running, containerStatuses: [{name: main, restartCount: 5, state: {waiting: {reason: CrashLoopBackOff}}}]}}
- {spec.containers.1: &second {name: second, image: b}, status: {phase: Running, containerStatuses: [&completed {name: main, state: {terminated: {exitCode: 0, reason: Completed}}}, {name: second, ready: true, state: {running: {}}}]}}
- {spec.containers.1: *second, status: {phase: Failed, containerStatuses: [*completed, {name: second, state: {terminated: {exitCode: 1, reason: Error}}}]}}
- {spec.initContainers: [*second], status: {phase: Pending, initContainerStatuses: [{name: second, state: {running: {}}}]}}
- {spec.initContainers: [*second], status: {phase: Pending, initContainerStatuses: [{name: second, restartCount: 1, state: {terminated: {exitCode: 2}}}]}}
- {spec.initContainers: [*second], status: {phase: Pending, initContainerStatuses: [{name: second, state: {waiting: {reason: ErrImagePull}}}]}}
- {spec.initContainers: [{name: second, image: b, restartPolicy: Always}], status: {phase: Running, initContainerStatuses: [{name: second, started: true, ready: true, restartCount: 1, state: {running: {}}}], containerStatuses: [{name: main, ready: true, state: {running: {}}}]}}
- {spec.readinessGates: [{conditionType: a.io/a}, {conditionType: a.io/b}], status: {conditions: [{type: a.io/a, status: "True"}]}}
- {spec.schedulingGates: [{name: a}]}
Node:
- {metadata.labels: {node-role.kubernetes.io/control-plane: "", node-role.kubernetes.io/db: "", kubernetes.io/role: edge}, spec.unschedulable: true, status: {conditions: [{type: Ready, status: "True"}], addresses: [{type: InternalIP, address: 192.0.2.1}, {type: ExternalIP, address: 192.0.2.2}], nodeInfo: {kubeletVersion: v1, osImage: Debian, kernelVersion: "6.1", containerRuntimeVersion: "docker://1"}}}
- {status: {conditions: [{type: Ready, status: Unknown}]}}
- {status: {}}
Service:
- {spec: {type: LoadBalancer, externalIPs: [192.0.2.9], selector: {b: c, a: b}, ports: &ports [{name: a, port: 80}, {name: b, port: 53, protocol: UDP}]}, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}, {hostname: a-rather-long-name.example.com}]}}}
- {spec: {type: LoadBalancer, ports: *ports}, status: null}
- {spec: {type: NodePort, externalIPs: [192.0.2.9], ports: *ports}, status: null}
- {spec: {type: ExternalName, externalName: example.com}, status: null}
- {spec: {clusterIP: None}, status: null}
Endpoints:
- {subsets: null}
- {subsets: [{addresses: &addresses [{ip: 10.0.0.1}, {ip: 10.0.0.2}, {ip: 10.0.0.3}, {ip: 10.0.0.4}]}]}
- {subsets: [{addresses: *addresses, ports: *ports}]}
- {subsets: [{addresses: [{ip: "fd00::1"}], ports: *ports}]}
- {subsets: [{notReadyAddresses: *addresses, ports: *ports}]}
EndpointSlice:
- {endpoints: [], ports: null}
- {endpoints: [{addresses: [10.0.0.1, 10.0.0.2]}, {addresses: [10.0.0.3, 10.0.0.4]}], ports: [{name: a}, {name: b, port: 2}, {name: ""}, {name: d, port: 4}]}
Event:
- {involvedObject: {kind: Pod, name: a, namespace: comparison, uid: u, apiVersion: v1, resourceVersion: "7", fieldPath: "spec.containers{a}"}, message: " text\n", lastTimestamp: "2021-01-01T00:00:00Z"}
- {involvedObject.name: null, count: null, source: {component: kubelet}, firstTimestamp: null}
- &new {eventTime: &precisely "2020-01-01T00:00:00.000000Z", action: Start, reportingComponent: example.com/agent, reportingInstance: one, source: null, count: null, firstTimestamp: null}
- {<<: *new, series: {count: 3, lastObservedTime: "2021-01-01T00:00:00.000000Z"}}
Event.events.k8s.io/v1:
- {regarding: {kind: Pod, name: a, namespace: comparison, uid: u, apiVersion: v1, resourceVersion: "7", fieldPath: "spec.containers{a}"}, series: null}
ResourceQuota:
- {status: {hard: {pods: "10", limits.cpu: "2", requests.memory: 1Gi, count/limits.example.com: "1"}, used: {limits.cpu: 500m}}}
- {status: null}
PersistentVolume:
- {spec.accessModes: [ReadWriteMany, ReadOnlyMany, ReadWriteOnce], spec.claimRef: {namespace: a, name: b}, spec.storageClassName: fast, status: {phase: Failed, reason: Broken}}
- {metadata.annotations: {volume.beta.kubernetes.io/storage-class: old}, spec.volumeMode: Block}
PersistentVolumeClaim:
- {spec.volumeName: pv, spec.storageClassName: fast, spec.volumeAttributesClassName: gold, status: {phase: Bound, capacity: {storage: 2Gi}, accessModes: [ReadWriteOncePod]}}
- {spec.volumeName: pv, status: {phase: Pending}}
- {metadata.annotations: {volume.beta.kubernetes.io/storage-class: old}}
ReplicationController: &workload
- {status: {replicas: 3, readyReplicas: 1}, spec.template.spec.containers.1: *second}
ReplicaSet:
- {status: {replicas: 3, readyReplicas: 1}, spec.selector.matchExpressions: &expressions [{key: app, operator: In, values: [web, db]}, {key: old, operator: DoesNotExist}], spec.template.spec.containers.1: *second}
Deployment:
- {status: {replicas: 3, readyReplicas: 1}, spec.selector.matchExpressions: *expressions, spec.template.spec.containers.1: *second}
StatefulSet: *workload
DaemonSet:
- {spec.template.spec.nodeSelector: {b: c, a: b}, spec.selector.matchExpressions: *expressions}
ControllerRevision:
- {metadata.ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: logs, uid: u, controller: true}]}
- {metadata.ownerReferences: [{apiVersion: v1, kind: Pod, name: logs, uid: u, controller: true}]}
Job:
- {spec.parallelism: 3, status: {succeeded: 2, startTime: *then}}
- {spec.completions: 4, status: {succeeded: 4, startTime: *then, completionTime: "2020-01-01T00:03:20Z", conditions: [&met {type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
- {status: {startTime: *then, conditions: [*met]}}
- {status: {startTime: *then, conditions: [&doomed {type: FailureTarget, status: "True"}]}}
- {status: {startTime: *then, conditions: [*doomed, {type: Failed, status: "True"}]}}
- {spec.suspend: true, status: {conditions: [{type: Suspended, status: "True"}]}}
CronJob:
- {status: null, spec.jobTemplate.spec.template.spec.containers.1: *second}
HorizontalPodAutoscaler:
- {spec.metrics: null, status: null}
- &utilization {spec.metrics: [&cpu {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}], status: {desiredReplicas: 2, currentReplicas: 1}}
- {<<: *utilization, status.currentMetrics: [{type: Resource, resource: {name: cpu, current: {averageUtilization: 20, averageValue: 100m}}}]}
- spec.metrics: &amounts
  - {type: Resource, resource: {name: memory, target: &average {type: AverageValue, averageValue: 1Gi}}}
  - {type: ContainerResource, containerResource: {name: cpu, container: main, target: {type: Utilization, averageUtilization: 50}}}
  - *cpu
  status: {desiredReplicas: 2, currentMetrics: [{type: Resource, resource: {name: memory, current: &current {averageValue: 1Mi}}}, {type: ContainerResource, containerResource: {name: cpu, container: main, current: {averageUtilization: 7}}}]}
- {spec.metrics: *amounts, status: null}
- spec.metrics: &custom
  - {type: Pods, pods: {metric: &metric {name: a}, target: *average}}
  - {type: Object, object: {metric: *metric, describedObject: &described {kind: Service, name: a}, target: *average}}
  status: {desiredReplicas: 2, currentMetrics: [{type: Pods, pods: {metric: *metric, current: *current}}, {type: Object, object: {metric: *metric, describedObject: *described, current: *current}}]}
- {spec.metrics: *custom, status: null}
- spec.metrics: &external
  - {type: External, external: {metric: *metric, target: *average}}
  - {type: External, external: {metric: *metric, target: {type: Value, value: "5"}}}
  status: {desiredReplicas: 2, currentMetrics: [{type: External, external: {metric: *metric, current: *current}}, {type: External, external: {metric: *metric, current: {value: "3"}}}]}
- {spec.metrics: *external, status: null}
HorizontalPodAutoscaler.autoscaling/v1:
- {spec.targetCPUUtilizationPercentage: 50, status: {currentReplicas: 1, desiredReplicas: 2, currentCPUUtilizationPercentage: 20}}
- {spec.targetCPUUtilizationPercentage: null, status: null}
PodDisruptionBudget:
- {spec: {maxUnavailable: 25%}}
Ingress:
- {spec.ingressClassName: null, spec.tls: null, spec.rules: [{host: a.test}, {}, {host: b.test}, {host: c.test}, {host: d.test}], status: {loadBalancer: {ingress: [{ip: 192.0.2.2}, {ip: 192.0.2.1}, {hostname: a-rather-long-name.example.com}]}}}
IngressClass:
- {metadata.annotations: {ingressclass.kubernetes.io/is-default-class: "true"}, spec.parameters: null}
NetworkPolicy:
- {spec.podSelector: {}}
- {spec.podSelector: {matchExpressions: *expressions}}
StorageClass:
- {metadata.annotations: {storageclass.kubernetes.io/is-default-class: "true"}, allowVolumeExpansion: null}
RoleBinding: &subjects
- {subjects: [{kind: User, name: a}, {kind: User, name: b}, {kind: Group, name: c}, {kind: ServiceAccount, name: d, namespace: e}]}
ClusterRoleBinding: *subjects
CertificateSigningRequest:
- {spec.expirationSeconds: 7200, status: {conditions: [{type: Denied, status: "True"}]}}
- {spec.expirationSeconds: null, status: {conditions: [{type: Approved, status: "True"}, {type: Failed, status: "True"}]}}

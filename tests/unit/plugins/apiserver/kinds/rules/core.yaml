ConfigMap:
- accept: {metadata.resourceVersion: "0"}
- reject: {metadata.generateName: a.}
- reject: {metadata.finalizers: [hold]}
- {from: {}, reject: {metadata.finalizers: [hold]}}
- reject: {metadata.ownerReferences: [{apiVersion: a/b/c, kind: A, name: a, uid: a}]}
- accept: {metadata.ownerReferences: [&owner {apiVersion: v1, kind: Node, name: a, uid: a, controller: true}, *owner]}
  has: {metadata.ownerReferences: [*owner]}
Widget:
- accept: {metadata.finalizers: [hold.example.com]}
- reject: {metadata.finalizers: ["a b"]}
Secret:
- reject: {type: kubernetes.io/dockerconfigjson, data: {.dockerconfigjson: W10=}}
- reject: {type: kubernetes.io/ssh-auth, data: {ssh-privatekey: ""}}
- accept: {type: kubernetes.io/tls, data: {tls.crt: "", tls.key: ""}}
ServiceAccount:
- {accept: {secrets: [{name: a, namespace: b, kind: Secret}]}, has: {secrets: [{name: a}]}}
Event:
- accept: {metadata.name: "system:x.1"}
- accept: {metadata.finalizers: [hold]}
Namespace:
- reject: {metadata.name: a.b}
- reject: {spec.finalizers: [hold]}
- {from: {}, reject: {status.phase: Terminating}}
LimitRange:
- accept: {metadata.name: null}
- accept: {spec.limits: [{type: Container, min: {cpu: 100m}, max: {cpu: "2"}, maxLimitRequestRatio: {cpu: "20"}}]}
- reject: {spec.limits: [{type: Container, min: {cpu: 100m}, max: {cpu: 150m}, maxLimitRequestRatio: {cpu: 1600m}}]}
- accept: {spec.limits: [{type: example.com/a, max: {pods: "1"}}]}
- reject: {spec.limits: [{type: "a b/c"}]}
ResourceQuota:
- reject: {spec.hard: {count/pods: 500m}}
- accept: {spec.hard: {requests.example.com/gpu: 500m}}
- reject: {spec.scopeSelector.matchExpressions: [{scopeName: BestEffort, operator: Exists}, {scopeName: NotBestEffort, operator: Exists}]}
- reject: {spec.scopes: [PriorityClass], spec.hard: {requests.ephemeral-storage: "1"}}
- {from: {}, accept: {spec.scopeSelector.matchExpressions: [{scopeName: BestEffort, operator: Exists}]}}
Endpoints:
- reject: {subsets.0.ports.0.appProtocol: "a b"}
- reject: {subsets.0.addresses.0.ip: ""}
Node:
- {accept: {spec.taints: null}, has: {spec.taints: [{key: node.kubernetes.io/not-ready, effect: NoSchedule}]}}
- reject: {spec.podCIDRs: [10.1.0.0/24, 10.2.0.0/24]}
- {accept: {spec.podCIDRs: [10.2.0.0/24]}, has: {spec.podCIDRs: [10.1.0.0/24]}}
- reject: {status.capacity: {pods: 500m}}
- {from: {}, reject: {spec.externalID: a}}
- {from: {}, reject: {status.addresses: [&address {type: Hostname, address: a}, *address]}}
PersistentVolume:
- {from: {status: {phase: Available, lastPhaseTransitionTime: &then "2020-01-01T00:00:00Z"}}, accept: {status: {phase: Available}}, has: {status.lastPhaseTransitionTime: *then}}
- reject: {spec.hostPath.path: //., spec.persistentVolumeReclaimPolicy: Recycle}
- reject: {spec.hostPath: null, spec.csi: {driver: a, volumeHandle: a, nodePublishSecretRef: {name: a, namespace: A}}}
- accept: {spec.hostPath: null, spec.csi: {driver: a, volumeHandle: a, nodeStageSecretRef: {}}}
- reject: {spec.hostPath: null, spec.cinder: {volumeID: a, secretRef: {name: a}}}
- {from: &csi {spec.hostPath: null, spec.csi: {driver: a, volumeHandle: a}}, accept: &expand {spec.csi.controllerExpandSecretRef: &secret {name: a, namespace: b}}}
- {from: *csi, reject: {spec.csi.nodeExpandSecretRef: *secret}}
- {from: {<<: *csi, spec.csi.controllerExpandSecretRef: *secret}, reject: {spec.csi.controllerExpandSecretRef.name: b}}
- from: &beta {spec.nodeAffinity.required.nodeSelectorTerms: [{matchExpressions: [{key: beta.kubernetes.io/os, operator: Exists}]}]}
  accept: {spec.nodeAffinity.required.nodeSelectorTerms.0.matchExpressions.0.key: kubernetes.io/os}
- {from: *beta, reject: {spec.nodeAffinity.required.nodeSelectorTerms.0.matchExpressions.0.key: a}}
PersistentVolumeClaim:
- {accept: {spec.dataSourceRef: &backup {apiGroup: example.com, kind: Backup, name: a}}, has: {spec.dataSource: *backup}}
- {accept: {spec.dataSourceRef: {kind: PersistentVolumeClaim, name: a, namespace: b}}, has: {spec.dataSourceRef: null}}
- reject: {spec.dataSourceRef: {apiGroup: A_b, kind: Backup, name: a}}
- {from: {spec.volumeName: a}, accept: {spec.storageClassName: a}}
- {from: &annotated {metadata.annotations: {volume.beta.kubernetes.io/storage-class: a}}, accept: {spec.storageClassName: a, metadata.annotations: null}}
- {from: *annotated, reject: {spec.storageClassName: b}}
- {from: {}, reject: *annotated}
- {from: {}, reject: {status.capacity.storage: "-1"}}
- {from: {}, reject: {status.allocatedResources.cpu: "1"}}
- {from: {}, reject: {status.allocatedResourceStatuses.storage: Growing}}
Service:
- accept: {metadata.name: 1a}
- reject: {spec.ports.0.appProtocol: "a b"}
- reject: {spec.type: ExternalName, spec.externalName: Example.com}
- accept: {spec.type: ExternalName, spec.externalName: example.com., spec.ports.0.nodePort: 30007}
- reject: {spec.type: ExternalName, spec.externalName: a, spec.ipFamilies: [IPv4]}
- accept: {spec.type: LoadBalancer, spec.loadBalancerSourceRanges: [" 10.0.0.0/8 "]}
- reject: {spec.type: LoadBalancer, metadata.annotations: {service.beta.kubernetes.io/load-balancer-source-ranges: "10.0.0.0/8, a"}}
- reject: {metadata.annotations: {service.beta.kubernetes.io/load-balancer-source-ranges: 10.0.0.0/8}}
- reject: {metadata.annotations: {service.kubernetes.io/topology-mode: Auto, service.kubernetes.io/topology-aware-hints: a}}
- reject: {spec.type: LoadBalancer, spec.loadBalancerClass: "a b"}
- reject: {spec.ipFamilies: [IPv4, IPv4], spec.ipFamilyPolicy: PreferDualStack}
- reject: {spec.ipFamilies: [IPv4, IPv6]}
- reject: {spec.ipFamilies: [IPv4, IPv6], spec.ipFamilyPolicy: PreferDualStack}
- {accept: {spec.ipFamilyPolicy: PreferDualStack}, has: {spec.ipFamilies: [IPv4]}}
- reject: {spec.clusterIP: None, spec.ipFamilies: [IPv6]}
- {accept: {spec.clusterIP: None, spec.selector: null}, has: {spec.ipFamilies: [IPv4, IPv6], spec.ipFamilyPolicy: RequireDualStack}}
- {from: &local {spec.type: LoadBalancer, spec.externalTrafficPolicy: Local}, accept: {spec.externalTrafficPolicy: Cluster}, has: {spec.healthCheckNodePort: null}}
- {from: {<<: *local, spec.healthCheckNodePort: 30008}, accept: {spec.healthCheckNodePort: null}, has: {spec.healthCheckNodePort: 30008}}
- {from: {<<: *local, spec.healthCheckNodePort: 30008}, reject: {spec.healthCheckNodePort: 30007}}
- {from: {<<: *local, status.loadBalancer.ingress: [{ip: 192.0.2.1}]}, accept: {spec.type: ClusterIP}, has: {status.loadBalancer: {}, spec.ports.0.nodePort: null}}
- {from: *local, accept: {spec.type: ExternalName, spec.externalName: a}, has: {spec.clusterIP: null}}
- {from: *local, reject: {spec.loadBalancerClass: a}}
- {from: {spec.externalIPs: [192.0.2.1]}, accept: {spec.externalIPs: null}, has: {spec.externalTrafficPolicy: null}}
- {from: {spec.type: NodePort, spec.ports.0.nodePort: 30007}, accept: {spec.ports: [{name: http, port: 81}]}, has: {spec.ports.0.nodePort: 30007}}
- {from: {spec.type: NodePort, spec.ports.0.nodePort: 30007}, accept: {spec.ports: [{name: http, port: 80}, {name: b, port: 81, nodePort: 30007}]}}
- {from: {spec.ipFamilyPolicy: PreferDualStack}, accept: {spec.ipFamilyPolicy: null}, has: {spec.ipFamilyPolicy: PreferDualStack}}
- {from: {}, reject: {spec.clusterIP: None}}
- {from: {}, reject: {status.loadBalancer.ingress: [{ip: 192.0.2.1}]}}
- {from: *local, accept: {status.loadBalancer.ingress: [{ip: 192.0.2.1}]}, has: {status.loadBalancer.ingress.0.ipMode: VIP}}
- {from: *local, reject: {status.loadBalancer.ingress: [{hostname: 192.0.2.1}]}}
- {from: *local, reject: {status.loadBalancer.ingress: [{hostname: a, ipMode: VIP}]}}

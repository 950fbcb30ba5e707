Pod:
# security
- accept: {spec.C.securityContext: {allowPrivilegeEscalation: false, capabilities: {add: [SYS_ADMIN]}}}
- reject: {spec.C.securityContext: {allowPrivilegeEscalation: false, capabilities: {add: [CAP_SYS_ADMIN]}}}
- reject: {spec.C.securityContext: {allowPrivilegeEscalation: false, privileged: true}}
- accept: {spec.C.securityContext.appArmorProfile: {type: Localhost, localhostProfile: /usr/bin/app}}
- reject: {spec.C.securityContext.appArmorProfile: {type: Localhost, localhostProfile: " a"}}
- reject: {spec.C.securityContext.seccompProfile: {type: Localhost, localhostProfile: ../a}}
- reject: {spec.C.securityContext.seccompProfile: {type: RuntimeDefault, localhostProfile: ""}}
- reject: {spec.hostIPC: true, spec.securityContext.sysctls: [{name: kernel.shmmax, value: "1"}]}
- reject: {spec.hostIPC: true, spec.securityContext.sysctls: [{name: fs/mqueue/msg_max, value: "1"}]}
- accept: {spec.hostIPC: true, spec.securityContext.sysctls: [{name: net.core.somaxconn, value: "1"}]}
- reject: {spec.hostNetwork: true, spec.securityContext.sysctls: [{name: net.core.somaxconn, value: "1"}]}
- reject: {spec.hostPID: true, spec.shareProcessNamespace: true}
- reject: {spec.os.name: windows, spec.C.securityContext.runAsUser: 0}
- reject: {spec.os.name: windows, spec.securityContext.fsGroup: 1}
- reject: {spec.os.name: windows, spec.hostPID: true}
- reject: {spec.os.name: windows, spec.shareProcessNamespace: false}
- accept: {spec.os.name: windows, spec.securityContext: {runAsNonRoot: true, windowsOptions: {runAsUserName: 'NT AUTHORITY\SYSTEM'}}}
- reject: {spec.os.name: linux, spec.securityContext.windowsOptions: {}}
- reject: {spec.securityContext.windowsOptions.runAsUserName: 'a\b\c'}
- reject: {spec.securityContext.windowsOptions.runAsUserName: ". ."}
- reject: {spec.securityContext.windowsOptions.hostProcess: true}
- accept: {spec.securityContext.windowsOptions.hostProcess: true, spec.hostNetwork: true}
- reject: {spec.securityContext.windowsOptions.hostProcess: true, spec.hostNetwork: true, spec.C.securityContext.windowsOptions.hostProcess: false}
# annotations
- accept: {metadata.annotations: &apparmor {container.apparmor.security.beta.kubernetes.io/main: localhost/app}}
  has: {spec.C.securityContext.appArmorProfile: {type: Localhost, localhostProfile: app}}
- accept: {metadata.annotations: *apparmor, spec.securityContext.appArmorProfile: {type: Localhost, localhostProfile: app}}
  has: {spec.C.securityContext: null}
- accept: {metadata.annotations: *apparmor, spec.securityContext.appArmorProfile: {type: RuntimeDefault}}
- accept: {spec.securityContext.appArmorProfile: {type: Localhost, localhostProfile: app}}
  has: {metadata.annotations: null}
- reject: {metadata.annotations: *apparmor, spec.C.securityContext.appArmorProfile: {type: Unconfined}}
- reject: {metadata.annotations: {container.apparmor.security.beta.kubernetes.io/other: unconfined}}
- reject: {metadata.annotations: {container.apparmor.security.beta.kubernetes.io/main: strict}}
- accept: {metadata.annotations: {container.apparmor.security.beta.kubernetes.io/main: ""}}
- {from: {}, reject: {metadata.annotations: *apparmor}}
- {from: {metadata.annotations: *apparmor}, reject: {metadata.annotations: null}}
- {from: {metadata.annotations: *apparmor}, accept: {metadata.labels: {a: b}}}
- accept: {metadata.annotations: {seccomp.security.alpha.kubernetes.io/pod: docker/default}, spec.securityContext.seccompProfile.type: RuntimeDefault}
- reject: {metadata.annotations: {seccomp.security.alpha.kubernetes.io/pod: unconfined}, spec.securityContext.seccompProfile.type: RuntimeDefault}
- reject: {metadata.annotations: {container.seccomp.security.alpha.kubernetes.io/main: localhost/../a}}
- reject: {metadata.annotations: {kubernetes.io/config.mirror: a}}
- accept: {metadata.annotations: {controller.kubernetes.io/pod-deletion-cost: "-5"}}
- reject: {metadata.annotations: {controller.kubernetes.io/pod-deletion-cost: "+5"}}
- reject: {metadata.annotations: {controller.kubernetes.io/pod-deletion-cost: "2147483648"}}
# containers
- reject: {spec.C.image: " busybox"}
- {accept: {spec.C.image: Busybox}, has: {spec.C.imagePullPolicy: IfNotPresent}}
- {accept: {spec.C.image: "Registry.example:5000/a/b"}, has: {spec.C.imagePullPolicy: Always}}
- {accept: {spec.C.image: "a:latest@sha256:0000000000000000000000000000000000000000000000000000000000000000"}, has: {spec.C.imagePullPolicy: Always}}
- accept: {spec.C.env: [{name: A, valueFrom: {fieldRef: {fieldPath: spec.host}}}]}
- reject: {spec.C.env: [{name: A, valueFrom: {fieldRef: {apiVersion: v2, fieldPath: metadata.name}}}]}
- reject: {spec.C.env: [{name: A, valueFrom: {fieldRef: {fieldPath: "metadata.labels['a b']"}}}]}
- accept: {spec.C.env: [{name: A, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['Example.com/A']"}}}]}
- reject: {spec.C.env: [{name: A, valueFrom: {resourceFieldRef: {resource: limits.cpu, divisor: 1Mi}}}]}
- reject: {spec.C.env: [{name: A, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1m}}}]}
- accept: {spec.C.env: [{name: A, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1024Ki}}}]}
- reject: {spec.C.env: [{name: A, valueFrom: {secretKeyRef: {name: A_b, key: a}}}]}
- accept: {spec.C.envFrom: [{secretRef: {name: a-}}]}
- reject: {spec.C.envFrom: [{configMapRef: {name: A}}]}
- {accept: {spec.C.resources.limits.cpu: 100u}, has: {spec.C.resources: {limits: {cpu: 1m}, requests: {cpu: 1m}}}}
- reject: {spec.C.resources.limits: {memory: 1Gi, hugepages-2Mi: 3Mi}}
- reject: {spec.C.resources.limits: {memory: 1Gi, hugepages-large: 2Mi}}
- accept: {spec.C.resources.limits: {memory: 1Gi, hugepages-2Mi: 4Mi}}
- reject: {spec.C.resources.limits: {requests.example.com/gpu: "1"}}
- reject: {spec.C.resources.limits: {example.com/gpu: 500m}}
- accept: {spec.C.resources.requests: {kubernetes.io/thing: 500m}}
- {accept: {spec.hostNetwork: true, spec.C.ports: [{containerPort: 80}]}, has: {spec.C.ports.0.hostPort: 80}}
- reject: {spec.hostNetwork: true, spec.C.ports: [{containerPort: 80, hostPort: 81}]}
- accept: {spec.hostNetwork: true, spec.initContainers: [{name: a, image: a, ports: [{containerPort: 80, hostPort: 81}]}]}
- accept: {spec.initContainers: [{name: a, image: a, ports: &port [{containerPort: 80, hostPort: 80}]}, {name: b, image: a, ports: *port}]}
- reject: {spec.C.ports: *port, spec.containers.1: {name: b, image: a, ports: *port}}
- reject: {spec.C.lifecycle.preStop.sleep.seconds: 31}
- {accept: {spec.C.restartPolicy: Never}, has: {spec.C.restartPolicy: Never}}
- reject: {spec.volumes: [{name: a}], spec.C.volumeMounts: [{name: a, mountPath: /a, readOnly: true, recursiveReadOnly: Enabled, mountPropagation: HostToContainer}]}
- reject: {spec.volumes: [{name: a, persistentVolumeClaim: {claimName: a}}], spec.C.volumeDevices: [{name: a, devicePath: /a}, {name: a, devicePath: /b}]}
# feature gates that are off
- reject: {spec.hostUsers: false, spec.hostNetwork: true}
- reject: {spec.resourceClaims: [{name: "not valid"}], spec.C.resources.claims: [{name: other}]}
- reject: {spec.resources.limits.cpu: "-1"}
- reject: {spec.C.resizePolicy: [{resourceName: disk}]}
- reject: {spec.securityContext.seLinuxChangePolicy: MountOption}
- {accept: {spec.volumes: [{name: a, projected: {sources: [{clusterTrustBundle: {path: a}}]}}]}, has: {spec.volumes.0.projected.sources: [{}]}}
- {from: {}, reject: {spec.hostnameOverride: a}}
- {accept: {spec.volumes: [{name: a, image: {reference: a}}], spec.C.volumeMounts: [{name: a, mountPath: /a}]}, has: {spec.volumes.0.image.pullPolicy: Always}}
# volumes
- reject: {spec.volumes: [{name: a, projected: {sources: [{secret: &item {name: a, items: [{key: a, path: a}]}}, {configMap: *item}]}}]}
- accept: {spec.volumes: [{name: a, ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1}}, dataSource: {kind: PersistentVolumeClaim, name: a}}}}}]}
- reject: {spec.volumes: [{name: a, ephemeral: {volumeClaimTemplate: {metadata: {name: a}, spec: &claim {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1}}}}}}]}
- reject: {spec.volumes: [{name: a, ephemeral: {volumeClaimTemplate: {spec: *claim}}}, {name: b, persistentVolumeClaim: {claimName: sample-a}}]}
- reject: {spec.volumes: [{name: a, gitRepo: {repository: a, directory: ../a}}]}
- reject: {spec.volumes: [{name: a, iscsi: {targetPortal: a, iqn: a}}]}
- reject: {spec.volumes: [{name: a, iscsi: {targetPortal: a, iqn: "iqn.2001-04.com.example:a", chapAuthSession: true}}]}
- reject: {spec.volumes: [{name: a, iscsi: {targetPortal: a, iqn: "iqn.2001-04.com.example:a", lun: 256}}]}
- reject: {spec.volumes: [{name: a, fc: {targetWWNs: [a]}}]}
- reject: {spec.volumes: [{name: a, fc: {targetWWNs: [a], lun: 0, wwids: [a]}}]}
- accept: {spec.volumes: [{name: a, fc: {wwids: [a], lun: 256}}]}
- reject: {spec.volumes: [{name: a, flocker: {datasetName: a/b}}]}
- reject: {spec.volumes: [{name: a, flexVolume: {driver: a, options: {a.K8s.io/b: c}}}]}
- reject: {spec.volumes: [{name: a, quobyte: {registry: a, volume: a}}]}
- reject: {spec.volumes: [{name: a, azureDisk: {diskName: a, diskURI: "https://a", kind: Managed}}]}
- accept: {spec.volumes: [{name: a, scaleIO: {gateway: a, system: a, volumeName: a}}]}
# placement
- accept: {spec.topologySpreadConstraints: [{maxSkew: 1, topologyKey: "not a key", whenUnsatisfiable: DoNotSchedule}]}
- reject: {metadata.labels: {a: b}, spec.topologySpreadConstraints: [{maxSkew: 1, topologyKey: a, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {a: b}}, matchLabelKeys: [a]}]}
- accept: {metadata.labels: {a: b}, spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: a, labelSelector: {}, matchLabelKeys: [a, c]}]}
  has: {spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution.0.labelSelector: {matchExpressions: [{key: a, operator: In, values: [b]}]}}
- reject: {metadata.labels: {a: b}, spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: a, labelSelector: {matchLabels: {a: b}}, matchLabelKeys: [a]}]}
# updates
- from: &gated {spec.schedulingGates: [{name: a}]}
  accept: &zone {spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}
- {from: {}, reject: *zone}
- {from: {<<: [*gated, *zone]}, accept: {spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms.0.matchExpressions.1: {key: b, operator: Exists}}}
- {from: {<<: [*gated, *zone]}, reject: {spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms.1: {matchExpressions: [{key: b, operator: Exists}]}}}
- {from: {<<: [*gated, *zone]}, reject: {spec.affinity: null}}
- {from: *gated, reject: {spec.affinity.podAffinity: {}}}
- {from: *gated, accept: {spec.nodeSelector: {a: b}, spec.schedulingGates: null}}
- {from: {spec.activeDeadlineSeconds: 5}, reject: {spec.activeDeadlineSeconds: 6}}
- {from: {}, via: ephemeralcontainers, accept: {spec.ephemeralContainers: [{name: a, image: a, resources: {}}]}}
- {from: {spec.volumes: [{name: a}]}, via: ephemeralcontainers, reject: {spec.ephemeralContainers: [{name: a, image: a, volumeMounts: [{name: a, mountPath: /a, subPath: a}]}]}}
- {from: {}, accept: {spec.priority: null, spec.preemptionPolicy: null, spec.tolerations: null}, has: {spec.priority: 0}}
- {from: {}, reject: {spec.affinity: {}}}
# status
- {from: {}, accept: {status.podIP: 10.0.0.1, status.podIPs: [{ip: 10.0.0.2}]}, has: {status.podIPs: [{ip: 10.0.0.1}]}}
- {from: {}, accept: {status.podIPs: [{ip: 10.0.0.1}, {ip: "fd00::1"}]}, has: {status.podIP: 10.0.0.1}}
- {from: {}, reject: {status.podIPs: [{ip: 10.0.0.1}, {ip: 10.0.0.2}]}}
- {from: {}, reject: {status.hostIP: 10.0.0.1, status.hostIPs: [{ip: 10.0.0.2}]}}
- {from: {}, accept: {status.hostIP: 10.0.0.1}, has: {status.hostIPs: null}}
- {from: {}, reject: {status.qosClass: Guaranteed}}
- {from: {}, accept: {status.qosClass: null}, has: {status.qosClass: BestEffort}}
- {from: {}, reject: {status.conditions: [{type: "a b", status: "True"}]}}
- {from: {}, reject: {status.containerStatuses: [{name: main, user: {linux: {uid: -1}}}]}}
- {from: {}, reject: {status.containerStatuses: [{name: main, allocatedResourcesStatus: [{name: cpu}]}]}}
- {from: {}, reject: {status.nominatedNodeName: A_b}}
- {from: {spec.restartPolicy: Never, status.containerStatuses: &failed [{name: main, state: {terminated: {exitCode: 1}}}]}, reject: &running {status.containerStatuses.0.state: {running: {}}}}
- {from: {spec.restartPolicy: OnFailure, status.containerStatuses: *failed}, accept: *running}
- {from: {spec.C.restartPolicy: Never, status.containerStatuses: *failed}, reject: *running}
- {from: {spec.C.restartPolicy: Never, spec.C.restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [1]}}], status.containerStatuses: *failed}, accept: *running}
- {from: {spec.C.restartPolicy: Never, spec.C.restartPolicyRules: [{action: Restart, exitCodes: {operator: NotIn, values: [1]}}], status.containerStatuses: *failed}, reject: *running}
- {from: {spec.C.restartPolicy: Never, spec.C.restartPolicyRules: [{action: RestartAllContainers, exitCodes: {operator: In, values: [2]}}], status.containerStatuses: *failed}, accept: *running}
- {from: {spec.restartPolicy: OnFailure, status.containerStatuses: [{name: main, state: {terminated: {exitCode: 0}}}]}, reject: *running}
PodTemplate:
- {accept: {template.spec.C.image: " busybox"}, has: {metadata.generation: 1}}
- {from: {}, accept: {template.metadata.labels.a: b}, has: {metadata.generation: 2}}
- accept: {template.metadata: {finalizers: ["a b"], ownerReferences: [{name: a}]}}
- reject: {template.metadata.annotations: {container.apparmor.security.beta.kubernetes.io/other: unconfined}}

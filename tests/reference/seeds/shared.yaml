# Sets of variants that several kinds include. Paths are relative to where the set is included.
metadata:
  variants:
  - {labels: {example.com/team: blue}, annotations: {example.com/note: text}, finalizers: [example.com/hold]}
  - ownerReferences: [{apiVersion: v1, kind: Node, name: owner, uid: 11111111-1111-1111-1111-111111111111, controller: true, blockOwnerDeletion: true}]
  - {generateName: sample-, generation: 3, deletionGracePeriodSeconds: 5, selfLink: /x, creationTimestamp: "2020-01-01T00:00:00Z"}
  examples:
  - {name: null, generateName: sample-}
  - {name: null, generateName: Sample_}
  - {resourceVersion: "0"}
  - {resourceVersion: "5"}
  - {namespace: other}
  - {deletionTimestamp: "2020-01-01T00:00:00Z"}
  - {finalizers: [orphan, foregroundDeletion]}
selector:
  variants:
  - {matchLabels: {app: web}}
  - {matchExpressions: [{key: app, operator: In, values: [web]}]}
  - {matchExpressions: [{key: app, operator: Exists}]}
node-selector-term:
  variants:
  - {matchExpressions: [{key: zone, operator: In, values: [a]}]}
  - {matchExpressions: [{key: cores, operator: Gt, values: ["2"]}]}
  - {matchFields: [{key: metadata.name, operator: In, values: [node1]}]}
affinity-term:
  include: [{set: selector, at: labelSelector}, {set: selector, at: namespaceSelector, sample: 4}]
  variants:
  - {topologyKey: zone, namespaces: [other], labelSelector: {matchLabels: {app: web}}, matchLabelKeys: [tier], mismatchLabelKeys: [team]}
handler:
  variants:
  - {exec: {command: ["true"]}}
  - {exec: null, httpGet: {path: /ready, port: 80, host: example.com, scheme: HTTPS, httpHeaders: [{name: X-Probe, value: "1"}]}}
  - {exec: null, tcpSocket: {port: http, host: example.com}}
probe:
  include: [{set: handler}]
  variants:
  - {exec: null, grpc: {port: 9000, service: health}}
  - {initialDelaySeconds: 2, timeoutSeconds: 2, periodSeconds: 5, successThreshold: 1, failureThreshold: 2}
security:
  variants:
  - {runAsUser: 1000, runAsGroup: 1000, runAsNonRoot: true, seLinuxOptions: {user: u, role: r, type: t, level: s0}}
  - {seccompProfile: {type: Localhost, localhostProfile: profile.json}}
  - {seccompProfile: {type: RuntimeDefault}, appArmorProfile: {type: RuntimeDefault}}
  - {appArmorProfile: {type: Localhost, localhostProfile: profile}}
  - {windowsOptions: {gmsaCredentialSpecName: spec, gmsaCredentialSpec: content, runAsUserName: user, hostProcess: false}}
container:
  include: [{set: security, at: securityContext}]
  variants:
  - {name: main2, image: "busybox:1", imagePullPolicy: Never, command: [sh], args: [-c], workingDir: /tmp, stdin: true, stdinOnce: true, tty: true, terminationMessagePath: /end, terminationMessagePolicy: File}
  - {env: [{name: A, value: b}]}
  - {restartPolicy: Never, restartPolicyRules: [{action: RestartAllContainers, exitCodes: {operator: NotIn, values: [2]}}]}
  - {/volumes: [{name: data}], env.0.name: A, env.0.valueFrom.fileKeyRef: {volumeName: data, path: a, key: a, optional: true}}
  - {env: [{name: A, valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.name}}}]}
  - {env.0.name: A, env.0.valueFrom.resourceFieldRef: {containerName: main, resource: limits.cpu, divisor: 1m}}
  - {env.0.name: A, env.0.valueFrom.configMapKeyRef: {name: settings, key: a, optional: true}}
  - {env.0.name: A, env.0.valueFrom.secretKeyRef: {name: settings, key: a, optional: true}}
  - {envFrom: [{prefix: A_, configMapRef: {name: settings, optional: true}}]}
  - {envFrom: [{secretRef: {name: settings, optional: true}}]}
  - {securityContext: {capabilities: {add: [NET_ADMIN], drop: [ALL]}, privileged: false, allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, procMount: Default}}
  - {/volumes: [{name: data, emptyDir: {}}], volumeMounts: [{name: data, mountPath: /data, subPath: a, readOnly: true, mountPropagation: None, recursiveReadOnly: Enabled}]}
  - {/volumes: [{name: data, emptyDir: {}}], volumeMounts: [{name: data, mountPath: /data, subPathExpr: $(A)}]}
  - {/volumes: [{name: data, persistentVolumeClaim: {claimName: data}}], volumeDevices: [{name: data, devicePath: /dev/data}]}
  - {ports: [{name: http, containerPort: 80, hostPort: 8080, hostIP: 10.0.0.1, protocol: TCP}]}
  - {resources: {limits: {cpu: "2", memory: 2Gi}, requests: {cpu: 500m, memory: 1Gi}}}
  - {resources: {limits: {cpu: "2", example.com/gpu: "1", hugepages-2Mi: 4Mi, ephemeral-storage: 1Gi}}}
  - {resizePolicy: [{resourceName: cpu, restartPolicy: NotRequired}]}
  - {/resourceClaims: [{name: gpu, resourceClaimName: gpu}], resources.claims: [{name: gpu, request: one}]}
  examples:
  - {securityContext: {allowPrivilegeEscalation: false, capabilities: {add: [SYS_ADMIN]}}}
  - {securityContext: {allowPrivilegeEscalation: false, capabilities: {add: [CAP_SYS_ADMIN]}}}
  - {/hostNetwork: true, ports: [{containerPort: 80}]}
  - {/hostUsers: false, securityContext.procMount: Unmasked}
  - {/hostUsers: false, /volumes: [{name: data, persistentVolumeClaim: {claimName: data}}], volumeDevices: [{name: data, devicePath: /dev/data}]}
  - {/restartPolicy: Never, resizePolicy: [{resourceName: memory, restartPolicy: RestartContainer}]}
  - {/resourceClaims: &gpu [{name: gpu, resourceClaimName: gpu}], resources.claims: [{name: gpu, request: a}, {name: gpu, request: b}]}
  - {/resourceClaims: *gpu, resources.claims: [{name: gpu, request: a}, {name: gpu}]}
  - {/resourceClaims: *gpu, resources.claims: [{name: gpu}, {name: gpu, request: a}]}
  - {restartPolicy: Never, restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [2]}}]}
  - {/os.name: linux, lifecycle.stopSignal: SIGINT}
  - {env: [{name: A, valueFrom: {fileKeyRef: {volumeName: data, path: a, key: a}}}]}
  - {env: [{name: A, valueFrom: {fieldRef: {fieldPath: metadata.name}, fileKeyRef: {key: a}}}]}
long-running-container:
  include:
  - {set: probe, at: livenessProbe, with: {livenessProbe.exec.command: ["true"]}}
  - {set: probe, at: readinessProbe, with: {readinessProbe.exec.command: ["true"]}, sample: 2}
  - {set: probe, at: startupProbe, with: {startupProbe.exec.command: ["true"]}, sample: 2}
  - {set: handler, at: lifecycle.postStart}
  - {set: handler, at: lifecycle.preStop, sample: 2}
  variants:
  - {livenessProbe: {exec: {command: ["true"]}, terminationGracePeriodSeconds: 5}}
  - {lifecycle: {preStop: {sleep: {seconds: 5}}, postStart: {sleep: {seconds: 5}}}}
common-volume:
  variants:
  - {hostPath: {path: /data, type: Directory}}
  - {nfs: {server: nfs.example.com, path: /data, readOnly: true}}
  - {awsElasticBlockStore: {volumeID: vol, fsType: ext4, partition: 1, readOnly: true}}
  - {gcePersistentDisk: {pdName: disk, fsType: ext4, partition: 1, readOnly: true}}
  - {azureDisk: {diskName: disk, diskURI: "https://example.com/disk", cachingMode: None, fsType: ext4, kind: Shared, readOnly: true}}
  - {azureFile: {secretName: secret, shareName: share, readOnly: true}}
  - {cephfs: {monitors: ["10.0.0.1:6789"], path: /, user: admin, secretFile: /secret, secretRef: {name: secret}, readOnly: true}}
  - {fc: {targetWWNs: [wwn], lun: 1, fsType: ext4, readOnly: true}}
  - {fc: {wwids: [id]}}
  - {flexVolume: {driver: example/driver, fsType: ext4, options: {a: b}, secretRef: {name: secret}, readOnly: true}}
  - {flocker: {datasetName: data}}
  - {glusterfs: {endpoints: gluster, path: data, readOnly: true}}
  - {iscsi: {targetPortal: "10.0.0.1:3260", iqn: "iqn.2001-04.com.example:disk", lun: 1, portals: ["10.0.0.2:3260"], chapAuthSession: true, secretRef: {name: secret}, initiatorName: "iqn.2001-04.com.example:me"}}
  - {photonPersistentDisk: {pdID: disk, fsType: ext4}}
  - {portworxVolume: {volumeID: vol, fsType: ext4, readOnly: true}}
  - {quobyte: {registry: "registry:7861", volume: vol, tenant: t, user: u, group: g, readOnly: true}}
  - {rbd: {monitors: ["10.0.0.1:6789"], image: image, pool: pool, user: u, keyring: /keyring, secretRef: {name: secret}}}
  - {scaleIO: {gateway: "https://example.com", system: s, volumeName: vol, secretRef: {name: secret}, storageMode: ThickProvisioned}}
  - {storageos: {volumeName: vol, volumeNamespace: space, fsType: ext4}}
  - {vsphereVolume: {volumePath: disk, fsType: ext4, storagePolicyID: id, storagePolicyName: name}}
  - {cinder: {volumeID: vol, fsType: ext4, readOnly: true}}
claim:
  include: [{set: selector, at: selector, sample: 2}]
  variants:
  - {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}, limits: {storage: 4Gi}}, storageClassName: fast, volumeMode: Block, volumeName: volume}
  - {dataSource: {kind: PersistentVolumeClaim, name: source}}
  - {dataSource: {apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: source}}
  - {dataSourceRef: {apiGroup: example.com, kind: Source, name: source}}
  - {volumeAttributesClassName: gold}
volume:
  include:
  - {set: common-volume}
  - {set: claim, at: ephemeral.volumeClaimTemplate.spec, sample: 3, with: {ephemeral.volumeClaimTemplate.spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}
  variants:
  - {name: scratch, emptyDir: {medium: Memory, sizeLimit: 1Gi}}
  - {persistentVolumeClaim: {claimName: data, readOnly: true}}
  - {configMap: {name: settings, optional: true, defaultMode: 256, items: [{key: a, path: a, mode: 256}]}}
  - {secret: {secretName: settings, optional: true, defaultMode: 256, items: [{key: a, path: a, mode: 256}]}}
  - {downwardAPI: {defaultMode: 256, items: [{path: a, mode: 256, fieldRef: {apiVersion: v1, fieldPath: metadata.labels}}]}}
  - {downwardAPI.items: [{path: a, resourceFieldRef: {containerName: main, resource: limits.memory, divisor: 1Mi}}]}
  - {projected: {defaultMode: 256, sources: [{serviceAccountToken: {path: token, audience: api, expirationSeconds: 3600}}]}}
  - {projected.sources: [{configMap: {name: settings, optional: true, items: [{key: a, path: a, mode: 256}]}}]}
  - {projected.sources: [{secret: {name: settings, optional: true, items: [{key: a, path: a, mode: 256}]}}]}
  - {projected.sources: [{downwardAPI: {items: [{path: a, mode: 256, fieldRef: {fieldPath: metadata.name}}]}}]}
  - {projected.sources.0.downwardAPI.items: [{path: a, resourceFieldRef: {containerName: main, resource: limits.cpu}}]}
  - {csi: {driver: csi.example.com, fsType: ext4, readOnly: true, volumeAttributes: {a: b}, nodePublishSecretRef: {name: secret}}}
  - {gitRepo: {repository: "https://example.com/repo", revision: main, directory: repo}}
  - {cinder.volumeID: vol, cinder.secretRef: {name: secret}}
  - {storageos.volumeName: vol, storageos.secretRef: {name: secret}}
  - {ephemeral.volumeClaimTemplate: {metadata: {labels: {a: b}, annotations: {a: b}}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}
pod-affinity:
  include:
  - {set: affinity-term, at: requiredDuringSchedulingIgnoredDuringExecution.0, with: {requiredDuringSchedulingIgnoredDuringExecution.0.topologyKey: zone}}
  - {set: affinity-term, at: preferredDuringSchedulingIgnoredDuringExecution.0.podAffinityTerm, sample: 4, with: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 5, podAffinityTerm: {topologyKey: zone}}]}}
  variants:
  - {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 5, podAffinityTerm: {topologyKey: zone}}]}
  - {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone}]}
pod:
  root: true  # a path that starts with a slash is relative to this set
  include:
  - {set: container, at: containers.0}
  - {set: long-running-container, at: containers.0}
  - {set: container, at: initContainers.0, sample: 5, with: {initContainers: [{name: init, image: busybox}]}}
  - {set: long-running-container, at: initContainers.0, sample: 5, with: {initContainers: [{name: init, image: busybox, restartPolicy: Always}]}}
  - {set: volume, at: volumes.0, with: {volumes.0.name: data}}
  - {set: security, at: securityContext}
  - {set: node-selector-term, at: affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms.0}
  - {set: node-selector-term, at: affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution.0.preference, sample: 2, with: {affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution.0.weight: 5}}
  - {set: pod-affinity, at: affinity.podAffinity}
  - {set: pod-affinity, at: affinity.podAntiAffinity, sample: 4}
  - {set: selector, at: topologySpreadConstraints.0.labelSelector, sample: 2, with: {topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule}]}}
  variants:
  - {initContainers: [{name: init, image: busybox, restartPolicy: Always}]}
  - {hostnameOverride: host}
  - {volumes.0.name: data, volumes.0.image: {reference: "busybox:1", pullPolicy: Never}}
  - {hostname: host, subdomain: sub, setHostnameAsFQDN: true, enableServiceLinks: false, schedulerName: mine, terminationGracePeriodSeconds: 40, shareProcessNamespace: true, nodeSelector: {zone: a}}
  - {hostNetwork: true, hostPID: true, hostIPC: true, nodeName: node1, dnsPolicy: ClusterFirstWithHostNet}
  - {serviceAccountName: other, serviceAccount: other, automountServiceAccountToken: true, imagePullSecrets: [{name: registry}]}
  - {dnsPolicy: None, dnsConfig: {nameservers: [10.0.0.1], searches: [example.com], options: [{name: ndots, value: "2"}]}}
  - {hostAliases: [{ip: 10.0.0.1, hostnames: [a.example.com]}], readinessGates: [{conditionType: example.com/ready}], schedulingGates: [{name: example.com/wait}]}
  - {os: {name: linux}, priorityClassName: other, priority: 1000, preemptionPolicy: PreemptLowerPriority}
  - {os: {name: windows}}
  - {runtimeClassName: other, overhead: {cpu: 100m}}
  - {tolerations: [{key: dedicated, operator: Equal, value: a, effect: NoExecute, tolerationSeconds: 60}]}
  - {tolerations: [{operator: Exists}]}
  - {securityContext: {fsGroup: 1000, fsGroupChangePolicy: Always, supplementalGroups: [5], sysctls: [{name: net.core.somaxconn, value: "1024"}]}}
  - {topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, minDomains: 2, nodeAffinityPolicy: Honor, nodeTaintsPolicy: Honor, labelSelector: {matchLabels: {app: web}}, matchLabelKeys: [tier]}]}
  - {affinity.nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 5, preference: {}}], requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{}]}}}
  - {resourceClaims: [{name: gpu, resourceClaimTemplateName: gpu}]}
  - {hostUsers: false, securityContext: {supplementalGroupsPolicy: Strict, seLinuxChangePolicy: Recursive}}
  - {resources: {limits: {cpu: "2", memory: 2Gi}, requests: {cpu: "1", memory: 1Gi}}, containers.0.resources: {limits: {cpu: "1"}, requests: {cpu: 500m, memory: 512Mi}}}
  examples:
  - {resources.limits: {cpu: "2", memory: 1Gi}}
  - {resources.limits.cpu: "2", containers.0.resources.limits: &small {cpu: "1", memory: 1Gi}}
  - {resources.limits.cpu: 500m, containers.0.resources.limits: *small}
  - {resources.requests.cpu: 500m, containers.0.resources.limits: *small}
  - {resources: {}, containers.0.resources.limits: *small}
  - {resources.limits.cpu: "1", initContainers: [{name: init, image: busybox, resources: {requests: {cpu: 500m}, limits: {cpu: "2"}}}]}
  - {resources.requests.cpu: "1", containers.0.resources.requests.cpu: "1", initContainers: [{name: init, image: busybox, restartPolicy: Always, resources: {requests: {cpu: 1m}}}]}
  - {resources.limits.ephemeral-storage: 1Gi}
  - {resources.limits: {cpu: "1", hugepages-2Mi: 3Mi}}
  - {resources.requests.cpu: "1", containers.0.resources.limits: &pages {cpu: "1", hugepages-2Mi: 4Mi}}
  - {resources.limits: {cpu: "1", hugepages-2Mi: 2Mi}, containers.0.resources.limits: *pages}
  - {os.name: windows, resources.limits.cpu: "1"}
  - {os.name: windows, hostUsers: true}
  - {os.name: windows, securityContext.seLinuxChangePolicy: Recursive}
  - {hostUsers: false, hostPID: true}
  - {hostnameOverride: a.example.com}
  - {hostnameOverride: a, hostNetwork: true}
  - {hostnameOverride: a, setHostnameAsFQDN: true}
  - {schedulingGroup.podGroupName: a}
  - {hostAliases: [{ip: "::ffff:10.0.0.1"}]}
  - {initContainers: [{name: init, image: busybox, resizePolicy: [{resourceName: cpu, restartPolicy: RestartContainer}]}]}
  - {volumes: [{name: data, image: {reference: busybox}}], containers.0.volumeMounts: [{name: data, mountPath: /a, subPath: bin}]}
  - {volumes: [{name: data, image: {reference: busybox}}]}
  - {dnsConfig.searches: [., _a.b_c.example.com.]}
  - {dnsConfig.searches: [a_.example.com]}
  - {dnsConfig.searches: [..]}
  - {volumes: [{name: data, projected: {sources: [{podCertificate: {signerName: example.com/a, keyType: ED25519, keyPath: a}}]}}]}
template:
  include: [{set: pod, at: spec}]
  variants:
  - {metadata.labels.tier: front, metadata.annotations: {example.com/note: text}, metadata.name: pod, metadata.finalizers: [example.com/hold]}
condition:
  variants:
  - {conditions: [{type: Ready, status: "True", reason: Fine, message: text, lastTransitionTime: "2020-01-01T00:00:00Z"}]}
load-balancer:
  variants:
  - {loadBalancer: {ingress: [{ip: 192.0.2.1, hostname: lb.example.com, ports: [{port: 80, protocol: TCP, error: example.com/Failed}]}]}}
job:
  variants:
  - {parallelism: 2, completions: 4, backoffLimit: 2, activeDeadlineSeconds: 60, ttlSecondsAfterFinished: 60, suspend: true, podReplacementPolicy: Failed, managedBy: example.com/queue}
  - {completionMode: Indexed, completions: 5, parallelism: 5, backoffLimitPerIndex: 1, maxFailedIndexes: 2}
  - {completionMode: Indexed, completions: 5, successPolicy: {rules: [{succeededIndexes: "0-2", succeededCount: 2}]}}
  - {podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {containerName: main, operator: In, values: [2]}}]}}
  - {podFailurePolicy: {rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}]}}
webhook:
  include: [{set: selector, at: namespaceSelector}, {set: selector, at: objectSelector, sample: 2}]
  variants:
  - {clientConfig: {service: {name: hook, namespace: hooks, path: /check, port: 8443}, caBundle: YQ==}}
  - {failurePolicy: Ignore, matchPolicy: Exact, timeoutSeconds: 5, matchConditions: [{name: always, expression: "true"}]}
  examples:
  - {clientConfig.url: "https://a:b@example.com"}
  - {clientConfig.url: "https://example.com/?a=b"}
  - {clientConfig.url: "https://example.com/#a"}
  - {clientConfig.url: "https:///a"}
  - {clientConfig.url: "https://example.com:port"}
  - {clientConfig.url: "HTTPS://example.com"}
  - {clientConfig.url: "https://[::1]:8443/a"}
  - {clientConfig: {service: {name: a, namespace: b, path: /}}}
  - {clientConfig: {service: {name: a, namespace: b, path: /a/}}}
  - {clientConfig: {service: {name: a, namespace: b, path: /a//b}}}
  - {clientConfig: {service: {name: a, namespace: b, path: /A_b}}}
  - {rules.0.resources: ["*", pods]}
  - {rules.0.resources: [pods, "*"]}
  - {rules.0.resources: ["*", pods/log]}
  - {rules.0.resources: ["*/*", pods]}
  - {rules.0.resources: ["pods/*", pods/log]}
  - {rules.0.resources: [pods/log, "pods/*"]}
  - {rules.0.resources: ["*/log", pods/log]}
  - {rules.0.resources: ["pods/*", pods]}
  - {rules.0.apiGroups: ["*", apps]}
  - {rules.0.apiVersions: ["*", v1]}
  - {rules.0.operations: ["*", CREATE]}
  - {admissionReviewVersions: [v2, v1]}
  - {admissionReviewVersions: [v1, V2]}
  - {admissionReviewVersions: [v1beta1]}
  - {timeoutSeconds: 30}
  - {timeoutSeconds: 31}
  - {sideEffects: NoneOnDryRun}
  - {matchConditions: [{name: a, expression: "1"}]}
  - {matchConditions: [{name: a, expression: "object.spec.a"}]}
  - {matchConditions: [{name: a, expression: "object.spec.a == 1"}]}
  - {matchConditions: [{name: a, expression: "authorizer.path('/a').check('get').allowed()"}]}
  - {matchConditions: [{name: a, expression: "authorizer.requestResource.check('get').allowed()"}]}
  - {matchConditions: [{name: a, expression: "namespaceObject == null"}]}
  - {matchConditions: [{name: a, expression: "params.a == 1"}]}
  - {matchConditions: [{name: a, expression: "request.userInfo.username == 'a'"}]}
  - {matchConditions: [{name: a, expression: "request.unknown == 'a'"}]}
match-resources:
  include: [{set: selector, at: namespaceSelector}, {set: selector, at: objectSelector, sample: 2}]
  variants:
  - {matchPolicy: Exact, resourceRules: &rules [{apiGroups: [unused.example.com], apiVersions: [v1], operations: [CREATE], resources: [things], resourceNames: [one], scope: Cluster}], excludeResourceRules: *rules}
  examples:
  - {resourceRules: [{apiGroups: [a], apiVersions: [v1], operations: [CREATE], resources: [b], resourceNames: [a, a]}]}
metric-target:
  variants:
  - {target: {type: Value, value: "5"}}
  - {target: {type: AverageValue, averageValue: "5"}}
  - {target: {type: Utilization, averageUtilization: 50}}
peer:
  include: [{set: selector, at: podSelector}, {set: selector, at: namespaceSelector, sample: 2}]
  variants:
  - {ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}
backend:
  variants:
  - {service: {name: web, port: {number: 80}}}
  - {service: {name: web, port: {name: http}}}
  - {service: null, resource: {apiGroup: example.com, kind: Bucket, name: files}}
subjects:
  variants:
  - {subjects: [{kind: ServiceAccount, name: robot, namespace: other}]}
  - {subjects: [{kind: Group, apiGroup: rbac.authorization.k8s.io, name: team}]}
access:
  variants:
  - {resourceAttributes: {namespace: comparison, verb: get, group: apps, version: v1, resource: deployments, subresource: scale, name: web}}
  - {resourceAttributes: null, nonResourceAttributes: {path: /metrics, verb: get}}
  - {resourceAttributes.fieldSelector: {rawSelector: a=b}, resourceAttributes.labelSelector: {rawSelector: a=b}}
  - {resourceAttributes.fieldSelector: &requirements {requirements: [{key: a, operator: In, values: [b]}]}, resourceAttributes.labelSelector: *requirements}
schema:
  variants:
  - {type: string, format: date, description: text, title: text, pattern: "^a", minLength: 1, maxLength: 5, nullable: true, example: a, externalDocs: {url: "https://example.com"}}
  - {type: string, enum: [a], default: a}
  - {type: integer, minimum: 1, maximum: 5, exclusiveMinimum: true, exclusiveMaximum: true, multipleOf: 2}
  - {type: array, items: {type: string}, minItems: 1, maxItems: 5, uniqueItems: false, x-kubernetes-list-type: set}
  - {type: array, items: {type: object, required: [a], properties: {a: {type: string}}}, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [a]}
  - {type: object, additionalProperties: {type: string}, minProperties: 1, maxProperties: 5, x-kubernetes-map-type: atomic}
  - {type: object, properties: {a: {type: string}}, required: [a], oneOf: [{required: [a]}], anyOf: [{required: [a]}], allOf: [{required: [a]}], not: {required: [b]}}
  - {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}
  - {x-kubernetes-int-or-string: true}
  - {type: object, properties.a.type: string, x-kubernetes-validations: [{rule: "self.a == 'a'", message: text, messageExpression: "'text'", reason: FieldValueForbidden, fieldPath: .a}]}
  examples:
  - {type: string, x-kubernetes-int-or-string: true}
  - {type: object, x-kubernetes-int-or-string: true}
  - {x-kubernetes-int-or-string: true, x-kubernetes-preserve-unknown-fields: true}
  - {x-kubernetes-int-or-string: true, anyOf: [{type: integer}, {type: string}]}
  - {x-kubernetes-int-or-string: true, anyOf: [{type: string}, {type: integer}]}
  - {x-kubernetes-int-or-string: true, oneOf: [{type: integer}, {type: string}]}
  - {x-kubernetes-int-or-string: true, allOf: [{anyOf: [{type: integer}, {type: string}]}, {minLength: 1}]}
  - {x-kubernetes-preserve-unknown-fields: true, anyOf: [{type: integer}, {type: string}]}
  - {type: string, anyOf: [{type: integer}, {type: string}]}
  - {type: object, x-kubernetes-preserve-unknown-fields: false}
  - {type: object, properties: {a: {type: string}}, additionalProperties: true}
  - {type: object, properties: {a: {type: string}}, additionalProperties: false}
  - {type: object, additionalProperties: false}
  - {type: object, additionalProperties: {}}
  - {type: object, anyOf: [{properties: {a: {minLength: 1}}}]}
  - {type: object, additionalProperties: {type: string}, anyOf: [{properties: {a: {minLength: 1}}}]}
  - {type: object, x-kubernetes-preserve-unknown-fields: true, anyOf: [{properties: {a: {minLength: 1}}}]}
  - {type: object, anyOf: [{additionalProperties: false}]}
  - {type: object, anyOf: [{default: 0}]}
  - {type: object, anyOf: [{uniqueItems: true}]}
  - {type: object, anyOf: [{x-kubernetes-validations: [{rule: "true"}]}]}
  - {type: object, properties: {metadata: {type: object}}, anyOf: [{properties: {metadata: {minProperties: 1}}}]}
  - {type: string, anyOf: [{items: {minLength: 1}}]}
  - {type: string, items: {type: string}}
  - {type: string, properties: {a: {type: string}}}
  - {type: string, x-kubernetes-map-type: atomic}
  - {type: array, items: [{type: string}]}
  - {type: array, x-kubernetes-list-type: set, items: {type: object}}
  - {type: array, x-kubernetes-list-type: set, items: {type: object, x-kubernetes-map-type: atomic}}
  - {type: array, x-kubernetes-list-type: set, items: {type: array, items: {type: string}}}
  - {type: array, x-kubernetes-list-type: set, items: {type: array, x-kubernetes-list-type: set, items: {type: string}}}
  - {type: array, x-kubernetes-list-type: set, items: {type: string, nullable: true}}
  - {type: array, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [a], items: {type: object, required: [a], properties: {a: {type: string, nullable: true}}}}
  - {type: array, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [a], items: {type: object, properties: {a: {type: string, default: a}}}}
  - {type: object, x-kubernetes-embedded-resource: true, additionalProperties: {type: string}, x-kubernetes-preserve-unknown-fields: true}
  - {type: object, x-kubernetes-embedded-resource: true, properties: {kind: {type: integer}}}
  - {type: object, x-kubernetes-embedded-resource: true, properties: {metadata: {type: object, properties: {labels: {type: object}}}}}
  - {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true, default: {}}
  - {type: object, default: {a: b}}
  - {type: object, default: {}, required: [a], properties: {a: {type: string, default: b}}}
  - {type: integer, default: 1.5}
  - {type: number, enum: [1, 2.5], default: 1.0}
  - {type: integer, default: 1, x-kubernetes-validations: [{rule: self > 1}]}
  - {type: string, pattern: "(?=a)"}
  - {type: string, x-kubernetes-validations: [{rule: self > 1}]}
  - {type: string, x-kubernetes-validations: [{rule: self}]}
  - {type: string, x-kubernetes-validations: [{rule: "self ==\n'a'"}]}
  - {type: string, x-kubernetes-validations: [{rule: "true", message: "a\nb"}]}
  - {type: string, x-kubernetes-validations: [{rule: "true", messageExpression: "1"}]}
  - {type: string, x-kubernetes-validations: [{rule: "true", optionalOldSelf: true}]}
  - {type: string, x-kubernetes-validations: [{rule: "!oldSelf.hasValue()", optionalOldSelf: true}]}
  - {type: array, items: {type: string, x-kubernetes-validations: [{rule: self == oldSelf}]}}
  - {type: array, items: {type: string}, x-kubernetes-validations: [{rule: "self.all(a, self.all(b, a.contains(b)))"}]}
  - {x-kubernetes-preserve-unknown-fields: true, x-kubernetes-validations: [{rule: "true"}]}
  - {type: object, properties: {a: {type: string}}, x-kubernetes-validations: [{rule: "self.b == 'a'"}]}

# Each scenario has a namespace and a list of steps. A step is a list of manifests to apply, and of merge or JSON patches as
# [plural, name, patch]. All objects of the namespace are compared after each step.
.shared:
- &container {name: main, image: "app:1", ports: [{name: http, containerPort: 8080}], resources: {requests: {cpu: 10m}}}
- &pod {containers: [*container], nodeSelector: {kubernetes.io/hostname: node1}, terminationGracePeriodSeconds: 1}
- &template {metadata: {labels: &labels {app: web}, annotations: {of: template}}, spec: *pod}
- &metadata {name: web, labels: {of: owner}, annotations: {of: owner, kubernetes.io/change-cause: first}}
- &workload {selector: {matchLabels: *labels}, template: *template}
- &second {metadata: {annotations: {kubernetes.io/change-cause: second}}, spec: {template: {spec: {containers: [{<<: *container, image: "app:2"}]}}}}
- &back {metadata: {annotations: {kubernetes.io/change-cause: back}}, spec: {template: {spec: {containers: [*container]}}}}
- &running {metadata: {labels: *labels}, spec: &once {<<: *pod, restartPolicy: Never}}
- &succeeding {metadata: {labels: *labels, annotations: {hollow.windlass.dev/run-seconds: "0.1"}}, spec: *once}
- &failing {metadata: {labels: *labels, annotations: {hollow.windlass.dev/run-seconds: "0.1", hollow.windlass.dev/exit-code: "3"}}, spec: *once}
- &service {selector: *labels, ports: [{name: http, port: 80, targetPort: http, appProtocol: http}]}
- &ready {apiVersion: v1, kind: Pod, metadata: {name: ready, labels: *labels}, spec: {<<: *pod, hostname: ready, subdomain: web}}
- &unready {apiVersion: v1, kind: Pod, metadata: {name: unready, labels: *labels}, spec: {<<: *pod, readinessGates: [{conditionType: example.com/never}]}}
- &elsewhere {apiVersion: v1, kind: Pod, metadata: {name: elsewhere, labels: *labels}, spec: {<<: *pod, nodeSelector: {kubernetes.io/hostname: node2}}}

deployment:
- [{apiVersion: apps/v1, kind: Deployment, metadata: *metadata, spec: {<<: *workload, replicas: 2}}]
- [[deployments, web, *second]]
- [[deployments, web, *back]]
- [[deployments, web, {spec: {replicas: 1, paused: true}}]]
recreate:
- [{apiVersion: apps/v1, kind: Deployment, metadata: *metadata, spec: {<<: *workload, strategy: {type: Recreate}, revisionHistoryLimit: 0}}]
- [[deployments, web, *second]]
- [[deployments, web, {spec: {replicas: 0}}]]
replicas:
- - {apiVersion: apps/v1, kind: ReplicaSet, metadata: *metadata, spec: *workload}
  - {apiVersion: v1, kind: ReplicationController, metadata: {name: old}, spec: {template: {metadata: {labels: {app: old}}, spec: *pod}}}
- [[replicasets, web, {spec: {replicas: 0}}], [replicationcontrollers, old, {spec: {replicas: 0}}]]
statefulset:
- - apiVersion: apps/v1
    kind: StatefulSet
    metadata: *metadata
    spec:
      <<: *workload
      replicas: 2
      serviceName: web
      persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
      volumeClaimTemplates: [{metadata: {name: data, labels: {of: claim}, annotations: {of: claim}}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}]
- [[statefulsets, web, *second]]
- [[statefulsets, web, *back]]
- [[statefulsets, web, {spec: {replicas: 1}}]]
partition:
- [{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: web}, spec: {<<: *workload, replicas: 2, ordinals: {start: 3}, podManagementPolicy: Parallel, updateStrategy: {rollingUpdate: {partition: 1}}}}]
- [[statefulsets, web, *second]]
- [[statefulsets, web, {spec: {updateStrategy: {type: OnDelete, rollingUpdate: null}}}]]
daemonset:
- [{apiVersion: apps/v1, kind: DaemonSet, metadata: *metadata, spec: *workload}]
- [[daemonsets, web, *second]]
- [[daemonsets, web, *back]]
- [[daemonsets, web, {spec: {template: {spec: {hostNetwork: true}}}}]]
job:
- [{apiVersion: batch/v1, kind: Job, metadata: *metadata, spec: {completions: 2, template: *succeeding}}]
suspended:
- [{apiVersion: batch/v1, kind: Job, metadata: *metadata, spec: {suspend: true, template: *running}}]
- [[jobs, web, {spec: {suspend: false}}]]
- [[jobs, web, {spec: {suspend: true}}]]
- [[jobs, web, {spec: {suspend: false}}]]
indexed:
- - {apiVersion: batch/v1, kind: Job, metadata: {name: succeeds}, spec: {completionMode: Indexed, completions: 2, parallelism: 2, template: *succeeding}}
  - {apiVersion: batch/v1, kind: Job, metadata: {name: fails}, spec: {completionMode: Indexed, completions: 2, parallelism: 2, backoffLimitPerIndex: 0, template: *failing}}
  - {apiVersion: batch/v1, kind: Job, metadata: {name: enough}, spec: {completionMode: Indexed, completions: 1, successPolicy: {rules: [{succeededCount: 1}]}, template: *succeeding}}
  - {apiVersion: batch/v1, kind: Job, metadata: {name: runs}, spec: {completionMode: Indexed, completions: 1, backoffLimitPerIndex: 1, template: *running}}
failed:
- - {apiVersion: batch/v1, kind: Job, metadata: {name: limit}, spec: {backoffLimit: 0, template: *failing}}
  - {apiVersion: batch/v1, kind: Job, metadata: {name: policy}, spec: {podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [3]}}]}, template: *failing}}
  - {apiVersion: batch/v1, kind: Job, metadata: {name: late}, spec: {template: *running}}
  - {apiVersion: batch/v1, kind: Job, metadata: {name: foreign}, spec: {managedBy: example.com/other, template: *running}}
  - {apiVersion: batch/v1, kind: Job, metadata: {name: none}, spec: {completions: 0, template: *running}}
  - {apiVersion: batch/v1, kind: Job, metadata: {name: idle}, spec: {parallelism: 0, template: *running}}
- [[jobs, late, {spec: {activeDeadlineSeconds: 1}}]]
cronjob:
- [{apiVersion: batch/v1, kind: CronJob, metadata: *metadata, spec: {schedule: "0 0 1 1 *", jobTemplate: {metadata: {labels: {of: job}, annotations: {of: job}}, spec: {template: *succeeding}}}}]
- [[cronjobs/status, web, {status: {lastScheduleTime: "2020-01-01T00:00:00Z"}}], [cronjobs, web, {spec: {concurrencyPolicy: Forbid}}]]
service:
- [{apiVersion: v1, kind: Service, metadata: *metadata, spec: *service}]
- [*ready, *unready, *elsewhere]
- [[services, web, {spec: {publishNotReadyAddresses: true}}]]
- [[services, web, {spec: {selector: {app: nothing}}}]]
headless:
- [{apiVersion: v1, kind: Service, metadata: *metadata, spec: {selector: *labels, clusterIP: None}}]
- [*ready]
distribution:
- [{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {<<: *service, trafficDistribution: PreferClose}}]
- [*ready, *unready, *elsewhere]
- [[services, web, {metadata: {annotations: {service.kubernetes.io/topology-mode: Auto}}}]]
- [[services, web, {metadata: {annotations: null}, spec: {trafficDistribution: null}}]]
- [[services, web, {spec: {trafficDistribution: PreferSameNode}}]]
mirrored:
- - {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{name: http, port: 80}]}}
  - {apiVersion: v1, kind: Endpoints, metadata: *metadata, subsets: [{addresses: [{ip: 192.0.2.1, hostname: a}], notReadyAddresses: [{ip: 192.0.2.2}], ports: [{name: http, port: 80}]}]}
- [[endpoints, web, {metadata: {annotations: {of: changed}}}]]
- [[endpoints, web, {subsets: null}]]
policies:
- - {apiVersion: v1, kind: ResourceQuota, metadata: {name: web}, spec: {hard: {pods: "5", requests.cpu: "1", count/services: "2"}}}
  - {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web}, spec: {minAvailable: 1, selector: {matchLabels: *labels}}}
- [{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {<<: *workload, replicas: 2}}]
- [*ready]
- [[pods/resize, ready, [{op: replace, path: &cpu /spec/containers/0/resources/requests/cpu, value: 50m}]]]
- [[pods/resize, ready, [{op: replace, path: *cpu, value: 20m}]]]
ephemeral:
- - apiVersion: v1
    kind: Pod
    metadata: {name: web}
    spec:
      <<: *pod
      volumes: [{name: data, ephemeral: {volumeClaimTemplate: {metadata: {labels: {of: claim}, annotations: {of: claim}}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}}}]
pending:
- - {apiVersion: v1, kind: Pod, metadata: {name: large}, spec: {containers: [{name: main, image: "app:1"}], resources: {requests: {cpu: "100"}}}}
  - {apiVersion: v1, kind: Pod, metadata: {name: gated}, spec: {<<: *pod, schedulingGates: [{name: example.com/gate}]}}
- [[pods, gated, {spec: {schedulingGates: null}}]]

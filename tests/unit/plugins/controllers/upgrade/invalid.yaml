# Objects that 0.1.0 accepts and that Kubernetes rejects.
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}, annotations: {controller.kubernetes.io/pod-deletion-cost: high}}
      spec: &pod
        hostNetwork: true
        runtimeClassName: ""
        preemptionPolicy: Never
        resourceClaims: [{name: gpu, resourceClaimName: gpu}]
        volumes: [{name: data, emptyDir: {}}]
        containers:
        - name: main
          image: web:1
          ports: [{containerPort: 80}]
          volumeMounts: [{name: data, mountPath: /data, mountPropagation: ""}]
          env: [{name: CPUS, valueFrom: {resourceFieldRef: {resource: limits.cpu, divisor: "3"}}}]
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: db}
  spec: {selector: {matchLabels: {app: db}}, template: {metadata: {labels: {app: db}}, spec: *pod}}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: a.b}
  spec: {replicas: 0, selector: {matchLabels: {app: ab}}, template: {metadata: {labels: {app: ab}}, spec: *pod}}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: work}
  spec:
    completionMode: Indexed
    completions: 1
    successPolicy: {rules: [{succeededIndexes: "0", succeededCount: 5}]}
    template: &once {metadata: {labels: {app: work}}, spec: {<<: *pod, restartPolicy: Never}}
- {apiVersion: batch/v1, kind: CronJob, metadata: {name: weekly}, spec: {schedule: 0 0 * * 7, suspend: true, jobTemplate: {spec: {template: *once}}}}
- {apiVersion: v1, kind: Pod, metadata: {name: alone, labels: {app: alone}}, spec: {<<: *pod, hostNetwork: false}}
- {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: alone}, ports: [{port: 80, appProtocol: not valid}]}}
- {apiVersion: v1, kind: Secret, metadata: {name: registry}, type: kubernetes.io/dockerconfigjson, data: {.dockerconfigjson: W10=}}

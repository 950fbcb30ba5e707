# Manifests with zero values that 0.1.0 stored as they were sent. `record.py` applies them.
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web, annotations: {}}
  spec:
    replicas: 1
    paused: false
    minReadySeconds: 0
    selector: {matchLabels: {app: web}, matchExpressions: []}
    template:
      metadata: {labels: {app: web}, annotations: {}}
      spec: &zeros
        hostNetwork: false
        dnsPolicy: ""
        schedulerName: default-scheduler
        nodeSelector: {}
        securityContext: {sysctls: []}
        tolerations: [{key: a, operator: Exists, value: ""}]
        containers:
          - name: main
            image: "web:1"
            args: []
            stdin: false
            ports: [{containerPort: 80, hostPort: 0, name: ""}]
            env:
              - {name: EMPTY, value: ""}
              - {name: CPU, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}
            livenessProbe: {exec: {command: ["true"]}, initialDelaySeconds: 0, periodSeconds: 0}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: data}
  spec:
    replicas: 1
    serviceName: data
    selector: {matchLabels: {app: data}}
    template: {metadata: {labels: {app: data}}, spec: *zeros}
    volumeClaimTemplates:
      - metadata: {name: data, labels: {}}
        spec: {accessModes: [ReadWriteOnce], volumeName: "", resources: {requests: {storage: 1Gi}, limits: {}}}
- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: each}
  spec:
    selector: {matchLabels: {app: each}}
    template:
      metadata: {labels: {app: each}}
      spec:
        hostNetwork: true
        hostPID: false
        containers: [{name: main, image: "web:1", ports: [{containerPort: 9100}]}]
- apiVersion: batch/v1
  kind: Job
  metadata: {name: once}
  spec:
    template:
      spec: {<<: *zeros, restartPolicy: Never}
- apiVersion: v1
  kind: Pod
  metadata: {name: alone}
  spec: *zeros
- apiVersion: v1
  kind: Service
  metadata: {name: web}
  spec: {type: "", sessionAffinity: "", externalIPs: [], selector: {app: web}, ports: [{name: "", port: 80, nodePort: 0}]}
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: frozen}
  immutable: true
  data: {}

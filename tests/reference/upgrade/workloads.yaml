# One workload of each kind, with fields whose defaults or stored form may change between releases.
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: ConfigMap, metadata: {name: site}, data: {index.html: hello}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}, creationTimestamp: null}
      spec:
        terminationGracePeriodSeconds: 1
        topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: web}}, matchLabelKeys: [pod-template-hash]}
        containers:
        - name: main
          image: host
          command: [busybox, sh, -c, "echo started; exec busybox httpd -f -p 8080 -h /mnt"]
          ports: [{name: http, containerPort: 8080}]
          resources: {limits: {cpu: 500m, memory: 64Mi}}
          readinessProbe: {httpGet: {port: http}, periodSeconds: 1}
          volumeMounts: [{name: site, mountPath: /mnt, readOnly: true}]
        volumes: [{name: site, configMap: {name: site}}]
- {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: http}], trafficDistribution: PreferClose}}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: db, annotations: {team: a}}
  spec:
    serviceName: db
    selector: {matchLabels: {app: db}}
    template:
      metadata: {labels: {app: db}}
      spec: &sleeping
        terminationGracePeriodSeconds: 1
        initContainers: [{name: sidecar, image: host, command: &sleep [busybox, sleep, "3600"], restartPolicy: Always}]
        containers: [{name: main, image: host, command: *sleep, resources: {requests: {cpu: 10m}}}]
    volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}]
- {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: logs, annotations: {team: a}}, spec: {selector: {matchLabels: {app: logs}}, template: {metadata: {labels: {app: logs}}, spec: *sleeping}}}
- {apiVersion: batch/v1, kind: Job, metadata: {name: long}, spec: {completionMode: Indexed, completions: 1, template: {spec: {<<: *sleeping, restartPolicy: Never}}}}
- {apiVersion: v1, kind: Pod, metadata: {name: alone}, spec: *sleeping}

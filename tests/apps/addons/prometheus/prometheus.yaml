apiVersion: v1
kind: Namespace
metadata:
  name: monitoring
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: prometheus, namespace: monitoring}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: prometheus
rules:
  - {apiGroups: [""], resources: [nodes, nodes/metrics, services, endpoints, pods], verbs: [get, list, watch]}
  - {nonResourceURLs: [/metrics], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: prometheus
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: prometheus}
subjects:
  - {kind: ServiceAccount, name: prometheus, namespace: monitoring}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: monitoring}
data:
  # The jobs have the names and labels that the rules of kube-prometheus-stack select.
  prometheus.yaml: |
    global: {scrape_interval: 10s, evaluation_interval: 10s}
    rule_files: [rules.yaml]
    alerting:
      alertmanagers:
        - kubernetes_sd_configs: [{role: endpoints, namespaces: {names: [monitoring]}}]
          relabel_configs:
            - {source_labels: [__meta_kubernetes_service_name], regex: alertmanager, action: keep}
    scrape_configs:
      - job_name: apiserver
        scheme: https
        authorization: &token {credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token}
        tls_config: {ca_file: &ca /var/run/secrets/kubernetes.io/serviceaccount/ca.crt, server_name: kubernetes}
        kubernetes_sd_configs: [{role: endpoints, namespaces: {names: [default]}}]
        relabel_configs:
          - source_labels: [__meta_kubernetes_service_label_component, __meta_kubernetes_endpoint_port_name]
            regex: apiserver;https
            action: keep
      - &kubelet
        job_name: kubelet
        scheme: https
        honor_labels: true
        authorization: *token
        tls_config: {ca_file: *ca}
        kubernetes_sd_configs: [{role: node}]
        relabel_configs:
          - {target_label: job, replacement: kubelet}
          - {target_label: node, source_labels: [__meta_kubernetes_node_name]}
          - {target_label: metrics_path, source_labels: [__metrics_path__]}
      - {<<: *kubelet, job_name: cadvisor, metrics_path: /metrics/cadvisor}
      - {<<: *kubelet, job_name: probes, metrics_path: /metrics/probes}
      - job_name: node-exporter
        kubernetes_sd_configs: [{role: endpoints, namespaces: {names: [monitoring]}}]
        relabel_configs:
          - {source_labels: [__meta_kubernetes_service_name], regex: node-exporter, action: keep}
          - {target_label: node, source_labels: [__meta_kubernetes_pod_node_name]}
      - job_name: pods
        kubernetes_sd_configs: [{role: pod}]
        relabel_configs:
          - {source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scrape], regex: "true", action: keep}
          - {target_label: pod, source_labels: [__meta_kubernetes_pod_name]}
  rules.yaml: |
    groups:
      - name: test
        rules:
          - {alert: PodIsScraped, expr: 'up{job="pods"} == 1'}
  alertmanager.yaml: |
    route: {receiver: inbox, group_by: [pod], group_wait: 1s}
    receivers:
      - name: inbox
        webhook_configs: [{url: "http://inbox:8000/"}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: prometheus, namespace: monitoring}
spec:
  selector:
    matchLabels: {app: prometheus}
  template:
    metadata:
      labels: {app: prometheus}
    spec:
      serviceAccountName: prometheus
      securityContext: {runAsUser: 65534, runAsGroup: 65534, fsGroup: 65534, runAsNonRoot: true}
      containers:
        - name: prometheus
          image: example.com/monitoring:1
          command: [prometheus, --config.file=/settings/prometheus.yaml, --storage.tsdb.path=/data]
          resources:
            limits: {cpu: "1", memory: 1Gi}
            requests: {cpu: 100m, memory: 100Mi}
          readinessProbe:
            httpGet: {path: /-/ready, port: 9090}
            periodSeconds: 2
          volumeMounts:
            - {name: settings, mountPath: /settings}
            - {name: data, mountPath: /data, subPath: prometheus-db}
      volumes:
        - name: settings
          configMap: {name: settings}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
---
apiVersion: v1
kind: Service
metadata: {name: prometheus, namespace: monitoring}
spec:
  selector: {app: prometheus}
  ports: [{port: 9090}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: alertmanager, namespace: monitoring}
spec:
  selector:
    matchLabels: {app: alertmanager}
  template:
    metadata:
      labels: {app: alertmanager}
    spec:
      securityContext: {runAsUser: 65534, runAsGroup: 65534, fsGroup: 65534, runAsNonRoot: true}
      containers:
        - name: alertmanager
          image: example.com/monitoring:1
          command: [prometheus-alertmanager, --config.file=/settings/alertmanager.yaml, --storage.path=/data]
          readinessProbe:
            httpGet: {path: /-/ready, port: 9093}
            periodSeconds: 2
          volumeMounts:
            - {name: settings, mountPath: /settings}
            - {name: data, mountPath: /data}
      volumes:
        - name: settings
          configMap: {name: settings}
        - name: data
          emptyDir: {medium: Memory}
---
apiVersion: v1
kind: Service
metadata: {name: alertmanager, namespace: monitoring}
spec:
  selector: {app: alertmanager}
  ports: [{port: 9093}]
---
apiVersion: v1
kind: Pod
metadata: {name: inbox, namespace: monitoring, labels: {app: inbox}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - {name: inbox, image: "example.com/monitoring:1", command: [python3, -u, /usr/local/bin/inbox.py]}
---
apiVersion: v1
kind: Service
metadata: {name: inbox, namespace: monitoring}
spec:
  selector: {app: inbox}
  ports: [{port: 8000}]

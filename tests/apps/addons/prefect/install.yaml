# The server and the worker are on different nodes. As in Prefect's charts, each has a read-only root file system, and
# writes to folders of one emptyDir that the node creates.
apiVersion: v1
kind: Namespace
metadata: {name: prefect}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: worker}
---
# The worker watches with kopf, which must get by without access to namespaces and CRDs.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: worker}
rules:
  - {apiGroups: [""], resources: [pods, pods/log, events], verbs: [get, list, watch]}
  - {apiGroups: [batch], resources: [jobs], verbs: [get, list, watch, create, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: worker}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: worker}
subjects: [{kind: ServiceAccount, name: worker}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: server}
spec:
  selector: {matchLabels: {component: server}}
  template:
    metadata: {labels: {component: server}}
    spec:
      nodeSelector: {kubernetes.io/hostname: node1}
      securityContext: {runAsNonRoot: true, runAsUser: 1001, fsGroup: 1001, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: server
          image: example.com/prefect:1
          args: [prefect, server, start, --host=0.0.0.0, --no-ui, --analytics-off]
          env:
            - {name: HOME, value: /home/prefect}
            - {name: PREFECT_SERVER_DATABASE_TIMEOUT, value: "120"}
          readinessProbe: {httpGet: {path: /api/ready, port: 4200}, periodSeconds: 3, timeoutSeconds: 30}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false}
          volumeMounts:
            - {name: scratch, mountPath: /home/prefect, subPathExpr: home}
            - {name: scratch, mountPath: /tmp, subPathExpr: tmp}
      volumes: [{name: scratch, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: server}
spec:
  selector: {component: server}
  ports: [{port: 4200}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker}
spec:
  selector: {matchLabels: {component: worker}}
  template:
    metadata: {labels: {component: worker}}
    spec:
      nodeSelector: {kubernetes.io/hostname: node2}
      serviceAccountName: worker
      securityContext: {runAsNonRoot: true, runAsUser: 1001, fsGroup: 1001, seccompProfile: {type: RuntimeDefault}}
      initContainers:
        - name: wait-for-server
          image: example.com/prefect:1
          args: [sh, -c, 'until python -Sc "$0" 2>/dev/null; do sleep 3; done', "import socket; socket.create_connection(('server', 4200), 3)"]
      containers:
        - name: worker
          image: example.com/prefect:1
          args: [prefect, worker, start, --type=kubernetes, --pool=pool, --install-policy=never]
          env:
            - {name: HOME, value: /home/prefect}
            - {name: PREFECT_API_URL, value: "http://server.prefect.svc.cluster.local:4200/api"}
            - {name: PREFECT_WORKER_QUERY_SECONDS, value: "3"}
            - {name: PREFECT_INTEGRATIONS_KUBERNETES_OBSERVER_NAMESPACES, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false}
          volumeMounts:
            - {name: scratch, mountPath: /home/prefect, subPathExpr: home}
            - {name: scratch, mountPath: /tmp, subPathExpr: tmp}
      volumes: [{name: scratch, emptyDir: {}}]

# The hub and the proxy are on different nodes, so a user's server reaches one of them across nodes.
apiVersion: v1
kind: Namespace
metadata: {name: jupyterhub}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: hub}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: hub}
rules:
  - {apiGroups: [""], resources: [pods, persistentvolumeclaims], verbs: [get, list, watch, create, delete]}
  - {apiGroups: [""], resources: [events], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: hub}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hub}
subjects: [{kind: ServiceAccount, name: hub}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: hub}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: hub}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {component: hub}}
  template:
    metadata: {labels: {component: hub}}
    spec:
      nodeSelector: {kubernetes.io/hostname: node2}
      serviceAccountName: hub
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: hub
          image: example.com/jupyterhub:1
          args: [jupyterhub, --config, /etc/jupyterhub/jupyterhub_config.py]
          workingDir: /srv/jupyterhub
          envFrom: [{secretRef: {name: tokens}}]
          ports: [{name: http, containerPort: 8081}]
          readinessProbe: {httpGet: {path: /hub/health, port: http}, periodSeconds: 2, failureThreshold: 1000}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: config, mountPath: /etc/jupyterhub/jupyterhub_config.py, subPath: jupyterhub_config.py}
            - {name: database, mountPath: /srv/jupyterhub}
      volumes:
        - {name: config, configMap: {name: hub}}
        - {name: database, persistentVolumeClaim: {claimName: hub}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: proxy}
spec:
  selector: {matchLabels: {component: proxy}}
  template:
    metadata: {labels: {component: proxy}}
    spec:
      nodeSelector: {kubernetes.io/hostname: node1}
      terminationGracePeriodSeconds: 1  # as process 1, it ignores SIGTERM
      securityContext: {runAsNonRoot: true, runAsUser: 65534, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: proxy
          image: example.com/jupyterhub:1
          args: [configurable-http-proxy, --ip=0.0.0.0, --api-ip=0.0.0.0, "--default-target=http://hub:$(HUB_SERVICE_PORT)"]
          envFrom: [{secretRef: {name: tokens}}]
          ports: [{name: http, containerPort: 8000}, {name: api, containerPort: 8001}]
          readinessProbe: {tcpSocket: {port: api}, periodSeconds: 2}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
---
apiVersion: v1
kind: Service
metadata: {name: hub}
spec:
  selector: {component: hub}
  ports: [{port: 8081, targetPort: http}]
---
apiVersion: v1
kind: Service
metadata: {name: proxy-api}
spec:
  selector: {component: proxy}
  ports: [{port: 8001, targetPort: api}]
---
apiVersion: v1
kind: Service
metadata: {name: proxy-public}
spec:
  type: LoadBalancer
  ipFamilyPolicy: PreferDualStack
  selector: {component: proxy}
  ports: [{port: 80, targetPort: http}]

# The web server is on one node. The database and the code server are on the other. Runs go to either.
apiVersion: v1
kind: Namespace
metadata: {name: dagster}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: dagster}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: dagster}
rules:
  - {apiGroups: [batch], resources: [jobs], verbs: [get, list, watch, create, delete]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch, create, delete]}
  - {apiGroups: [batch], resources: [jobs/status], verbs: [get]}
  - {apiGroups: [""], resources: [pods/log, pods/status, events], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: dagster}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: dagster}
subjects: [{kind: ServiceAccount, name: dagster}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres}
spec:
  selector: {matchLabels: {component: postgres}}
  template:
    metadata: {labels: {component: postgres}}
    spec:
      nodeSelector: {kubernetes.io/hostname: node1}
      containers:
        - name: postgres
          image: example.com/dagster:1
          args: [start-postgres]
          env:
            - {name: PGDATA, value: /data/postgres}
            - {name: POSTGRES_USER, value: dagster}
            - {name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: postgres, key: DAGSTER_PG_PASSWORD}}}
          volumeMounts: [{name: data, mountPath: /data}]
      terminationGracePeriodSeconds: 5
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: code}
spec:
  selector: {matchLabels: {component: code}}
  template:
    metadata: {labels: {component: code}}
    spec:
      nodeSelector: {kubernetes.io/hostname: node1}
      containers:
        - name: code
          image: example.com/dagster:1
          args: [dagster, api, grpc, --host=0.0.0.0, --port=3030, --python-file=/code/definitions.py]
          readinessProbe: {tcpSocket: {port: 3030}, periodSeconds: 2}
          volumeMounts: [{name: code, mountPath: /code}]
      volumes: [{name: code, configMap: {name: home}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: webserver}
spec:
  selector: {matchLabels: {component: webserver}}
  template:
    metadata: {labels: {component: webserver}}
    spec:
      nodeSelector: {kubernetes.io/hostname: node2}
      serviceAccountName: dagster
      initContainers:
        - name: wait-for-postgres
          image: example.com/dagster:1
          args: [sh, -c, until pg_isready --host=postgres --username=dagster; do sleep 1; done]
      containers:
        - name: webserver
          image: example.com/dagster:1
          args: [dagster-webserver, --host=0.0.0.0, --port=80, --grpc-host=code, --grpc-port=3030]
          env: [{name: DAGSTER_HOME, value: /home/dagster}]
          envFrom: [{secretRef: {name: postgres}}]
          readinessProbe: {httpGet: {path: /server_info, port: 80}, periodSeconds: 2, timeoutSeconds: 10}
          volumeMounts: [{name: home, mountPath: /home/dagster/dagster.yaml, subPath: dagster.yaml}]
      volumes: [{name: home, configMap: {name: home}}]
---
apiVersion: v1
kind: Service
metadata: {name: postgres}
spec:
  selector: {component: postgres}
  ports: [{port: 5432}]
---
apiVersion: v1
kind: Service
metadata: {name: code}
spec:
  selector: {component: code}
  ports: [{port: 3030}]
---
apiVersion: v1
kind: Service
metadata: {name: webserver}
spec:
  selector: {component: webserver}
  ports: [{port: 80}]

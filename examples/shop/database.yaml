# PostgreSQL with a volume of its own: its data outlives its pod.
apiVersion: v1
kind: Service
metadata:
  name: database
spec:
  clusterIP: None
  publishNotReadyAddresses: true # while it starts, clients get a connection error instead of a DNS failure
  selector: {app: database}
  ports:
    - {name: postgresql, port: 5432}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: database
spec:
  serviceName: database
  selector:
    matchLabels: {app: database}
  template:
    metadata:
      labels: {app: database}
    spec:
      terminationGracePeriodSeconds: 30
      containers:
        - name: postgresql
          image: shop-database:local
          env:
            - {name: PGDATA, value: /data/postgresql}
            - name: SHOP_PASSWORD
              valueFrom:
                secretKeyRef: {name: shop, key: DATABASE_PASSWORD}
          ports:
            - {name: postgresql, containerPort: 5432}
          readinessProbe:
            exec: {command: [pg_isready, --quiet, --host=127.0.0.1]}
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /data}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 256Mi}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}

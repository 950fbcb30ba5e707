"""The manifests of many small services, as people write them."""

NAMESPACE = "---\napiVersion: v1\nkind: Namespace\nmetadata:\n  name: {name}\n"
LABELS = """\
  labels:
    app.kubernetes.io/name: {name}
    app.kubernetes.io/part-of: shop
    app.kubernetes.io/version: "{version}"
"""
CONFIG_MAP = """\
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {name}
{labels}\
data:
  LOG_LEVEL: info
  DATABASE_URL: postgres://database.shop.svc:5432/{name}
  WORKERS: "{version}"
"""
SERVICE = """\
---
apiVersion: v1
kind: Service
metadata:
  name: {name}
{labels}\
spec:
  selector:
    app.kubernetes.io/name: {name}
  ports:
    - name: http
      port: 80
      targetPort: http
"""
DEPLOYMENT = """\
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {name}
{labels}\
spec:
  replicas: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: {name}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: {name}
    spec:
      securityContext:
        runAsNonRoot: true
      containers:
        - name: server
          image: registry.example/shop/{name}:{version}
          args: [serve, --port=8000]
          ports:
            - name: http
              containerPort: 8000
          envFrom:
            - configMapRef:
                name: {name}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
            limits:
              memory: 256Mi
          readinessProbe:
            httpGet:
              path: /ready
              port: http
          livenessProbe:
            httpGet:
              path: /live
              port: http
"""
KINDS = (CONFIG_MAP, SERVICE, DEPLOYMENT)


def bundle(size, *, version):
    """Return `size` objects as YAML. Each of them differs between versions."""
    documents = []
    for number in range(size):
        service, kind = divmod(number, len(KINDS))
        name = f"service-{service}"
        labels = LABELS.format(name=name, version=version)
        documents.append(KINDS[kind].format(name=name, labels=labels, version=version))
    return "".join(documents)

{{- $existing := lookup "v1" "Secret" .Release.Namespace "greeter" }}
apiVersion: v1
kind: Secret
metadata:
  name: greeter
data:
  password: {{ dig "data" "password" (randAlphaNum 16 | b64enc) $existing }}
---
apiVersion: example.com/v1
kind: Greeting
metadata:
  name: greeter
spec:
  text: {{ .Values.greeting }}
---
{{- if .Values.hasExtra }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: extra
data:
  nodes: {{ len (lookup "v1" "Node" "" "").items | quote }}
  hasDisruptionBudgets: {{ .Capabilities.APIVersions.Has "policy/v1/PodDisruptionBudget" | quote }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: greeter
spec:
  selector: {app: greeter}
  ports:
    - {port: 80, targetPort: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: greeter
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: greeter}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: greeter
spec:
  replicas: 2
  selector:
    matchLabels: {app: greeter}
  template:
    metadata:
      labels: {app: greeter}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: example.com/greeter:1
          args: [{{ .Values.greeting }}]
          ports:
            - {name: http, containerPort: 8000}
          readinessProbe:
            httpGet: {port: http, path: {{ ternary "/missing" "/" .Values.isBroken }}}
            periodSeconds: 2
---
# Helm has a rule for each kind's readiness, so the chart has the other usual kinds too.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: agent
spec:
  selector:
    matchLabels: {app: agent}
  template:
    metadata:
      labels: {app: agent}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - {name: main, image: "example.com/greeter:1", command: [sleep, infinity]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: store
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 10Mi}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: store
spec:
  selector:
    matchLabels: {app: store}
  template:
    metadata:
      labels: {app: store}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: example.com/greeter:1
          command: [sleep, infinity]
          volumeMounts:
            - {name: store, mountPath: /store}
      volumes:
        - name: store
          persistentVolumeClaim: {claimName: store}

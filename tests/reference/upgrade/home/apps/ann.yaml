apiVersion: v1
kind: Pod
metadata: {name: api, labels: {app: api}}
spec:
  nodeSelector: {kubernetes.io/hostname: worker}
  containers:
    - name: main
      image: probe:local
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
        seccompProfile: {type: RuntimeDefault}
      command: [probe]
---
apiVersion: v1
kind: Service
metadata: {name: api}
spec:
  selector: {app: api}
  ports: [{port: 8000}]
---
apiVersion: v1
kind: Pod
metadata: {name: client, labels: {app: client}}
spec:
  nodeSelector: {kubernetes.io/hostname: server}
  containers:
    - name: main
      image: probe:local
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
        seccompProfile: {type: RuntimeDefault}
      command:
        - probe
        - ann-to-ann=http://api:8000

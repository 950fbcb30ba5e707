apiVersion: v1
kind: Pod
metadata: {name: notebook, labels: {app: notebook}}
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
metadata: {name: notebook}
spec:
  type: NodePort
  selector: {app: notebook}
  ports: [{port: 8000, nodePort: 30080}]
---
apiVersion: v1
kind: Service
metadata: {name: debugger}
spec:
  type: NodePort
  selector: {app: notebook}
  ports: [{port: 8000, nodePort: 30081}]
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
        - bob-to-bob=http://notebook:8000
        - bob-to-ann=http://api.ann:8000

apiVersion: v1
kind: Pod
metadata: {name: portal, labels: {app: portal}}
spec:
  nodeSelector: {kubernetes.io/hostname: server}
  containers:
    - name: main
      image: probe:local
      command:
        - probe
        - portal-to-ann=http://api.ann:8000
        - portal-to-bob=http://notebook.bob:8000
---
apiVersion: v1
kind: Service
metadata: {name: portal}
spec:
  selector: {app: portal}
  ports: [{port: 8000}]

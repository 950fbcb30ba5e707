apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: files}
spec:
  storageClassName: webdav
  accessModes: [ReadWriteMany]
  resources: {requests: {storage: 1Gi}}
---
apiVersion: v1
kind: Pod
metadata: {name: server-writer, labels: {app: server-writer}}
spec:
  nodeSelector: {kubernetes.io/hostname: server}
  containers:
    - name: main
      image: probe:local
      command:
        - probe
        - server-to-webdav=file:/files
      volumeMounts: [{name: files, mountPath: /files}]
  volumes: [{name: files, persistentVolumeClaim: {claimName: files}}]
---
apiVersion: v1
kind: Pod
metadata: {name: worker-writer, labels: {app: worker-writer}}
spec:
  nodeSelector: {kubernetes.io/hostname: worker}
  containers:
    - name: main
      image: probe:local
      command:
        - probe
        - worker-to-webdav=file:/files
      volumeMounts: [{name: files, mountPath: /files}]
  volumes: [{name: files, persistentVolumeClaim: {claimName: files}}]

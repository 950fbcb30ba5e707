# A pod in a user namespace, with a volume.
apiVersion: v1
kind: Pod
metadata: {name: confined}
spec:
  hostUsers: false
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: busybox:local
      command: [sleep, "86398"]
      volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, emptyDir: {}}]

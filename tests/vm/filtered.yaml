# A pod with the runtime's seccomp profile in one container, and a profile of the node in the other.
apiVersion: v1
kind: Pod
metadata: {name: filtered}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: default
      image: busybox:local
      command: [sleep, "86400"]
      resources: {limits: {memory: 32Mi}}
      securityContext: {seccompProfile: {type: RuntimeDefault}}
    - name: custom
      image: busybox:local
      command: [sleep, "86400"]
      securityContext: {seccompProfile: {type: Localhost, localhostProfile: no-mkdir.json}}

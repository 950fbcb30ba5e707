# A pod that exceeds its memory limit. The shell would outlive its child without memory.oom.group.
apiVersion: v1
kind: Pod
metadata: {name: hog}
spec:
  restartPolicy: Never
  containers:
    - name: hog
      image: busybox:local
      command: [sh, -c, "while :; do dd if=/dev/zero of=/dev/null bs=64M count=1; done"]
      resources: {limits: {memory: 16Mi}}

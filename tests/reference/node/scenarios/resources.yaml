# In-place resize, and pod-level resources.

.small: &small {requests: {cpu: 10m, memory: 32Mi}, limits: {cpu: 200m, memory: 64Mi}}
.large: &large {requests: {cpu: 30m, memory: 48Mi}, limits: {cpu: 400m, memory: 128Mi}}
.done: &done generation=2 settled Ready

resize:
  spec: {restartPolicy: Always}
  main: {script: idle, resources: *small}
  variants:
    up: {steps: [wait: Ready, resize: {main: *large}, status: *done, eventually: limits]}
    down:
      main: {resources: *large}
      steps: [wait: Ready, resize: {main: *small}, status: *done, eventually: limits]
    opposite-ways:
      steps: [wait: Ready, resize: {main: {limits: {cpu: 100m, memory: 96Mi}}}, status: *done, eventually: limits]
    first-limits:
      main: {resources: {limits: null}}
      steps: [wait: Ready, resize: {main: *small}, status: *done, eventually: limits]
    guaranteed:
      main: {resources: {requests: null, limits: {cpu: 50m, memory: 32Mi}}}
      steps:
        - wait: Ready
        - resize: {main: {requests: &fixed {cpu: 100m, memory: 64Mi}, limits: *fixed}}
        - status: *done
        - eventually: limits
    after-larger-init:
      init: {first: {script: exit 0, resources: *small}}
      main: {resources: *large}
      steps: [wait: Ready, resize: {main: *small}, status: *done, eventually: limits]
    one-of-two:
      containers: {other: {script: idle, resources: *small}}
      steps: [wait: Ready, resize: {other: *large}, status: *done, eventually: limits]
    sidecar:
      init: {side: {script: idle, restartPolicy: Always, resources: *small}}
      steps:
        - wait: Ready
        - patch: {pods/test/resize: {spec: {initContainers: [{name: side, resources: *large}]}}}
        - status: *done
        - exec: {container: side, command: [limits]}
    restart:
      main: {resizePolicy: [{resourceName: memory, restartPolicy: RestartContainer}]}
      steps: [printed: up, resize: {main: *large}, status: main.restarts=1 settled Ready, eventually: limits]
    restart-for-the-other-resource:
      main: {resizePolicy: [{resourceName: memory, restartPolicy: RestartContainer}]}
      steps: [wait: Ready, resize: {main: {limits: {cpu: 300m}}}, status: *done, eventually: limits]
    deferred:
      peers: {other: {main: {script: idle, resources: *small}}}
      steps:
        - wait: Ready other/Ready
        - resize: {main: {requests: {cpu: ALLOCATABLE}, limits: {cpu: ALLOCATABLE}}}
        - status: PodResizePending
        - resize: {main: *large}
        - status: generation=3 settled
    below-usage:
      main: {script: head -c 40000000 /dev/zero >/dev/shm/held; idle}
      steps:
        - printed: up
        - resize: {main: {limits: {memory: 32Mi}}}
        - status: PodResizeInProgress.Error
        - exec: limits; rm /dev/shm/held
        - eventually: limits | grep 33554432
        - status: *done
    downward-api:
      spec:
        volumes: {info: {downwardAPI: {items: [{path: cpu, resourceFieldRef: {containerName: main, resource: limits.cpu, divisor: 1m}}]}}}
      main: {mounts: {/info: info}}
      steps: [wait: Ready, resize: {main: *large}, eventually: grep 400 /info/cpu]

pod-level:
  spec: {resources: *large}
  main:
    script: limits; echo $MEMORY $CPU
    env:
      - {name: MEMORY, valueFrom: {resourceFieldRef: {resource: limits.memory}}}
      - {name: CPU, valueFrom: {resourceFieldRef: {resource: limits.cpu, divisor: 1m}}}
  variants:
    alone: {}
    with-container: {main: {resources: *small}}
    guaranteed:
      spec: {resources: {requests: *fixed, limits: *fixed}}
      main: {script: limits}
    running:
      main: {script: idle, resources: {requests: {cpu: 10m}, limits: {cpu: 100m}}}
      steps: [status: Ready, exec: limits]
    memory-volume:
      spec: {volumes: {memory: {emptyDir: {medium: Memory}}}}
      main: {script: "df -k /memory | awk '{print $2}'", mounts: {/memory: memory}}
    # Each container stays below the limit, but not both together.
    shared-limit:
      spec: {resources: {requests: {memory: 32Mi}, limits: {memory: 64Mi}}}
      init: {first: head -c 40000000 /dev/zero >/dev/shm/held}
      main: {script: await go; exec dd if=/dev/zero of=/dev/null bs=40M count=1}
      steps: [wait: Ready, touch: go, status: ended]

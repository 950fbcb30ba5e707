# Deletion at each stage of a pod's life. `gone` observes the last status that the pod had.
.policies: &policies [Always, OnFailure, Never]
.delete: &delete {delete: {}}
.gone: &gone {status: gone}

while:
  each: {policy: *policies}
  spec: {restartPolicy: <policy>}
  main: exec idle
  variants:
    volume-is-missing:
      spec: {volumes: {config: {configMap: {name: missing}}}}
      main: {script: exec idle, mounts: {/config: config}}
      steps: [event: FailedMount, status: main.ContainerCreating, *delete, *gone]
    image-is-missing:
      main: {image: "localhost/missing:1", imagePullPolicy: Never}
      steps: [wait: main.ErrImageNeverPull, *delete, *gone]
    config-is-missing:
      main: {script: exec idle, envFrom: [secretRef: {name: missing}]}
      steps: [wait: main.CreateContainerConfigError, *delete, *gone]
    init-runs:
      each: {code: [0, 1]}
      init: {setup: exec idle 'exit <code>'}
      steps: [wait: setup.running, printed: "setup:up", *delete, *gone]
    sidecar-starts:
      init:
        side:
          restartPolicy: Always
          script: exec idle
          startupProbe: {exec: {command: ["false"]}, periodSeconds: 2, failureThreshold: 999}
      steps: [event: Unhealthy, printed: "side:up", *delete, *gone]
    running:
      each: {code: [0, 1]}
      main: exec idle 'exit <code>'
      steps: [wait: Ready, printed: up, *delete, *gone]
    ignoring-sigterm:
      main: exec idle true
      steps: [wait: Ready, printed: up, delete: {gracePeriodSeconds: 2}, *gone]
    one-container-waits:
      containers: {other: {image: "localhost/missing:1", imagePullPolicy: Never}}
      steps: [wait: main.running other.ErrImageNeverPull, printed: up, *delete, *gone]

backing-off:
  each: {policy: [Always, OnFailure]}
  spec: {restartPolicy: <policy>}
  variants:
    main: {main: exit 1, steps: [event: BackOff, wait: main.CrashLoopBackOff, *delete, *gone]}
    init: {main: exec idle, init: {setup: exit 1}, steps: [event: BackOff, wait: setup.CrashLoopBackOff, *delete, *gone]}
  unstable: [restartCount, lastState, Killing]

ended:
  each: {code: [0, 1]}
  main: exit <code>
  steps: [wait: ended, *delete, *gone]

unscheduled:
  spec: {nodeSelector: {disk: none}}
  main: exec idle
  steps: [status: "!PodScheduled", *delete, *gone]

grace-period:
  main: exec idle 'echo terminating'
  variants:
    shortened: {steps: [wait: Ready, printed: up, delete: {gracePeriodSeconds: 30}, printed: terminating, delete: {gracePeriodSeconds: 1}, *gone]}
    zero-in-spec:
      metadata: {finalizers: [example.com/keep]}
      spec: {terminationGracePeriodSeconds: 0}
      main: {script: exec idle 'note term', lifecycle: {preStop: {exec: {command: [note, hook]}}}}
      steps: [wait: Ready, printed: up, *delete, status: ended, patch: {pods/test: {metadata: {finalizers: null}}}]

finalizer:
  metadata: {finalizers: [example.com/keep]}
  main: exec idle
  steps: [wait: Ready, printed: up, *delete, status: ended, patch: {pods/test: {metadata: {finalizers: null}}}, *gone]

evicted:
  each: {code: [0, 1]}
  main: exec idle 'exit <code>'
  steps: [wait: Ready, printed: up, evict: , *gone]

terminating:
  main: exec idle 'echo terminating; await go; exit 0'
  variants:
    logs-and-exec: {steps: [wait: Ready, printed: up, *delete, printed: terminating, status: Running, exec: echo here, touch: go, *gone]}
    readiness-fails:
      main:
        script: exec idle 'touch /work/unready; await go; exit 0'
        readinessProbe: {exec: {command: [test, "!", -e, /work/unready]}, periodSeconds: 1, timeoutSeconds: 60, failureThreshold: 1}
      steps: [wait: Ready, printed: up, *delete, status: "!Ready", touch: go, *gone]
    liveness-is-off:
      main:
        script: exec idle 'touch /work/dead; sleep 4; exit 0'
        livenessProbe: {exec: {command: [test, "!", -e, /work/dead]}, periodSeconds: 1, timeoutSeconds: 60, failureThreshold: 1}
      steps: [wait: Ready, printed: up, *delete, *gone]
      unstable: [Unhealthy]

stop-signal:
  main: {image: "localhost/configured:1", script: "trap 'exit 10' USR1; trap 'exit 15' TERM; echo up; sleep 3600 & wait"}
  steps: [wait: Ready, printed: up, *delete, *gone]

only-the-main-process-is-signalled:
  main: (trap 'note child' TERM; echo up; sleep 3600 & wait) & trap 'sleep 1; note main; exit 0' TERM; wait
  steps: [wait: Ready, printed: up, *delete, *gone]

shared-process-namespace:
  spec: {shareProcessNamespace: true}
  main: echo up; exec sleep 3600
  steps: [wait: Ready, printed: up, *delete, *gone]

sidecars-stop-last:
  init:
    first: {restartPolicy: Always, script: exec idle 'note $(cat /work/order); exit 0'}
    second: {restartPolicy: Always, script: exec idle 'sleep 1; echo second >>/work/order; exit 0'}
  main: exec idle 'sleep 1; echo main >>/work/order; exit 0'
  steps: [wait: Ready, printed: "first:up", printed: "second:up", printed: up, *delete, *gone]

pre-stop:
  main: {script: exec idle 'note term; exit 0'}
  steps: [wait: Ready, printed: up, *delete, *gone]
  variants:
    exec: {main: {lifecycle: {preStop: {exec: {command: [note, hook]}}}}}
    fails: {main: {lifecycle: {preStop: {exec: {command: ["false"]}}}}}
    no-such-command: {main: {lifecycle: {preStop: {exec: {command: [no-such-command]}}}}}
    sleep: {main: {lifecycle: {preStop: {sleep: {seconds: 1}}}}}
    tcp: {main: {lifecycle: {preStop: {tcpSocket: {port: 8080}}}}}
    http-refused: {main: {lifecycle: {preStop: {httpGet: {port: 8080}}}}}
    http:
      main:
        script: serve; exec idle 'note $(grep -E "QUERY|METHOD" /work/request); exit 0'
        lifecycle: {preStop: {httpGet: {port: 8080, path: /cgi-bin/save}}}
    http-error:
      main: {script: serve; exec idle, lifecycle: {preStop: {httpGet: {port: 8080, path: /missing}}}}
    outlasts-grace:
      main: {lifecycle: {preStop: {exec: {command: [sleep, "3600"]}}}}
      steps: [wait: Ready, printed: up, delete: {gracePeriodSeconds: 3}, *gone]
      unstable: [FailedPreStopHook]
    not-after-exit:
      main: {script: exit 0, lifecycle: {preStop: {exec: {command: [note, hook]}}}}
      steps: [wait: ended, *delete, *gone]

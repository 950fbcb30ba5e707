# Phases, conditions and restarts. A container that is restarted stays up in its second run, so that its status settles.
.policies: &policies [Always, OnFailure, Never]

running:
  main: exec idle
  steps: [status: Ready, printed: up, logs: {}, logs: {previous: true}]

exit:
  each: {policy: *policies, code: [0, 3]}
  spec: {restartPolicy: <policy>}
  main: '[ $(attempt) = 1 ] || exec idle; echo first; exit <code>'
  steps: [status: ended | Ready main.restarts=1, logs: {}, logs: {previous: true}]
  unstable: &back-off [BackOff]

crash-loop:
  each: {policy: [Always, OnFailure]}
  spec: {restartPolicy: <policy>}
  variants:
    main: {main: exit 1, steps: [status: main.CrashLoopBackOff, event: BackOff]}
    init: {main: exec idle, init: {setup: exit 1}, steps: [status: setup.CrashLoopBackOff, event: BackOff]}
  unstable: [restartCount]

one-of-two-exits:
  main: exec idle
  containers: {another: '[ $(attempt) = 1 ] || exec idle; exit <code>'}
  spec: {restartPolicy: <policy>}
  variants:
    restarted:
      each: {policy: [Always, OnFailure], code: [1]}
      steps: [status: Ready another.restarts=1]
      unstable: *back-off
    not-restarted:
      each: {policy: [Never], code: [0, 1]}
      steps: [status: main.ready another.terminated]

both-exit:
  each: {code: [0, 1]}
  main: exit 0
  containers: {another: exit <code>}

killed-by-signal:
  main: sh -c 'kill -SEGV $$$$'; exit $?

children-end-with-the-container:
  each: {shared: [false, true]}
  spec: {shareProcessNamespace: <shared>}
  main: sleep 3600 & echo done; exit 255

child-out-of-memory:
  each: {code: [0, 1]}
  main: {script: await go; dd if=/dev/zero of=/dev/null bs=200M count=1; sleep 2; exit <code>, resources: {limits: {memory: 32Mi}}}
  steps: [wait: Ready, touch: go, status: ended]

out-of-memory:
  each: {policy: [OnFailure, Never]}
  spec: {restartPolicy: <policy>}
  main:
    script: '[ $(attempt) = 1 ] || exec idle; await go; exec dd if=/dev/zero of=/dev/null bs=200M count=1'
    resources: {limits: {memory: 32Mi}}
  steps: [wait: Ready, touch: go, status: ended | Ready main.restarts=1]
  unstable: *back-off

init:
  each: {policy: *policies}
  spec: {restartPolicy: <policy>}
  main: cat /work/order; exec idle
  variants:
    in-order:
      init: {second: await go; echo 1 >>/work/order, first: echo 2 >>/work/order}
      steps: [status: second.running, logs: {}, touch: "second:go", status: Ready, printed: up, logs: {}]
    fails-once:
      init: {setup: '[ $(attempt) = 2 ] && echo done >/work/order'}
      steps: [status: ended | Ready, logs: {container: setup}]
      unstable: *back-off

init-is-not-repeated:
  spec: {restartPolicy: Always}
  init: {setup: attempt init}
  main: '[ $(attempt) = 1 ] || exec idle'
  steps: [status: Ready main.restarts=1, exec: wc -l /work/attemptsinit]
  unstable: *back-off

sidecar:
  init: {side: {restartPolicy: Always, script: "trap 'exit 7' TERM; touch /work/side; sleep 3600 & wait"}}
  variants:
    ends-with-pod:
      each: {policy: [OnFailure, Never]}
      spec: {restartPolicy: <policy>}
      main: await side
    ends-with-failed-pod: {main: await side; exit 1}
    ends-with-failed-init:
      init: {setup: await side; exit 1}
      main: exec idle
    restarts:
      each: {policy: *policies}
      spec: {restartPolicy: <policy>}
      init: {side: {script: '[ $(attempt) = 1 ] || exec idle; await go'}}
      main: exec idle
      steps: [wait: Ready, touch: go, status: Ready side.restarts=1]
      unstable: *back-off
    hooks:
      init: {side: {lifecycle: {postStart: {exec: {command: [sh, -c, sleep 1; touch /work/hooked]}}, preStop: {exec: {command: [note, hook]}}}}}
      main: await side; ls /work
    startup-probe:
      init: {side: {startupProbe: {exec: {command: [cat, /work/go]}, periodSeconds: 1, timeoutSeconds: 60, failureThreshold: 999}}}
      main: exec idle
      steps: [event: Unhealthy, status: side.running, touch: "side:go", status: Ready]
    readiness-probe:
      init: {side: {readinessProbe: {exec: {command: [cat, /work/go]}, periodSeconds: 1, timeoutSeconds: 60}}}
      main: exec idle
      steps: [event: Unhealthy, status: main.ready, touch: go, status: Ready]

# A kubelet shows a sidecar's back-off only where the pod's own policy would restart an init container.
sidecar-crash-loop:
  init: {side: {restartPolicy: Always, script: await go; exit <code>}}
  main: exec idle
  spec: {restartPolicy: <policy>}
  steps: [wait: Ready, touch: go, event: BackOff, status: side.restarts=3 side.<state>]
  variants:
    failure: {each: {policy: [Always, OnFailure], code: [1], state: [CrashLoopBackOff]}}
    success:
      each: {policy: [Always, OnFailure, Never], code: [0], state: [terminated]}
      unstable: &collected [side.lastState]  # absent once the kubelet has removed the earlier container
    never: {each: {policy: [Never], code: [1], state: [terminated]}, unstable: *collected}

cannot-start:
  variants:
    no-such-command: {main: {command: [no-such-command]}}
    not-executable: {main: {command: [/etc/passwd]}}
    working-dir-is-a-file: {main: {command: [pwd], workingDir: /etc/passwd}}
    working-dir-below-a-file: {main: {command: [pwd], workingDir: /etc/passwd/below}}
    working-dir-is-relative: {main: {command: [pwd], workingDir: tmp}}
    directory: {main: {command: [/tmp]}}
    empty-command: {main: {command: [""]}, steps: [status: main.CreateContainerError | ended]}
    not-a-program:
      each: {text: [echo, "#!missing"]}
      init: {setup: "echo '<text>' >/work/program; chmod +x /work/program"}
      main: {command: [/work/program]}
    init: {init: {setup: {command: [no-such-command]}}, main: exec idle}
    restarted:
      spec: {restartPolicy: Always}
      main: {command: [no-such-command]}
      steps: [status: main.CrashLoopBackOff, event: BackOff]
      unstable: [restartCount]
    no-command: {main: {image: "localhost/bare:1"}, steps: [status: main.CreateContainerError | ended]}
    unknown-user: {main: {image: "localhost/stranger:1", command: [id]}, steps: [status: main.CreateContainerError | ended]}

image:
  main: {command: ["true"]}
  variants:
    never-pulled: {main: {image: "localhost/missing:1", imagePullPolicy: Never}, steps: [status: main.ErrImageNeverPull, logs: {}]}
    invalid-name: {main: {image: "localhost/Not Valid"}, steps: [status: main.InvalidImageName]}
    missing: {main: {image: "localhost/missing:1"}, steps: [status: main.ImagePullBackOff]}
    always-pulled: {main: {imagePullPolicy: Always}, steps: [status: main.ImagePullBackOff | ended]}
    missing-pull-secret: {spec: {imagePullSecrets: [name: missing]}}
    of-init-is-missing:
      init: {setup: {image: "localhost/missing:1", imagePullPolicy: Never}}
      steps: [status: setup.ErrImageNeverPull, logs: {container: setup}]
    of-finished-init-is-changed:
      spec: {restartPolicy: Always}
      init: {setup: exit 0}
      main: {command: [idle]}
      steps: [printed: up, patch: {pods/test: {spec: {initContainers: [{name: setup, image: "localhost/numeric:1"}]}}}, status: Ready]
    of-sidecar-is-changed:
      init: {side: {restartPolicy: Always, script: exec idle}}
      main: {command: [idle]}
      steps:
        - printed: up
        - patch: {pods/test: {spec: {initContainers: [{name: side, image: "localhost/numeric:1"}]}}}
        - status: Ready side.restarts=1
    changed-to-missing:
      spec: {restartPolicy: Always}
      main: {command: [idle], imagePullPolicy: Never}
      steps:
        - printed: up
        - patch: {pods/test: {spec: {containers: [{name: main, image: "localhost/missing:1"}]}}}
        - status: main.ErrImageNeverPull
        - logs: {}
        - logs: {previous: true}
      unstable: *back-off
    corrected:
      main: {image: "localhost/missing:1", imagePullPolicy: Never}
      steps:
        - wait: main.ErrImageNeverPull
        - patch: {pods/test: {spec: {containers: [{name: main, image: "localhost/busybox:1"}]}}}
        - status: ended
    changed:
      each: {policy: *policies}
      spec: {restartPolicy: <policy>}
      main: {command: [idle]}
      steps:
        - printed: up
        - patch: {pods/test: {spec: {containers: [{name: main, image: "localhost/numeric:1"}]}}}
        - status: ended | Ready main.restarts=1

deadline:
  main: exec idle
  variants:
    running:
      each: {policy: *policies}
      spec: {restartPolicy: <policy>}
      steps: [wait: Ready, printed: up, &expire {patch: {pods/test: {spec: {activeDeadlineSeconds: 1}}}}, status: ended main.terminated]
    initializing:
      init: {setup: exec idle 'exit 1'}
      steps: [wait: setup.running, printed: "setup:up", *expire, status: ended setup.terminated]
    image-is-missing:
      main: {image: "localhost/missing:1", imagePullPolicy: Never}
      steps: [wait: main.ErrImageNeverPull, *expire, status: ended main.terminated]
    with-hook-and-sidecar:
      init: {side: {restartPolicy: Always, script: exec idle}}
      main: {script: exec idle, lifecycle: {preStop: {exec: {command: [note, hook]}}}}
      steps: [wait: Ready, printed: "side:up", printed: up, *expire, status: ended main.terminated side.terminated]

scheduling-gate:
  spec: {schedulingGates: [name: example.com/gate]}
  main: exit 0
  steps: [status: "!PodScheduled", logs: {}, patch: {pods/test: {spec: {schedulingGates: null}}}, status: ended]

readiness-gate:
  spec: {readinessGates: [conditionType: example.com/gate]}
  main: exec idle
  steps:
    - status: ContainersReady
    - patch: {pods/test/status: {status: {conditions: [{type: example.com/gate, status: "True"}]}}}
    - status: Ready
    - patch: {pods/test/status: {status: {conditions: [{type: example.com/gate, status: "False"}]}}}
    - status: "!Ready"

ephemeral:
  spec: {restartPolicy: Always}
  main: exec idle
  variants:
    exits: {steps: [wait: Ready, debug: echo hello; exit 2, status: debug.terminated, logs: {container: debug}]}
    target:
      steps:
        - printed: up
        - debug: {script: cat /proc/1/comm, targetContainerName: main}
        - status: debug.terminated
        - logs: {container: debug}
    cannot-start:
      each: {policy: *policies}
      spec: {restartPolicy: <policy>}
      steps: [wait: Ready, debug: {command: [no-such-command]}, status: debug.terminated | debug.RunContainerError]
    image-is-missing:
      steps: [wait: Ready, debug: {image: "localhost/missing:1", imagePullPolicy: Never}, status: debug.ErrImageNeverPull]
    outlives-main:
      spec: {restartPolicy: Never}
      main: await go
      steps: [wait: Ready, debug: exec idle, printed: "debug:up", touch: go, status: ended debug.terminated]
    deleted: {steps: [printed: up, debug: exec idle, printed: "debug:up", status: debug.running, delete: {}, status: gone]}

qos:
  main: {command: ["true"]}
  variants:
    guaranteed: {main: {resources: {limits: {cpu: 100m, memory: 32Mi}}}}
    zero-requests: {main: {resources: {limits: {cpu: 100m, memory: 32Mi}, requests: {cpu: 0, memory: 0}}}}
    init-without-limits: {main: {resources: {limits: {cpu: 100m, memory: 32Mi}}}, init: {setup: exit 0}}

message:
  variants:
    file: {main: note goodbye}
    other-path: {main: {script: printf bye >/tmp/last; exit 1, terminationMessagePath: /tmp/last}}
    in-volume: {main: {script: printf bye >/work/last, terminationMessagePath: /work/last}}
    read-only-root: {main: {script: printf bye >/new/last, terminationMessagePath: /new/last, securityContext: {readOnlyRootFilesystem: true}}}
    relative-path: {main: {script: printf bye >/last, terminationMessagePath: last}}
    non-root: {main: {script: note bye; stat -c '%A %u:%g' /dev/termination-log, securityContext: {runAsUser: 1000}}}
    long: {main: 'printf "start%5000send" | tr " " x >/dev/termination-log'}
    shared-limit:
      main: &fill 'printf "start%4000send" | tr " " x >/dev/termination-log'
      init: {one: *fill, two: *fill}
      containers: {three: *fill}
    not-utf-8: {main: 'printf "a\377\376b\342\202" >/dev/termination-log'}
    null-byte: {main: 'printf "a\0b" >/dev/termination-log'}
    previous:
      spec: {restartPolicy: OnFailure}
      main: 'n=$(attempt); cat /dev/termination-log; note run $n; [ $n = 2 ]'
      unstable: *back-off

message-from-logs:
  main: {terminationMessagePolicy: FallbackToLogsOnError}
  variants:
    failure: {main: {script: echo one; printf two; exit 1}}
    success: {main: {script: echo one}}
    file-wins: {main: {script: echo log; note file; exit 1}}
    terminal: {main: {script: echo one; exit 1, tty: true}}
    cannot-start: {main: {command: [no-such-command]}}
    many-lines: {main: {script: seq 200; exit 1}, steps: [status: ended]}
    long-line: {main: {script: 'printf "start%5000send\n" | tr " " x; exit 1'}}

admission:
  spec: {nodeName: node1}
  main: {command: ["true"]}
  steps: [status: ended]
  variants:
    bound: {}
    cpu: {main: {resources: {requests: {cpu: 10000}}}}
    memory: {main: {resources: {requests: {memory: 1Pi}}}}
    storage: {main: {resources: {requests: {ephemeral-storage: 1Pi}}}}
    init-cpu: {init: {setup: {command: ["true"], resources: {requests: {cpu: 10000}}}}}
    extended-resource: {main: {resources: {limits: {example.com/widget: 1}}}}
    node-selector: {spec: {nodeSelector: {disk: none}}}
    node-affinity:
      spec:
        affinity:
          nodeAffinity:
            requiredDuringSchedulingIgnoredDuringExecution:
              nodeSelectorTerms: [matchExpressions: [{key: disk, operator: Exists}]]
    other-os: {spec: {os: {name: windows}}}
    other-os-label: {metadata: {labels: {kubernetes.io/os: windows}}}
    unsafe-sysctl: {spec: {securityContext: {sysctls: [{name: kernel.msgmax, value: "9000"}]}}}
    host-port:
      peers: {first: {spec: {nodeName: node1}, main: {script: exec idle, ports: [{containerPort: 80, hostPort: 7001}]}}}
      main: {ports: [{containerPort: 80, hostPort: 7001}]}

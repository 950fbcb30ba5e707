# Probes and postStart hooks. Long timeouts keep a busy machine from failing a probe.
.policies: &policies [Always, OnFailure, Never]
.often: &often {periodSeconds: 1, timeoutSeconds: 60}
.alive: &alive {<<: *often, exec: {command: [test, "!", -e, /work/dead]}, failureThreshold: 1}

liveness:
  each: {policy: *policies, code: [0, 1]}
  spec: {restartPolicy: <policy>}
  main: {script: exec idle 'rm /work/dead; exit <code>', livenessProbe: *alive}
  steps: [wait: Ready, printed: up, touch: dead, status: ended | Ready main.restarts=1]
  unstable: &back-off [BackOff]

liveness-with:
  main: {livenessProbe: *alive}
  steps: [wait: Ready, printed: up, touch: dead, status: ended]
  variants:
    own-grace-period:
      spec: {restartPolicy: OnFailure}
      main: {script: rm -f /work/dead; exec idle true, livenessProbe: {terminationGracePeriodSeconds: 1, initialDelaySeconds: 3}}
      steps: [wait: Ready, printed: up, touch: dead, status: Ready main.restarts=1]
    pre-stop-hook: {main: {script: exec idle, lifecycle: {preStop: {exec: {command: [note, hook]}}}}}

liveness-of-sidecar:
  init: {side: {restartPolicy: Always, script: exec idle 'rm /work/dead; exit 0', livenessProbe: *alive}}
  main: exec idle
  steps: [wait: Ready, printed: "side:up", touch: dead, status: Ready side.restarts=1]
  unstable: *back-off

startup:
  variants:
    delays-other-probes:
      main:
        script: exec idle
        startupProbe: {<<: *often, exec: {command: [cat, /work/go]}, failureThreshold: 999}
        livenessProbe: {<<: *often, exec: {command: [cat, /work/go]}, failureThreshold: 1}
        readinessProbe: {<<: *often, exec: {command: ["true"]}}
      steps: [event: Unhealthy, status: main.running, touch: go, status: Ready]
    fails:
      each: {policy: *policies}
      spec: {restartPolicy: <policy>}
      main:
        script: '[ $(attempt) = 2 ] || trap "exit 0" TERM; touch /work/trapped; sleep 3600 & wait'
        startupProbe: {<<: *often, exec: {command: [sh, -c, "await trapped; [ $(attempt probe) = 2 ]"]}, failureThreshold: 1}
      steps: [status: ended | Ready main.restarts=1]
      unstable: *back-off

readiness-changes:
  main: {script: exec idle, readinessProbe: {<<: *often, exec: {command: [cat, /work/go]}, successThreshold: 2}}
  steps: [event: Unhealthy, status: main.running, touch: go, status: Ready, exec: rm /work/go, status: "!Ready"]

# The startup probe keeps the readiness probe from running before the server listens.
.server: &server
  script: serve; touch /work/serving; exec idle
  ports: [{name: web, containerPort: 8080}]
  startupProbe: {<<: *often, exec: {command: [await, serving]}}
  readinessProbe: *often

ready:
  main: *server
  steps: [status: Ready]
  variants:
    tcp: {main: {readinessProbe: {tcpSocket: {port: web}}}}
    http: {main: {readinessProbe: {httpGet: {port: web}}}}
    redirect: {main: {readinessProbe: {httpGet: {port: 8080, path: /folder}}}}
    status-304: {main: {readinessProbe: {httpGet: {port: 8080, path: "/cgi-bin/status?304"}}}}
    relative-path: {main: {readinessProbe: {httpGet: {port: 8080, path: index.html}}}}
    headers:
      main:
        readinessProbe:
          httpGet:
            port: 8080
            path: /cgi-bin/save?a=b%20c&d
            httpHeaders: [{name: Host, value: example.test}, {name: X-Own, value: one}, {name: Accept, value: ""}]
      steps: [wait: Ready, exec: cat /work/request]
    default-headers:
      main: {readinessProbe: {httpGet: {port: 8080, path: /cgi-bin/save}}}
      steps: [wait: Ready, exec: cat /work/request]
    exec-expands-variables:
      main:
        env: [{name: PLAIN, value: one}, {name: DERIVED, value: $(PLAIN)}, {name: FIELD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
        readinessProbe: {exec: {command: [sh, -c, "echo '$(PLAIN) $(DERIVED) [$(FIELD)] $$(PLAIN)' $FIELD >/tmp/new; mv /tmp/new /work/seen"]}}
      steps: [wait: Ready, exec: cat /work/seen]

unready:
  main: *server
  steps: [wait: main.started, event: Unhealthy, status: main.started]
  variants:
    tcp: {main: {readinessProbe: {tcpSocket: {port: 81}}}}
    http-404: {main: {readinessProbe: {httpGet: {port: 8080, path: /missing}}}}
    https-to-http: {main: {readinessProbe: {httpGet: {port: 8080, scheme: HTTPS}, timeoutSeconds: 2}}}
    grpc: {main: {readinessProbe: {grpc: {port: 81}, timeoutSeconds: 2}}}
    unknown-port-name: {main: {readinessProbe: {httpGet: {port: nameless}}}}
    no-such-command: {main: {readinessProbe: {exec: {command: [no-such-command]}}}}
    timeout: {main: {readinessProbe: {exec: {command: [sleep, "30"]}, timeoutSeconds: 1, periodSeconds: 5}}}

# A probe that cannot run is an error, not a failure.
liveness-cannot-run:
  main: {script: exec idle, livenessProbe: {<<: *often, failureThreshold: 1}}
  steps: [event: Unhealthy, status: Ready | ended]
  variants:
    unknown-port-name: {main: {livenessProbe: {tcpSocket: {port: nameless}}}}
    no-such-command: {main: {livenessProbe: {exec: {command: [no-such-command]}}}}
    not-executable: {main: {livenessProbe: {exec: {command: [/etc/passwd]}}}}

liveness-times-out:
  main:
    script: exec idle
    livenessProbe: {exec: {command: [sh, -c, "[ ! -e /work/dead ] || sleep 3600"]}, periodSeconds: 1, timeoutSeconds: 10, failureThreshold: 1}
  steps: [wait: Ready, printed: up, touch: dead, status: ended]

post-start:
  variants:
    exec:
      main:
        script: await hooked; cat /work/hooked; exec idle
        env: [{name: NAME, value: value}]
        workingDir: /tmp
        securityContext: {runAsUser: 1000}
        lifecycle: {postStart: {exec: {command: [sh, -c, "echo '$(NAME)' $NAME $PWD $(id -u) >/work/new; mv /work/new /work/hooked"]}}}
      steps: [status: Ready, printed: up, logs: {}]
    delays-next-container:
      main: {script: exec idle, lifecycle: {postStart: {exec: {command: [sh, -c, sleep 2; touch /work/hooked]}}}}
      containers: {next: ls /work; exec idle}
      steps: [status: Ready, printed: "next:up", logs: {container: next}]
    sleep: {main: {script: exec idle, lifecycle: {postStart: {sleep: {seconds: 1}}}}, steps: [status: Ready]}
    runs:
      main: {script: exec idle, lifecycle: {postStart: {exec: {command: [await, go]}}}}
      steps: [event: Started, status: main.ContainerCreating, logs: {}]
    no-such-command:
      spec: {terminationGracePeriodSeconds: 1}
      main: {command: [sleep, "3600"], lifecycle: {postStart: {exec: {command: [no-such-command]}}}}
    http-refused:
      spec: {terminationGracePeriodSeconds: 1}
      main: {command: [sleep, "3600"], lifecycle: {postStart: {httpGet: {port: 81}}}}
    fails:
      each: {policy: *policies, code: [0, 1]}
      spec: {restartPolicy: <policy>}
      main:
        script: trap 'exit <code>' TERM; touch /work/trapped; sleep 3600 & wait
        lifecycle: {postStart: {exec: {command: [sh, -c, "await trapped; [ $(attempt) = 2 ]"]}}}
      steps: [status: ended | Ready main.restarts=1]
      unstable: *back-off

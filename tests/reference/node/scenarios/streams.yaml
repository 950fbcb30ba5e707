# Logs, exec and attach.

logs:
  variants:
    options:
      main: seq 5; printf unfinished
      steps:
        - wait: ended
        - logs: {}
        - logs: {follow: true}
        - logs: {tailLines: 2}
        - logs: {tailLines: 0}
        - logs: {limitBytes: 3}
        - logs: {tailLines: 3, limitBytes: 3}
        - logs: {timestamps: true}
        - logs: {sinceSeconds: 3600}
        - logs: {sinceTime: "2200-01-01T00:00:00Z"}
        - logs: {container: missing}
    stderr: {main: echo error >&2}
    empty-lines: {main: printf '\n\na\r\n\rb\n\0\n'}
    not-utf-8: {main: printf 'a\377\376b\n'}
    long-line:
      main: printf 'start%40000send\nnext\n' | tr ' ' x
      steps: [wait: ended, logs: {}, logs: {timestamps: true}, logs: {tailLines: 2}]
    terminal: {main: {script: echo out; echo error >&2; tty, tty: true}}
    follow-until-exit: {main: echo one; sleep 3; echo two, steps: [printed: one, logs: {follow: true}]}
    crash-loop:
      spec: {restartPolicy: Always}
      main: echo run $(attempt); exit 1
      steps: [wait: main.restarts=3 main.CrashLoopBackOff, event: BackOff, logs: {}, logs: {previous: true}]
    previous-of-three:
      spec: {restartPolicy: OnFailure}
      main: n=$(attempt); echo run $n; [ $n = 3 ]
      steps: [status: ended, logs: {}, logs: {previous: true}]
      unstable: [BackOff]

exec:
  main: {script: exec idle}
  variants:
    results:
      steps:
        - wait: Ready
        - exec: echo out; echo error >&2; exit 3
        - exec: kill -KILL $$
        - exec: printf 'a\377\0b'
        - exec: head -c 1000000 /dev/zero | tr '\0' x
        - exec: {command: [echo, $(PATH), "", a b]}
        - exec: {command: [cat], stdin: "one\ntwo"}
        - exec: {command: [cat]}
        - exec: {command: [sh, -c, echo out; echo error >&2], stdout: false}
    cannot-run:
      steps:
        - wait: Ready
        - exec: {command: [no-such-command]}
        - exec: {command: [/etc/passwd]}
        - exec: {command: [no-such-command], tty: true, stdin: ""}
        - exec: {command: ["true"], container: missing}
        - exec: "echo 'OCI runtime exec failed: only text'; exit 126"
    terminal:
      steps:
        - wait: Ready
        - exec: {command: [sh, -c, 'until [ "$(stty size 2>&1)" = "30 100" ]; do sleep 0.2; done; echo $TERM >&2; exit 4'], tty: true, stdin: "", size: {Width: 100, Height: 30}}
    inherits:
      main:
        image: localhost/configured:1
        env: [{name: OWN, value: own}]
        securityContext: {allowPrivilegeEscalation: false, seccompProfile: {type: RuntimeDefault}, capabilities: {drop: [CHOWN]}}
        resources: {limits: {memory: 64Mi}}
      spec: {securityContext: {supplementalGroups: [7]}}
      steps: [wait: Ready, exec: env | sort; pwd; umask; privileges; limits, exec: {command: [grep, -E, "^Sig(Blk|Ign)", /proc/self/status]}]
    background-process-survives:
      steps: [wait: Ready, exec: (await go; touch /work/alive) >/dev/null 2>&1 &, touch: go, eventually: ls /work/alive]
    ended: {main: {script: exit 0}, steps: [wait: ended, exec: "true"]}
    waiting:
      main: {image: "localhost/missing:1", imagePullPolicy: Never}
      steps: [wait: main.ErrImageNeverPull, exec: "true"]

attach:
  variants:
    stdin:
      main: {script: 'read line; echo "got $line"; echo error >&2; sleep 2', stdin: true, stdinOnce: true}
      steps: [wait: Ready, attach: {stdin: "hello\n"}, status: ended]
    once:
      main: {script: cat >/work/input; note $(cat /work/input), stdin: true, stdinOnce: true}
      steps: [wait: Ready, attach: {stdin: "hello\n"}, status: ended]
    terminal:
      main: {script: 'echo up; read line; echo "got $line"; sleep 2; exit 3', stdin: true, tty: true}
      steps: [wait: Ready, printed: up, attach: {stdin: "hello\n", tty: true}, status: ended]
    ended: {main: exit 0, steps: [wait: ended, attach: {}]}

unattached-stdin:
  each: {stdin: [false, true], tty: [false, true]}
  main: {script: "try 'timeout 10 cat'", stdin: <stdin>, tty: <tty>}

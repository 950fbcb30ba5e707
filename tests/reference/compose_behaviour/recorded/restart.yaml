# What Docker Compose did. Written by `python -m tests.reference.compose_behaviour --record`.
restart/one-shot:
  digest: 4e9cd565eeae
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: await seed ran; await declined ran; echo 0 >out/clock.exit; await clock start 2
    result: exit 0
  - step: 3
    script: show seed declined clock
    result: |-
      seed:ran
      declined:ran
      clock:start
      clock:exit 0
      clock:start
      exit 0
  - step: 4
    script: compose ps --all --format json | pick Service State ExitCode
    result: |-
      clock running 0
      declined exited 0
      seed exited 0
restart/one-shot-and-up-again:
  digest: b9df1259e482
  steps:
  - step: 1
    script: V=1 compose up
    result: exit 0
  - step: 2
    script: V=1 compose up
    result: exit 0
  - step: 3
    script: V=2 compose up
    result: exit 0
  - step: 4
    script: show seed
    result: |-
      seed:ran 1
      seed:ran 1
      seed:ran 2
restart/worker-without-restart:
  digest: a5d6fd256e9f
  steps:
  - step: 1
    script: V=1 compose up -d --wait
    result: exit 0
  - step: 2
    script: await worker 'start 1'
    result: exit 0
  - step: 3
    script: V=2 compose up -d --wait
    result: exit 0
  - step: 4
    script: show worker
    result: |-
      worker:start 1
      worker:stop 1
      worker:start 2
restart/crash-without-restart:
  digest: 9a900538722b
  steps:
  - step: 1
    script: compose up -d && await app start
    result: exit 0
  - step: 2
    script: echo 3 >out/app.exit
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:start
      app:exit 3
restart/unless-stopped:
  digest: cf155c8a2866
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: echo 0 >out/app.exit; await app start 2
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:start
      app:exit 0
      app:start
      exit 0
restart/on-failure:
  digest: b769757cee14
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: echo 3 >out/app.exit; await app start 2; echo 0 >out/app.exit
    result: exit 0
  - step: 3
    script: compose ps --all --format json | pick State ExitCode
    result: exited 0
  - step: 4
    script: show app
    result: |-
      app:start
      app:exit 3
      app:start
      app:exit 0
      exit 0
restart/on-failure-with-limit:
  digest: 6a8af0b116e5
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: echo 3 >out/app.exit; await app start 2; echo 4 >out/app.exit
    result: exit 0
  - step: 3
    script: compose ps --all --format json | pick State ExitCode
    result: exited 4
  - step: 4
    script: show app
    result: |-
      app:start
      app:exit 3
      app:start
      app:exit 4
      exit 0
restart/files-after-crash:
  digest: b71e977a6324
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: echo 1 >out/app.exit; await app start 2
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:start
      app:exit 1
      app:left
      app:start
      exit 0
restart/start-after-exit:
  digest: dce1059bb2b0
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: echo 0 >out/app.exit
    result: exit 0
  - step: 3
    script: compose ps --all --format json | pick State
    result: exited
  - step: 4
    script: compose start app
    result: exit 0
  - step: 5
    script: show app
    result: |-
      app:start
      app:exit 0
      app:start
restart/wait-for-failure:
  digest: 00c648cc393c
  steps:
  - step: 1
    script: compose up -d --wait
    result: exit 1
restart/failed-one-shot:
  digest: 689f0d6b4c8c
  steps:
  - step: 1
    script: compose up --exit-code-from seed
    result: exit 1
  - step: 2
    script: compose up --exit-code-from seed
    result: exit 1
  - step: 3
    script: show seed
    result: |-
      seed:ran
      seed:ran
      exit 0

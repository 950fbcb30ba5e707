# What Docker Compose did. Written by `python -m tests.reference.compose_behaviour --record`.
reboot/restart-always:
  digest: 3b7a8b211843
  steps:
  - step: 1
    script: compose up -d && await app start && await db start
    result: exit 0
  - step: 3
    script: show db app; get $HOST:$PORT
    result: |-
      db:$PROJECT
      db:start
      db:rows
      db:$PROJECT
      db:start
      app:db is db
      app:start
      app:db is db
      app:start
      app
reboot/without-restart:
  digest: f293fb4d8961
  steps:
  - step: 1
    script: compose up -d && await app start
    result: exit 0
  - step: 3
    script: show app
    result: app:start
reboot/finished-and-stopped:
  digest: 07fb38caabc2
  steps:
  - step: 1
    script: compose up -d && await stopped start && await clock start && compose stop stopped
    result: exit 0
  - step: 2
    script: compose ps --all --format json | pick Service State
    result: |-
      clock running
      seed exited
      stopped exited
  - step: 4
    script: await clock start 2; compose start stopped
    result: exit 0
  - step: 5
    script: show seed stopped
    result: |-
      seed:ran
      stopped:start
      stopped:stop
      stopped:start
reboot/stopped-with-restart-always:
  digest: 4a50df585dcb
  steps:
  - step: 1
    script: compose up -d && await app start && await clock start && compose stop app
    result: exit 0
  - step: 3
    script: await clock start 2
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:start
      app:stop
      app:start
reboot/taken-over-volume:
  digest: 8153f1689cb3
  steps:
  - step: 1
    script: echo old >"$(in_volume "$(volume data)")/rows"
    result: exit 0
  - step: 2
    script: compose up -d && await app start
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:old
      app:start
      app:old
      app:new
      app:start

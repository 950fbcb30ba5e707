# What Docker Compose did. Written by `python -m tests.reference.compose_behaviour --record`.
process/environment:
  digest: 87fcd022c74e
  steps:
  - step: 2
    script: FROM_SHELL=shell compose up -d
    result: exit 0
  - step: 3
    script: show app
    result: "app:DOLLARS=$(V) $$\napp:EMPTY=\napp:FROM_DOTENV=dotenv\napp:FROM_FILE=a b\napp:FROM_IMAGE=image\napp:FROM_SHELL=shell\napp:HOME=/root\napp:NAME=app\napp:PATH=/bin\napp:REPLACED=service\napp:V=\napp:a.b=\xE9\napp:line\napp:start"
process/unset-variable-of-image:
  digest: 481b4e43ce70
  steps:
  - step: 2
    script: compose up -d
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:unset
      app:start
process/required-variable:
  digest: 8373d3f4d4ab
  steps:
  - step: 1
    script: compose up -d
    result: exit 1
  - step: 2
    script: show app
    result: exit 0
process/user-by-name:
  digest: 9de91b280e32
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:1000
      app:1001
      app:1002
      app:2000
      app:/home/app
      app:start
process/user-by-number:
  digest: c7291a9153e4
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:4321
      app:99
      app:/
      app:/new/place drwxr-xr-x 0:0
      app:start
process/unknown-user:
  digest: 3a1f5dcdbb72
  steps:
  - step: 1
    script: compose up -d
    result: exit 1
  - step: 2
    script: show app
    result: exit 0
process/entrypoint:
  digest: 903b9c2c3c0a
  steps:
  - step: 2
    script: compose up -d
    result: exit 0
  - step: 3
    script: show command entrypoint
    result: |-
      command:image one two  words $(NAME)
      command:start
      entrypoint:own
      entrypoint:start
process/missing-command:
  digest: 034b2628d71f
  steps:
  - step: 1
    script: compose up -d
    result: exit 1
  - step: 3
    script: compose up -d
    result: exit 0
  - step: 4
    script: show app
    result: app:start
process/init-and-hostname:
  digest: e20363ad7804
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:box
      app:not PID 1
      app:start
  - step: 3
    script: compose stop
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:box
      app:not PID 1
      app:start
      app:stop
      exit 0
process/confinement:
  digest: ef1036937bfd
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:CapEff: 0000000000000401 NoNewPrivs: 1
      app:denied: touch /tmp/a
      app:allowed: touch /scratch/a
      app:start
process/limits:
  digest: d651b87ae3a8
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:700
      app:900
      app:8192
      app:67108864
      app:start
process/secrets:
  digest: 7f4c037c32d5
  steps:
  - step: 1
    script: chmod 600 key.txt; chown 1000 key.txt
    result: exit 0
  - step: 2
    script: TOKEN=variable compose up -d
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:key:from a file
      app:renamed:variable
      app:key 600 1000
      app:renamed 444 0
      app:denied: echo >>key
      app:start
process/configs:
  digest: 5e0e443e8343
  steps:
  - step: 1
    script: V=1 compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:from a file
      app:version 1
      app:440
      app:start 1
process/missing-secret:
  digest: 8954d890f8cd
  steps:
  - step: 1
    script: compose up -d
    result: exit 1
  - step: 2
    script: show app
    result: exit 0
process/stop-signal:
  digest: 82a0d3cb300a
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: await app start
    result: exit 0
  - step: 3
    script: compose stop
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:start
      app:USR1
      exit 0
process/killed-after-grace-period:
  digest: 2c131d6b56e2
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: compose stop
    result: exit 0
  - step: 3
    script: compose ps --all --format json | pick State ExitCode
    result: |-
      exited 137
      exit 0
process/hooks:
  digest: a691228499d3
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: await app start
    result: exit 0
  - step: 3
    script: compose stop
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:post_start
      app:start
      app:pre_stop
      app:stop
      exit 0
process/devices:
  digest: 9fa44083e0c3
  steps:
  - step: 1
    script: compose up -d && await app start
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:3
      app:start
      exit 0
  - step: 4
    script: compose up -d
    result: exit 1

# What Docker Compose did. Written by `python -m tests.reference.compose_behaviour --record`.
dependencies/healthy:
  digest: f8bac301291a
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:1
      app:db is db
      app:start
  - step: 3
    script: compose ps --format json | pick Service Health
    result: "app \ndb healthy\nexit 0"
dependencies/healthcheck-of-image:
  digest: 57450bbddd38
  steps:
  - step: 2
    script: compose up -d
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:1
      app:start
dependencies/disabled-healthcheck:
  digest: fb3a5c67c2dd
  steps:
  - step: 2
    script: compose up -d --wait
    result: exit 0
dependencies/unhealthy:
  digest: e126e049127e
  steps:
  - step: 1
    script: compose up -d
    result: exit 1
  - step: 2
    script: show app
    result: exit 0
  - step: 3
    script: show db
    result: db:start
dependencies/no-healthcheck:
  digest: 9058be1f2c7c
  steps:
  - step: 1
    script: compose up -d
    result: exit 1
  - step: 2
    script: show app
    result: ''
dependencies/dependency-exits:
  digest: 3d2f8dd5cbd5
  steps:
  - step: 1
    script: compose up -d
    result: exit 1
  - step: 2
    script: show app
    result: exit 0
dependencies/turns-unhealthy:
  digest: 2d89e53ed2e5
  steps:
  - step: 1
    script: compose up -d --wait
    result: exit 0
  - step: 2
    script: touch out/sick
    result: exit 0
  - step: 3
    script: compose ps --format json | pick State Health
    result: running unhealthy
  - step: 4
    script: get 127.0.0.1:$PORT; show app
    result: |-
      app
      app:start
dependencies/migration:
  digest: 33b73bd13957
  steps:
  - step: 1
    script: V=1 compose up -d --wait
    result: exit 0
  - step: 2
    script: await app 'start 1'
    result: exit 0
  - step: 3
    script: V=2 compose up -d --wait
    result: exit 0
  - step: 4
    script: grep -v stop out/all
    result: |-
      migrate ran 1
      app start 1
      migrate ran 2
      app start 2
dependencies/failed-migration:
  digest: cb1ddb012768
  steps:
  - step: 1
    script: V=1 compose up -d && await app 'start 1'
    result: exit 0
  - step: 2
    script: V=2 compose up -d
    result: exit 1
  - step: 3
    script: show app
    result: |-
      app:start 1
      app:stop 1
      exit 0
  - step: 4
    script: V=3 compose up -d
    result: exit 0
  - step: 5
    script: show app
    result: |-
      app:start 1
      app:stop 1
      app:start 3
dependencies/optional:
  digest: a89eee408b30
  steps:
  - step: 1
    script: compose up -d --wait
    result: exit 0
  - step: 2
    script: show extra app
    result: app:start
dependencies/restart-with-dependency:
  digest: e1c1dd198f7c
  steps:
  - step: 1
    script: compose up -d && await app start && await db start
    result: exit 0
  - step: 2
    script: compose restart db
    result: exit 0
  - step: 3
    script: show db app
    result: |-
      db:start
      db:stop
      db:start
      app:start
      app:stop
      app:start
dependencies/order-of-stopping:
  digest: 64494e2c6494
  steps:
  - step: 1
    script: compose up -d && await app start && await db start
    result: exit 0
  - step: 2
    script: compose down
    result: exit 0
  - step: 3
    script: grep stop out/all
    result: |-
      app stop
      db stop
      exit 0
dependencies/one-service:
  digest: 71f7707bfab8
  steps:
  - step: 1
    script: compose up -d --wait app
    result: exit 0
  - step: 2
    script: show db app other
    result: |-
      db:start
      app:start
  - step: 3
    script: compose ps --services | sort
    result: |-
      app
      db
      exit 0
dependencies/no-deps:
  digest: 68a475e4cfa3
  steps:
  - step: 1
    script: compose up -d --wait --no-deps app
    result: exit 0
  - step: 2
    script: show db app
    result: app:start
dependencies/pre-start:
  digest: ea518e970f37
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:first
      app:second
      app:start

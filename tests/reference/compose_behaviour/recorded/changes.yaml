# What Docker Compose did. Written by `python -m tests.reference.compose_behaviour --record`.
changes/unchanged:
  digest: ad10d5548d1b
  steps:
  - step: 1
    script: V=1 compose up -d && await app 'start 1'
    result: exit 0
  - step: 2
    script: V=1 compose up -d --wait
    result: exit 0
  - step: 3
    script: V=2 compose up -d
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:start 1
      app:stop 1
      app:start 2
changes/only-the-changed-service:
  digest: 96a8891e3200
  steps:
  - step: 1
    script: compose up -d && await app start && await db start
    result: exit 0
  - step: 2
    script: echo A=2 >db.env; compose up -d --wait
    result: exit 0
  - step: 3
    script: show db app
    result: |-
      db:start
      db:stop
      db:start
      app:start
changes/force-recreate:
  digest: fb4fb8a5ce10
  steps:
  - step: 1
    script: compose up -d && await app start
    result: exit 0
  - step: 2
    script: compose up -d --force-recreate
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:start
      app:stop
      app:start
changes/no-recreate:
  digest: 7d0184d7d9c2
  steps:
  - step: 1
    script: V=1 compose up -d && await app 'start 1'
    result: exit 0
  - step: 2
    script: V=2 compose up -d --wait --no-recreate
    result: exit 0
  - step: 3
    script: V=3 compose up -d
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:start 1
      app:stop 1
      app:start 3
changes/read-only-added:
  digest: 12a20fc0184f
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 3
    script: compose up -d --wait
    result: exit 0
  - step: 4
    script: compose exec -T app try 'touch /data/file'
    result: |-
      denied: touch /data/file
      exit 0
changes/stateless-service:
  digest: 90c9a6dfe35f
  steps:
  - step: 1
    script: V=1 compose up -d
    result: exit 0
  - step: 2
    script: get $HOST:$PORT
    result: version 1
  - step: 3
    script: V=2 compose up -d
    result: exit 0
  - step: 4
    script: get $HOST:$PORT
    result: version 2
changes/request-during-replacement:
  digest: 0d1aa8e5c2c3
  steps:
  - step: 1
    script: V=1 compose up -d && await app 'start 1'
    result: exit 0
  - step: 2
    script: get $HOST:$PORT
    result: app 1
  - step: 3
    script: V=2 compose up -d >&2 & await app 'booting 2'; { sleep 2; touch out/go; } & curl --silent $HOST:$PORT || echo failed; wait
    result: |-
      failed
      exit 0
changes/orphans:
  digest: 8db0e83c033b
  steps:
  - step: 1
    script: compose up -d && await old start
    result: exit 0
  - step: 3
    script: compose up -d --wait
    result: exit 0
  - step: 4
    script: show old
    result: |-
      old:start
      exit 0
  - step: 5
    script: compose up -d --remove-orphans
    result: exit 0
  - step: 6
    script: show app old
    result: |-
      app:start
      old:start
      old:stop
changes/scale:
  digest: 49fe40faedf9
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:start
      app:start
  - step: 3
    script: compose up -d --scale app=1
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:start
      app:start
      app:stop
changes/profiles:
  digest: a5a772818a6e
  steps:
  - step: 1
    script: compose up -d --wait
    result: exit 0
  - step: 2
    script: show app debug
    result: app:start
  - step: 3
    script: compose --profile debug up -d && await debug start
    result: exit 0
  - step: 4
    script: compose up -d --wait --remove-orphans
    result: exit 0
  - step: 5
    script: compose down
    result: exit 0
  - step: 6
    script: show app debug
    result: |-
      app:start
      app:stop
      debug:start
      exit 0
changes/override-file:
  digest: 359ce4bcec16
  steps:
  - step: 1
    script: compose up -d && await app 'start override'
    result: exit 0
  - step: 2
    script: compose -f compose.yaml -f production.yaml up -d
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:start override
      app:stop override
      app:start production
changes/two-project-names:
  digest: 55a71d746129
  steps:
  - step: 1
    script: V=1 compose up -d && await app 'start 1'
    result: exit 0
  - step: 2
    script: V=2 compose -p ${PROJECT}_2 up -d && await app 'start 2'
    result: exit 0
  - step: 3
    script: compose -p ${PROJECT}_2 down
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:start 1
      app:start 2
      app:stop 2
      exit 0
changes/invalid-file:
  digest: ee8da0fd9bd2
  steps:
  - step: 1
    script: compose up -d && await app start
    result: exit 0
  - step: 3
    script: compose up -d
    result: exit 1
  - step: 4
    script: show app
    result: |-
      app:start
      exit 0
changes/edited-configuration:
  digest: 9223544268e4
  steps:
  - step: 1
    script: compose up -d && await app start
    result: exit 0
  - step: 2
    script: echo two >app.conf; compose up -d --wait
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:one
      app:start

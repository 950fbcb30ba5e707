# What Docker Compose did. Written by `python -m tests.reference.compose_behaviour --record`.
images/moved-local-tag:
  digest: 6b69e2c5d158
  steps:
  - step: 2
    script: compose up -d && await app 'start 1'
    result: exit 0
  - step: 4
    script: compose up -d
    result: exit 0
  - step: 5
    script: show app
    result: |-
      app:start 1
      app:stop
      app:start 2
images/pull-then-up:
  digest: '809077703055'
  steps:
  - step: 2
    script: compose up -d && await app 'start 1'
    result: exit 0
  - step: 4
    script: compose up -d --wait
    result: exit 0
  - step: 5
    script: compose pull
    result: exit 0
  - step: 6
    script: show app
    result: |-
      app:start 1
      exit 0
  - step: 7
    script: compose up -d
    result: exit 0
  - step: 8
    script: show app
    result: |-
      app:start 1
      app:stop
      app:start 2
images/pull-always:
  digest: 712723f686ba
  steps:
  - step: 2
    script: compose up -d && await app 'start 1'
    result: exit 0
  - step: 4
    script: compose up -d
    result: exit 0
  - step: 5
    script: show app
    result: |-
      app:start 1
      app:stop
      app:start 2
images/pull-never:
  digest: 9fe117bf5539
  steps:
  - step: 2
    script: compose up -d
    result: exit 1
  - step: 3
    script: show app
    result: exit 0
images/missing:
  digest: 0eef81ffae6e
  steps:
  - step: 1
    script: compose up -d && await app start
    result: exit 0
  - step: 3
    script: compose pull
    result: exit 1
  - step: 4
    script: compose up -d
    result: exit 1
  - step: 5
    script: show app
    result: |-
      app:start
      exit 0
images/docker-login:
  digest: fb7f03228ae6
  steps:
  - step: 2
    script: compose pull
    result: exit 1
  - step: 3
    script: echo secret | docker login --username ann --password-stdin ${PRIVATE%%/*}
    result: exit 0
  - step: 4
    script: compose up -d
    result: exit 0
  - step: 5
    script: show app
    result: app:start
images/volume-survives:
  digest: 337ac73a6ecb
  steps:
  - step: 2
    script: V=1 compose up -d && await app 'start 1'
    result: exit 0
  - step: 3
    script: V=2 compose up -d
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:from the image
      app:start 1
      app:stop 1
      app:written by 1
      app:start 2
images/build:
  digest: 0d2cceb90a43
  steps:
  - step: 1
    script: compose up -d && await app start
    result: exit 0
  - step: 2
    script: echo two >app/text; compose build
    result: exit 0
  - step: 3
    script: compose up -d
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:builder
      app:one
      app:start
      app:stop
      app:builder
      app:two
      app:start
images/failed-build:
  digest: 39821d7b8fb2
  steps:
  - step: 1
    script: compose build
    result: exit 1
  - step: 2
    script: compose up -d --build
    result: exit 1
  - step: 3
    script: show app
    result: exit 0
images/moved-tag-and-crash:
  digest: ccfff5ce6e91
  steps:
  - step: 2
    script: compose up -d && await app start
    result: exit 0
  - step: 4
    script: echo 1 >out/app.exit; await app start 2
    result: exit 0
  - step: 5
    script: show app
    result: |-
      app:1
      app:start
      app:exit 1
      app:1
      app:start
      exit 0

# What Docker Compose did. Written by `python -m tests.reference.compose_behaviour --record`.
tags/moved-by-docker:
  digest: 5c86d76558e4
  steps:
  - step: 1
    script: compose build && docker save --output first.tar $IMAGE
    result: exit 0
  - step: 2
    script: docker run --rm --network none $PROJECT-first cat /text
    result: |-
      one
      exit 0
  - step: 3
    script: echo two >app/text; docker build --tag $IMAGE app && echo three >app/text
    result: exit 0
  - step: 4
    script: compose up -d && await app two
    result: exit 0
  - step: 5
    script: docker load --input first.tar && compose up -d && await app one
    result: exit 0
  - step: 6
    script: compose down && docker rmi $IMAGE && compose up -d && await app three
    result: exit 0
  - step: 7
    script: compose down --rmi all
    result: exit 0
  - step: 8
    script: docker image inspect $IMAGE
    result: exit 1
tags/one-of-two-builds:
  digest: d96ab769d5a0
  steps:
  - step: 1
    script: compose build && echo two >app/text && compose build second
    result: exit 0
  - step: 2
    script: for name in first second; do docker run --rm --network none $PROJECT-$name cat /text; done
    result: |-
      one
      two
      exit 0
tags/pulled-although-buildable:
  digest: a8232f1d38e1
  steps:
  - step: 1
    script: compose pull
    result: exit 1
  - step: 3
    script: compose up -d && await app 'start 1'
    result: exit 0
  - step: 4
    script: compose up -d --build && await app 'start local'
    result: exit 0
  - step: 6
    script: compose pull && compose up -d && await app 'start 2'
    result: exit 0

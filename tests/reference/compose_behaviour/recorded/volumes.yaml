# What Docker Compose did. Written by `python -m tests.reference.compose_behaviour --record`.
volumes/life-cycle:
  digest: 618bc7334371
  steps:
  - step: 1
    script: V=1 compose up -d && await app 'start 1' && compose down
    result: exit 0
  - step: 2
    script: V=2 compose up -d && await app 'start 2' && compose down --volumes
    result: exit 0
  - step: 3
    script: V=3 compose up -d
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:start 1
      app:stop 1
      app:from-1
      app:start 2
      app:stop 2
      app:start 3
volumes/filled-from-image:
  digest: e09dc8cd593a
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:/seeded drwxr-x--- 1000:1000
      app:/seeded/file -rw-r--r-- 1000:1000
      app:start
volumes/shared:
  digest: 3a00ac783ed4
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show reader
    result: |-
      reader:denied: rm /view/file
      reader:allowed: rm /data/file
      reader:start
volumes/anonymous-renewed:
  digest: 6764716269fa
  steps:
  - step: 1
    script: V=1 compose up -d && await app 'start 1'
    result: exit 0
  - step: 2
    script: V=2 compose up -d && await app 'start 2'
    result: exit 0
  - step: 3
    script: V=3 compose up -d --renew-anon-volumes
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:start 1
      app:stop 1
      app:from-1
      app:start 2
      app:stop 2
      app:start 3
volumes/anonymous-after-down:
  digest: 79afed2acf8a
  steps:
  - step: 1
    script: V=1 compose up -d && await app 'start 1' && compose down
    result: exit 0
  - step: 2
    script: V=2 compose up -d
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:start 1
      app:stop 1
      app:start 2
volumes/missing-external:
  digest: 93ca17c8d60e
  steps:
  - step: 1
    script: compose up -d
    result: exit 1
  - step: 2
    script: show app
    result: exit 0

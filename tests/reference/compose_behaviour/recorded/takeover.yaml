# What Docker Compose did. Written by `python -m tests.reference.compose_behaviour --record`.
takeover/named-volumes:
  digest: 4d176018a687
  steps:
  - step: 1
    script: cd "$(in_volume "$(volume data)")" && echo old >rows && chown -R 70:70 . && chmod 700 .
    result: exit 0
  - step: 2
    script: echo renamed >"$(in_volume "$(volume renamed $PROJECT-own)")/rows"
    result: exit 0
  - step: 3
    script: compose up -d
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:/data drwx------ 70:70
      app:/data/rows -rw-r--r-- 70:70
      app:old
      app:renamed
      app:start
  - step: 5
    script: compose down
    result: exit 0
  - step: 6
    script: cat "$(in_volume ${PROJECT}_data)/rows"
    result: |-
      old
      new
      exit 0
takeover/external-volume:
  digest: 1144f2434493
  steps:
  - step: 1
    script: echo old >"$(in_volume "$(docker volume create $PROJECT)")/rows"
    result: exit 0
  - step: 2
    script: compose up -d && await app start
    result: exit 0
  - step: 3
    script: docker volume rm $PROJECT
    result: exit 1
  - step: 4
    script: compose down --volumes
    result: exit 0
  - step: 5
    script: show app; cat "$(in_volume $PROJECT)/rows"
    result: |-
      app:old
      app:start
      app:stop
      old
      new
      exit 0
takeover/volume-of-image:
  digest: 4d727fd80166
  steps:
  - step: 2
    script: container app $IMAGE sh -c 'echo old >/data/rows'
    result: exit 0
  - step: 3
    script: compose up -d
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:old
      app:start
takeover/down-with-volumes:
  digest: f22520308aaf
  steps:
  - step: 1
    script: volume data
    result: exit 0
  - step: 2
    script: compose up -d
    result: exit 0
  - step: 3
    script: compose down --volumes
    result: exit 0
  - step: 4
    script: docker volume ls --quiet --filter name=$PROJECT
    result: exit 0
takeover/new-volume:
  digest: 5ef163554b26
  steps:
  - step: 1
    script: V=1 compose up -d && await app 'start 1' && compose down
    result: exit 0
  - step: 2
    script: ls "$(in_volume "$(docker volume ls --quiet --filter label=com.docker.compose.project=$PROJECT)")"
    result: |-
      from-1
      exit 0
  - step: 3
    script: docker volume rm ${PROJECT}_data && V=2 compose up -d
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:start 1
      app:stop 1
      app:start 2
  - step: 5
    script: compose down --volumes
    result: exit 0
  - step: 6
    script: docker volume ls --quiet --filter name=$PROJECT
    result: exit 0
takeover/still-running:
  digest: ef3efbd00605
  steps:
  - step: 1
    script: volume data && container app -d -v ${PROJECT}_data:/data -v $PWD/out:/out -e NAME=app -e V=old $BUSYBOX && await app 'start old'
    result: exit 0
  - step: 2
    script: V=new compose up -d
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:start old
      app:stop old
      app:start new
takeover/built-image:
  digest: 32ca88e069c6
  steps:
  - step: 1
    script: docker build --label com.docker.compose.project=$PROJECT --tag $IMAGE app && echo edited >app/text
    result: exit 0
  - step: 2
    script: compose up -d
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:running
      app:start
  - step: 4
    script: docker run --rm --network none $IMAGE cat /text
    result: |-
      running
      exit 0

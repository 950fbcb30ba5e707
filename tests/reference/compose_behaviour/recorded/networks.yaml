# What Docker Compose did. Written by `python -m tests.reference.compose_behaviour --record`.
networks/names:
  digest: 5acd74297dea
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:my_db:5432 is my_db
      app:db.internal:5432 is my_db
      app:$PROJECT-db:5432 is my_db
      app:box:5432 is my_db
      app:linked:5432 is my_db
      app:start
networks/generated-name:
  digest: 326ada828581
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:$PROJECT-app-1 is app
      app:start
networks/name-after-replacement:
  digest: 8781eccc5a85
  steps:
  - step: 1
    script: V=1 compose up -d && await app 'db is db 1'
    result: exit 0
  - step: 2
    script: V=2 compose up -d
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:db is db 1
      app:start
networks/isolation:
  digest: 89121037e9a1
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app proxy
    result: |-
      app:db is db
      app:start
      proxy:app is app
      proxy:db is unreachable
      proxy:start
networks/shared-external:
  digest: 6329fbe5410d
  steps:
  - step: 1
    script: docker network create $PROJECT
    result: exit 0
  - step: 2
    script: compose up -d
    result: exit 0
  - step: 3
    script: cd wiki; compose -p $PROJECT-wiki up -d
    result: exit 0
  - step: 4
    script: show proxy
    result: |-
      proxy:wiki is wiki
      proxy:my-wiki is wiki
      proxy:start
  - step: 5
    script: compose -p $PROJECT-wiki down
    result: exit 0
networks/shared-default:
  digest: c844f3afe94e
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: cd blog; compose -p $PROJECT-blog up -d
    result: exit 0
  - step: 3
    script: show proxy; cd blog; show blog
    result: |-
      proxy:blog is blog
      proxy:start
      blog:proxy is proxy
      blog:start
  - step: 4
    script: compose -p $PROJECT-blog down
    result: exit 0
networks/missing-external:
  digest: 8a7356a3120e
  steps:
  - step: 1
    script: compose up -d
    result: exit 1
networks/host-gateway:
  digest: f22ddb305455
  steps:
  - step: 1
    script: busybox httpd -f -p $PORT -h www & compose up -d && await app start; kill $!
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:is the host
      app:192.0.2.77
      app:start
      exit 0
networks/sysctls:
  digest: f36cc125b944
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:777
      app:1
      app:start
networks/low-port-without-root:
  digest: 20246acac9a2
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:localhost is app
      app:start
networks/mode-service:
  digest: 6460b57f18dc
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app; get $HOST:$PORT
    result: |-
      app:127.0.0.1:81 is vpn
      app:start
      app
  - step: 3
    script: compose exec -T app sh -c 'echo $NAME'
    result: |-
      app
      exit 0
networks/mode-host:
  digest: 4c252707d68d
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: get 127.0.0.1:$PORT
    result: app
networks/mode-none:
  digest: d49e57898cfa
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app
    result: |-
      app:lo
      app:start
networks/published-ports:
  digest: 93ff3c03f7eb
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: get 127.0.0.1:$PORT; get $HOST:$PORT; get 127.0.0.1:$PORT2; get $HOST:$PORT2
    result: |-
      public
      public
      public
      unreachable
  - step: 3
    script: compose stop
    result: exit 0
  - step: 4
    script: get $HOST:$PORT; get 127.0.0.1:$PORT2
    result: |-
      unreachable
      unreachable
networks/chosen-port:
  digest: c5a7d8202c84
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: get $HOST:$(compose ps | sed -nE "s/.*[0-9]:([0-9]+)->80.*/\1/p")
    result: app
networks/port-of-a-program:
  digest: 344007c4ff68
  steps:
  - step: 1
    script: busybox httpd -f -p $PORT & until curl -so /dev/null $HOST:$PORT; do sleep 0.1; done; compose up -d >&2; echo $?; kill $!
    result: |-
      1
      exit 0
networks/port-of-a-project:
  digest: 65f336b1365e
  steps:
  - step: 1
    script: V=1 compose -p $PROJECT-first up -d
    result: exit 0
  - step: 2
    script: V=2 compose up -d
    result: exit 1
  - step: 3
    script: get $HOST:$PORT
    result: app 1
  - step: 4
    script: compose -p $PROJECT-first down
    result: exit 0
  - step: 5
    script: V=3 compose up -d
    result: exit 0
  - step: 6
    script: get $HOST:$PORT
    result: app 3
networks/mode-service-with-port:
  digest: 5309a03313d0
  steps:
  - step: 1
    script: compose up -d
    result: exit 1
  - step: 2
    script: show app
    result: exit 0
networks/sysctl-of-the-machine:
  digest: 4b66b33f750c
  steps:
  - step: 1
    script: compose up -d
    result: exit 1
  - step: 2
    script: show app
    result: exit 0
networks/port-of-a-stopped-project:
  digest: e874dec767aa
  steps:
  - step: 1
    script: compose -p $PROJECT-first up -d && compose -p $PROJECT-first stop
    result: exit 0
  - step: 2
    script: compose up -d
    result: exit 0
  - step: 3
    script: compose -p $PROJECT-first down
    result: exit 0
networks/embedded-resolver:
  digest: 9502dfe20840
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: await app start
    result: exit 0

# What Docker Compose did. Written by `python -m tests.reference.compose_behaviour --record`.
commands/attached:
  digest: e7fd15086c0c
  steps:
  - step: 1
    script: compose up >log 2>&1 & until grep -q '| hello' log; do sleep 0.3; done; await app start; kill -INT $!; wait $!
    result: exit 130
  - step: 2
    script: show app; grep -o 'app.*| hello' log | tr -s ' '
    result: |-
      app:start
      app:stop
      app-1 | hello
      exit 0
commands/exit-code-from:
  digest: 6d6229788bdc
  steps:
  - step: 1
    script: compose up --exit-code-from tests
    result: exit 7
  - step: 2
    script: show db tests
    result: |-
      db:start
      db:stop
      tests:ran
      exit 0
commands/stop-and-start:
  digest: e999eb900a74
  steps:
  - step: 1
    script: compose up -d && await app start && await other start
    result: exit 0
  - step: 2
    script: compose stop app
    result: exit 0
  - step: 3
    script: show app; compose ps --services; compose ps --all --format json | pick Service State
    result: |-
      app:start
      app:stop
      other
      app exited
      other running
      exit 0
  - step: 4
    script: compose start app
    result: exit 0
  - step: 5
    script: show app other
    result: |-
      app:start
      app:stop
      app:start
      other:start
commands/up-after-stop:
  digest: 85fc39601c8e
  steps:
  - step: 1
    script: compose up -d && await app start && compose stop
    result: exit 0
  - step: 2
    script: compose up -d
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:start
      app:stop
      app:left
      app:start
commands/restart:
  digest: 6e32b3bfcaa5
  steps:
  - step: 1
    script: V=1 compose up -d && await app 'start 1'
    result: exit 0
  - step: 2
    script: V=2 compose restart
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:start 1
      app:stop 1
      app:start 1
commands/exec:
  digest: f36fbb492b02
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: echo input | compose exec -T app sh -c 'cat; pwd; echo $NAME; echo error >&2; exit 5'
    result: |-
      input
      /etc
      app
      exit 5
  - step: 3
    script: compose exec -T -e A=1 -w /tmp -u app app sh -c 'echo $A; pwd; id -u'
    result: |-
      1
      /tmp
      1000
      exit 0
  - step: 4
    script: compose stop
    result: exit 0
  - step: 5
    script: compose exec -T app true
    result: exit 1
commands/run:
  digest: 7564e295ab96
  steps:
  - step: 1
    script: echo input | compose run --rm -T -e A=1 app sh -c 'cat; echo $A $NAME; reach db; exit 5'
    result: |-
      input
      1 app
      db is db
      exit 5
  - step: 2
    script: show app; compose ps --services
    result: |-
      db
      exit 0
commands/run-with-options:
  digest: 7ee23fd1c2f6
  steps:
  - step: 1
    script: compose run --rm -T --no-deps -u 1000 -w /extra -v $PWD/extra:/extra --entrypoint sh app -c 'id -u; cat file; ls /data'
    result: |-
      1000
      mounted
      exit 0
  - step: 2
    script: show db
    result: exit 0
commands/run-beside-service:
  digest: 6e1689bfe7e0
  steps:
  - step: 1
    script: compose up -d && await app start
    result: exit 0
  - step: 2
    script: compose run --rm -T app cat /data/rows
    result: |-
      row
      exit 0
  - step: 3
    script: show app
    result: |-
      app:start
      exit 0
commands/logs:
  digest: 0a713bcd187e
  steps:
  - step: 1
    script: compose up -d && await app start
    result: exit 0
  - step: 2
    script: compose logs --no-color app | tr -s ' '
    result: |-
      app-1 | one
      app-1 | two
      app-1 | three
  - step: 3
    script: compose logs --no-log-prefix --tail 1
    result: |-
      three
      exit 0
commands/logs-after-stop:
  digest: 6faf09235d89
  steps:
  - step: 1
    script: compose up -d && await app start && compose stop
    result: exit 0
  - step: 2
    script: compose logs --no-log-prefix app
    result: |-
      last words
      exit 0
commands/cp:
  digest: 847689fd371f
  steps:
  - step: 1
    script: chmod 750 in/run.sh; compose up -d
    result: exit 0
  - step: 2
    script: compose cp in app:/tmp/copy
    result: exit 0
  - step: 3
    script: compose cp app:/tmp/copy/run.sh back.sh
    result: exit 0
  - step: 4
    script: cat back.sh; stat -c %a back.sh
    result: |-
      text
      750
      exit 0
  - step: 5
    script: compose cp app:/missing .
    result: exit 1
commands/ps-and-ls:
  digest: 82432d0ae0a0
  steps:
  - step: 1
    script: compose ps --quiet
    result: exit 0
  - step: 2
    script: compose up -d --wait
    result: exit 0
  - step: 3
    script: compose ps --quiet | wc -l; compose ps --format json | pick Service State Project
    result: |-
      1
      app running $PROJECT
      exit 0
  - step: 4
    script: compose ls --format json | pick Name Status | grep $PROJECT
    result: |-
      $PROJECT running(1)
      exit 0
  - step: 5
    script: compose down
    result: exit 0
  - step: 6
    script: compose ps --all --quiet; compose ls --quiet | grep $PROJECT
    result: exit 1
commands/config:
  digest: 9924878e847d
  steps:
  - step: 1
    script: compose config --services; compose config --volumes; compose config --profiles; compose config --images
    result: |-
      app
      data
      debug
      $BUSYBOX
      exit 0
  - step: 2
    script: compose config --format json | tr -d '\n' | pick name
    result: |-
      $PROJECT
      exit 0
  - step: 3
    script: echo 'services:{' >compose.yaml; compose config --quiet
    result: exit 1
commands/unknown-service:
  digest: ae15333512d4
  steps:
  - step: 1
    script: compose up -d nothing
    result: exit 1
  - step: 2
    script: compose logs nothing
    result: exit 1
  - step: 3
    script: compose stop nothing
    result: exit 1
  - step: 4
    script: compose run --rm -T nothing true
    result: exit 1
commands/nothing-deployed:
  digest: a4022a034338
  steps:
  - step: 1
    script: compose stop
    result: exit 0
  - step: 2
    script: compose start
    result: exit 1
  - step: 3
    script: compose down --volumes
    result: exit 0
  - step: 4
    script: show app
    result: exit 0
commands/from-elsewhere:
  digest: 1501a83cc49c
  steps:
  - step: 1
    script: cd sub/directory; compose --env-file ../../staging.env up -d
    result: exit 0
  - step: 2
    script: await app 'start staging'; cd /; compose -p $PROJECT down
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:start staging
      app:stop staging
      exit 0
commands/down-one-service:
  digest: a1a26e603dfd
  steps:
  - step: 1
    script: compose up -d && await app start && await other start
    result: exit 0
  - step: 2
    script: compose down app
    result: exit 0
  - step: 3
    script: show app other
    result: |-
      app:start
      app:stop
      other:start
      exit 0

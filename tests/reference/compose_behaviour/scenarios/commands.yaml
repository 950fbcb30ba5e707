# The commands and their everyday options.
attached:
  source: cli/up
  services: {app: {command: [sh, -c, echo hello; exec idle]}}
  steps:
    - compose up >log 2>&1 & until grep -q '| hello' log; do sleep 0.3; done; await app start; kill -INT $!; wait $!
    - out: show app; grep -o 'app.*| hello' log | tr -s ' '

exit-code-from:
  source: issues/9778
  services: {db: {}, tests: {depends_on: [db], script: "until grep -q start /out/db; do sleep 0.3; done; say ran; exit 7"}}
  steps: [compose up --exit-code-from tests, out: show db tests]

stop-and-start:
  source: cli/stop
  services: {app: {}, other: {}}
  steps:
    - compose up -d && await app start && await other start
    - compose stop app
    - out: show app; compose ps --services; compose ps --all --format json | pick Service State
    - compose start app
    - see: show app other

up-after-stop:
  source: cli/up
  services: {app: ls /tmp; touch /tmp/left}
  steps: [compose up -d && await app start && compose stop, compose up -d, see: show app]

restart:
  source: cli/restart
  services: {app: {}}
  steps: [V=1 compose up -d && await app 'start 1', V=2 compose restart, see: show app]

exec:
  source: cli/exec
  services: {app: {working_dir: /etc}}
  steps:
    - compose up -d
    - out: echo input | compose exec -T app sh -c 'cat; pwd; echo $NAME; echo error >&2; exit 5'
    - out: compose exec -T -e A=1 -w /tmp -u app app sh -c 'echo $A; pwd; id -u'
    - compose stop
    - compose exec -T app true

run:
  source: cli/run
  services: {db: serve, app: {depends_on: [db]}}
  steps:
    - out: echo input | compose run --rm -T -e A=1 app sh -c 'cat; echo $A $NAME; reach db; exit 5'
    - out: show app; compose ps --services

run-with-options:
  source: cli/run
  files: {extra/file: "mounted\n"}
  volumes: {data: {}}
  services: {db: {}, app: {depends_on: [db], volumes: ["data:/data"], profiles: [tools]}}
  steps:
    - out: compose run --rm -T --no-deps -u 1000 -w /extra -v $PWD/extra:/extra --entrypoint sh app -c 'id -u; cat file; ls /data'
    - out: show db

run-beside-service:
  source: cli/run
  volumes: {data: {}}
  services: {app: {volumes: ["data:/data"], ports: ["$PORT:80"], first: echo row >/data/rows}}
  steps: [compose up -d && await app start, out: compose run --rm -T app cat /data/rows, out: show app]

logs:
  source: cli/logs
  services: {app: {command: [sh, -c, echo one; echo two; echo three; exec idle]}}
  steps:
    - compose up -d && await app start
    - see: compose logs --no-color app | tr -s ' '
    - out: compose logs --no-log-prefix --tail 1

logs-after-stop:
  source: cli/logs
  services: {app: {command: [sh, -c, echo last words; exec idle]}}
  steps: [compose up -d && await app start && compose stop, out: compose logs --no-log-prefix app]

cp:
  source: cli/cp
  files: {in/run.sh: "text\n"}
  services: {app: {}}
  steps:
    - chmod 750 in/run.sh; compose up -d
    - compose cp in app:/tmp/copy
    - compose cp app:/tmp/copy/run.sh back.sh
    - out: cat back.sh; stat -c %a back.sh
    - compose cp app:/missing .

ps-and-ls:
  source: cli/ps
  services: {app: {}}
  steps:
    - out: compose ps --quiet
    - compose up -d --wait
    - out: compose ps --quiet | wc -l; compose ps --format json | pick Service State Project
    - out: compose ls --format json | pick Name Status | grep $PROJECT
    - compose down
    - out: compose ps --all --quiet; compose ls --quiet | grep $PROJECT

config:
  source: cli/config
  volumes: {data: {}}
  services: {app: {volumes: ["data:/data"]}, debug: {profiles: [debug]}}
  steps:
    - out: compose config --services; compose config --volumes; compose config --profiles; compose config --images
    - out: compose config --format json | tr -d '\n' | pick name
    - echo 'services:{' >compose.yaml; compose config --quiet

unknown-service:
  source: cli/up
  services: {app: {}}
  steps: [compose up -d nothing, compose logs nothing, compose stop nothing, compose run --rm -T nothing true]

nothing-deployed:
  source: cli/down
  services: {app: {}}
  steps: [compose stop, compose start, compose down --volumes, out: show app]

from-elsewhere:
  source: spec/04-version-and-name.md
  files: {sub/directory/file: "", staging.env: "V=staging\n"}
  services: {app: {}}
  steps:
    - cd sub/directory; compose --env-file ../../staging.env up -d
    - await app 'start staging'; cd /; compose -p $PROJECT down
    - out: show app

down-one-service:
  source: cli/down
  services: {app: {}, other: {}}
  steps: [compose up -d && await app start && await other start, compose down app, out: show app other]

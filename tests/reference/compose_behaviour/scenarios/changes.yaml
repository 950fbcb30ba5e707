# The second `up`. A last change shows that the ones before it replaced nothing.
unchanged:
  source: issues/12404
  services: {app: {volumes: [/anonymous]}}
  steps:
    - V=1 compose up -d && await app 'start 1'
    - V=1 compose up -d --wait
    - V=2 compose up -d
    - see: show app

only-the-changed-service:
  source: cli/up
  files: {db.env: "A=1\n"}
  services: {db: {env_file: db.env}, app: {depends_on: [db]}}
  steps:
    - compose up -d && await app start && await db start
    - echo A=2 >db.env; compose up -d --wait
    - see: show db app

force-recreate:
  source: cli/up
  services: {app: ls /tmp; touch /tmp/left}
  steps: [compose up -d && await app start, compose up -d --force-recreate, see: show app]

no-recreate:
  source: cli/up
  services: {app: {}}
  steps: [V=1 compose up -d && await app 'start 1', V=2 compose up -d --wait --no-recreate, V=3 compose up -d, see: show app]

read-only-added:
  source: spec/05-services.md#volumes
  volumes: {data: {}}
  services: {app: {plain: true, volumes: ["data:/data"]}}
  steps:
    - compose up -d
    - edit: {services: {app: {volumes: ["data:/data:ro"]}}}
    - compose up -d --wait
    - out: compose exec -T app try 'touch /data/file'

stateless-service:
  source: cli/up
  services: {app: {plain: true, ports: ["$PORT:80"], environment: {V: $V}, command: [sh, -c, serve 80 version; exec idle]}}
  steps: [V=1 compose up -d, see: "get $HOST:$PORT", V=2 compose up -d, see: "get $HOST:$PORT"]

request-during-replacement:
  source: cli/up
  services: {app: {ports: ["$PORT:80"], first: "say booting $V; [ $V = 1 ] || await /out/go; serve"}}
  steps:
    - V=1 compose up -d && await app 'start 1'
    - see: get $HOST:$PORT
    # Whether the request or the server comes first is left to the machine. Only Docker Compose's result depends on it.
    - out: V=2 compose up -d >&2 & await app 'booting 2'; { sleep 2; touch out/go; } & curl --silent $HOST:$PORT || echo failed; wait

orphans:
  source: cli/up
  services: {app: {}, old: {}}
  steps:
    - compose up -d && await old start
    - edit: {services: {old: null}}
    - compose up -d --wait
    - out: show old
    - compose up -d --remove-orphans
    - see: show app old

scale:
  source: spec/05-services.md#scale
  services: {app: {scale: 2}}
  steps: [compose up -d, see: show app, compose up -d --scale app=1, see: show app]

profiles:
  source: spec/15-profiles.md
  services: {app: {}, debug: {profiles: [debug]}}
  steps:
    - compose up -d --wait
    - see: show app debug
    - compose --profile debug up -d && await debug start
    - compose up -d --wait --remove-orphans
    - compose down
    - out: show app debug

override-file:
  source: spec/13-merge.md
  files:
    compose.override.yaml: "services: {app: {environment: {V: override}}}\n"
    production.yaml: "services: {app: {environment: {V: production}}}\n"
  services: {app: {}}
  steps: [compose up -d && await app 'start override', compose -f compose.yaml -f production.yaml up -d, see: show app]

two-project-names:
  source: spec/04-version-and-name.md
  volumes: {data: {}}
  services: {app: {volumes: ["data:/data"], first: ls /data; touch /data/$V}}
  steps:
    - V=1 compose up -d && await app 'start 1'
    - V=2 compose -p ${PROJECT}_2 up -d && await app 'start 2'
    - compose -p ${PROJECT}_2 down
    - out: show app

invalid-file:
  source: cli/up
  services: {app: {}}
  steps:
    - compose up -d && await app start
    - edit: {services: {app: {depends_on: [missing]}}}
    - compose up -d
    - out: show app

edited-configuration:
  source: spec/05-services.md#volumes
  files: {app.conf: "one\n"}
  services: {app: {volumes: ["./app.conf:/app.conf:ro"], first: cat /app.conf}}
  steps: [compose up -d && await app start, echo two >app.conf; compose up -d --wait, see: show app]

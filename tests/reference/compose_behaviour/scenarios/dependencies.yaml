# depends_on, and health checks.
healthy:
  source: spec/05-services.md#depends_on
  services:
    db:
      first: serve
      healthcheck: &third {test: "[ -e /tmp/ok ] || { [ $$(attempt) -ge 3 ] && say healthy && touch /tmp/ok; }", interval: 1s, timeout: 2m, retries: 1000}
    app: {first: grep -c healthy /out/db; reach db, depends_on: {db: {condition: service_healthy}}}
  steps: [compose up -d, see: show app, out: compose ps --format json | pick Service Health]

healthcheck-of-image:
  source: spec/05-services.md#healthcheck
  services:
    db: {image: $IMAGE, first: serve}
    app: {first: grep -c healthy /out/db, depends_on: {db: {condition: service_healthy}}}
  steps:
    - load:
        Healthcheck:
          Test: [CMD-SHELL, "[ -e /tmp/ok ] || { [ $(attempt) -ge 3 ] && say healthy && touch /tmp/ok; }"]
          Interval: 1000000000
          Timeout: 120000000000
          Retries: 1000
    - compose up -d
    - see: show app

disabled-healthcheck:
  source: spec/05-services.md#healthcheck
  services: {app: {image: $IMAGE, healthcheck: {disable: true}}}
  steps: [load: {Healthcheck: {Test: [CMD, "false"], Interval: 1000000000, Retries: 1}}, compose up -d --wait]

unhealthy:
  source: spec/05-services.md#depends_on
  services:
    db: {healthcheck: {test: "false", interval: 1s, timeout: 1s, retries: 1}}
    app: {depends_on: {db: {condition: service_healthy}}}
  steps: [compose up -d, out: show app, see: show db]

no-healthcheck:
  source: spec/05-services.md#depends_on
  services: {db: {}, app: {depends_on: {db: {condition: service_healthy}}}}
  steps: [compose up -d, see: show app]

dependency-exits:
  source: issues/9732
  services:
    db: {script: exit 1, healthcheck: {test: "false", interval: 1s, retries: 1000}}
    app: {depends_on: {db: {condition: service_healthy}}}
  steps: [compose up -d, out: show app]

turns-unhealthy:
  source: spec/05-services.md#healthcheck
  services:
    app: {restart: always, first: serve, ports: ["$PORT:80"], healthcheck: {test: "[ ! -e /out/sick ]", interval: 1s, timeout: 2m, retries: 1}}
  steps:
    - compose up -d --wait
    - touch out/sick
    - see: compose ps --format json | pick State Health
    - see: get 127.0.0.1:$PORT; show app

migration:
  source: issues/9273
  services:
    migrate: {script: say ran $V}
    app: {depends_on: {migrate: {condition: service_completed_successfully}}}
  steps: [V=1 compose up -d --wait, await app 'start 1', V=2 compose up -d --wait, see: grep -v stop out/all]

failed-migration:
  source: issues/12098
  services:
    migrate: {script: '[ $V != 2 ]'}
    app: {depends_on: {migrate: {condition: service_completed_successfully}}}
  steps:
    - V=1 compose up -d && await app 'start 1'
    - V=2 compose up -d
    - out: show app
    - V=3 compose up -d
    - see: show app

optional:
  source: spec/05-services.md#depends_on
  services: {extra: {profiles: [extra]}, app: {depends_on: {extra: {condition: service_healthy, required: false}}}}
  steps: [compose up -d --wait, see: show extra app]

restart-with-dependency:
  source: spec/05-services.md#depends_on
  services: {db: {}, app: {depends_on: {db: {condition: service_started, restart: true}}}}
  steps: [compose up -d && await app start && await db start, compose restart db, see: show db app]

order-of-stopping:
  source: spec/05-services.md#depends_on
  services:
    db: {}
    app: {depends_on: [db], script: "trap 'sleep 1; say stop; exit' TERM; say start; sleep 3600 & wait"}
  steps: [compose up -d && await app start && await db start, compose down, out: grep stop out/all]

one-service:
  source: cli/up
  services: {db: {}, app: {depends_on: [db]}, other: {}}
  steps: [compose up -d --wait app, see: show db app other, out: compose ps --services | sort]

no-deps:
  source: cli/up
  services: {db: {}, app: {depends_on: [db]}}
  steps: [compose up -d --wait --no-deps app, see: show db app]

pre-start:
  source: spec/05-services.md#pre_start
  services: {app: {pre_start: [command: [say, first], command: [say, second]]}}
  steps: [compose up -d, see: show app]

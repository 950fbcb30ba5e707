# Containers that exit. The service `clock` exits after the others and is restarted, so their restart would have happened too.
one-shot:
  source: spec/05-services.md#restart
  services:
    seed: {script: say ran}
    declined: {restart: "no", script: say ran}
    clock: &clock {restart: always, command: [mortal]}
  steps:
    - compose up -d
    - await seed ran; await declined ran; echo 0 >out/clock.exit; await clock start 2
    - out: show seed declined clock
    - see: compose ps --all --format json | pick Service State ExitCode

one-shot-and-up-again:
  source: issues/11808
  services: {seed: {script: say ran $V}}
  steps:
    - V=1 compose up
    - V=1 compose up
    - V=2 compose up
    - see: show seed

worker-without-restart:
  source: spec/05-services.md#restart
  services: {worker: {restart: "no"}}
  steps: [V=1 compose up -d --wait, await worker 'start 1', V=2 compose up -d --wait, see: show worker]

crash-without-restart:
  source: spec/05-services.md#restart
  services: {app: {command: [mortal], expose: [80]}}
  steps: [compose up -d && await app start, echo 3 >out/app.exit, see: show app]

unless-stopped:
  source: spec/05-services.md#restart
  services: {app: {restart: unless-stopped, command: [mortal]}}
  steps: [compose up -d, echo 0 >out/app.exit; await app start 2, out: show app]

on-failure:
  source: spec/05-services.md#restart
  services: {app: {restart: on-failure, command: [mortal]}}
  steps:
    - compose up -d
    - echo 3 >out/app.exit; await app start 2; echo 0 >out/app.exit
    - see: compose ps --all --format json | pick State ExitCode
    - out: show app

on-failure-with-limit:
  source: spec/05-services.md#restart
  services: {app: {restart: "on-failure:1", command: [mortal]}}
  steps:
    - compose up -d
    - echo 3 >out/app.exit; await app start 2; echo 4 >out/app.exit
    - see: compose ps --all --format json | pick State ExitCode
    - out: show app

files-after-crash:
  source: spec/05-services.md#restart
  services: {app: {restart: always, script: ls /tmp; touch /tmp/left; exec mortal}}
  steps: [compose up -d, echo 1 >out/app.exit; await app start 2, out: show app]

start-after-exit:
  source: cli/start
  services: {app: {command: [mortal]}}
  steps:
    - compose up -d
    - echo 0 >out/app.exit
    - see: compose ps --all --format json | pick State
    - compose start app
    - see: show app

wait-for-failure:
  source: issues/10596
  services: {app: {script: exit 3, healthcheck: {test: "false", interval: 1s, retries: 1000}}}
  steps: [compose up -d --wait]

failed-one-shot:
  source: spec/05-services.md#restart
  services: {seed: {script: say ran; exit 1}}
  steps:
    - compose up --exit-code-from seed
    - compose up --exit-code-from seed
    - out: show seed

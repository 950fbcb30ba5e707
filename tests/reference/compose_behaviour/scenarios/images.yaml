# Images that are pulled, replaced and built.
moved-local-tag:
  source: cli/up
  services: {app: {image: $IMAGE}}
  steps: [load: {Env: [BUILD=1]}, compose up -d && await app 'start 1', load: {Env: [BUILD=2]}, compose up -d, see: show app]

pull-then-up:
  source: cli/pull
  services: {app: {image: $REMOTE}}
  steps:
    - push: {Env: [BUILD=1]}
    - compose up -d && await app 'start 1'
    - push: {Env: [BUILD=2]}
    - compose up -d --wait
    - compose pull
    - out: show app
    - compose up -d
    - see: show app

pull-always:
  source: spec/05-services.md#pull_policy
  services: {app: {image: $REMOTE, pull_policy: always}}
  steps: [push: {Env: [BUILD=1]}, compose up -d && await app 'start 1', push: {Env: [BUILD=2]}, compose up -d, see: show app]

pull-never:
  source: spec/05-services.md#pull_policy
  services: {app: {image: $REMOTE, pull_policy: never}}
  steps: [push: {}, compose up -d, out: show app]

missing:
  source: cli/pull
  services: {app: {}}
  steps:
    - compose up -d && await app start
    - edit: {services: {app: {image: $REMOTE}}}
    - compose pull
    - compose up -d
    - out: show app

docker-login:
  source: cli/pull
  services: {app: {image: $PRIVATE}}
  steps:
    - push: {}
    - compose pull
    - echo secret | docker login --username ann --password-stdin ${PRIVATE%%/*}
    - compose up -d
    - see: show app

volume-survives:
  source: issues/11953
  services: {app: {image: $IMAGE, first: cat /seeded/file; echo written by $V >/seeded/file}}
  steps: [load: {Volumes: {/seeded: {}}}, V=1 compose up -d && await app 'start 1', V=2 compose up -d, see: show app]

build:
  source: cli/build
  files:
    app/Dockerfile: "FROM localhost/busybox:1\nARG WHO\nENV WHO=$WHO\nCOPY text /text\n"
    app/text: "one\n"
  services: {app: {build: {context: app, args: {WHO: builder}}, first: echo $WHO; cat /text}}
  steps: [compose up -d && await app start, echo two >app/text; compose build, compose up -d, see: show app]

failed-build:
  source: cli/build
  files: {app/Dockerfile: "FROM localhost/busybox:1\nCOPY missing /\n"}
  services: {app: {build: app}}
  steps: [compose build, compose up -d --build, out: show app]

moved-tag-and-crash:
  source: spec/05-services.md#restart
  services: {app: {image: $IMAGE, restart: always, script: echo $BUILD; exec mortal}}
  steps: [load: {Env: [BUILD=1]}, compose up -d && await app start, load: {Env: [BUILD=2]}, echo 1 >out/app.exit; await app start 2, out: show app]

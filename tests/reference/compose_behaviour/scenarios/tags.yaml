# Docker's tags decide which image a service with `build` runs.
moved-by-docker:
  source: cli/up
  files: &files
    app/Dockerfile: "FROM localhost/busybox:1\nCOPY text /text\n"
    app/text: "one\n"
  services: {app: {image: $IMAGE, build: {context: app, tags: ["${PROJECT}-first"]}, first: cat /text}}
  steps:
    - compose build && docker save --output first.tar $IMAGE
    - out: docker run --rm --network none $PROJECT-first cat /text
    - echo two >app/text; docker build --tag $IMAGE app && echo three >app/text
    - compose up -d && await app two
    - docker load --input first.tar && compose up -d && await app one
    - compose down && docker rmi $IMAGE && compose up -d && await app three
    - compose down --rmi all
    - docker image inspect $IMAGE

one-of-two-builds:
  source: cli/build
  files: *files
  services:
    first: {image: "${PROJECT}-first", build: app}
    second: {image: "${PROJECT}-second", build: app, depends_on: [first]}
  steps:
    - compose build && echo two >app/text && compose build second
    - out: for name in first second; do docker run --rm --network none $PROJECT-$name cat /text; done

pulled-although-buildable:
  source: spec/05-services.md#pull_policy
  files: {app/Dockerfile: "FROM localhost/busybox:1\nENV BUILD=local\n"}
  services: {app: {image: $REMOTE, build: app}}
  steps:
    - compose pull
    - push: {Env: [BUILD=1]}
    - compose up -d && await app 'start 1'
    - compose up -d --build && await app 'start local'
    - push: {Env: [BUILD=2]}
    - compose pull && compose up -d && await app 'start 2'

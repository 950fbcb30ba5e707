# Projects that Docker Compose ran before. Plain Docker commands create what it left.
named-volumes:
  source: spec/07-volumes.md#name
  volumes: {data: {}, renamed: {name: $PROJECT-own}}
  services: {app: {user: "70", volumes: ["data:/data", "renamed:/renamed"], first: modes /data; cat /data/* /renamed/*; echo new >>/data/rows}}
  steps:
    - cd "$(in_volume "$(volume data)")" && echo old >rows && chown -R 70:70 . && chmod 700 .
    - echo renamed >"$(in_volume "$(volume renamed $PROJECT-own)")/rows"
    - compose up -d
    - see: show app
    - compose down
    - out: cat "$(in_volume ${PROJECT}_data)/rows"

external-volume:
  source: spec/07-volumes.md#external
  volumes: {data: {external: true, name: $PROJECT}}
  services: {app: {volumes: ["data:/data"], first: cat /data/rows; echo new >>/data/rows}}
  steps:
    - echo old >"$(in_volume "$(docker volume create $PROJECT)")/rows"
    - compose up -d && await app start
    - docker volume rm $PROJECT
    - compose down --volumes
    - out: show app; cat "$(in_volume $PROJECT)/rows"

volume-of-image:
  source: issues/11953
  services: {app: {image: $IMAGE, first: cat /data/rows}}
  steps: [load: {Volumes: {/data: {}}}, container app $IMAGE sh -c 'echo old >/data/rows', compose up -d, see: show app]

down-with-volumes:
  source: cli/down
  volumes: {data: {}}
  services: {app: {volumes: ["data:/data"]}}
  steps: [volume data, compose up -d, compose down --volumes, out: docker volume ls --quiet --filter name=$PROJECT]

new-volume:
  source: spec/07-volumes.md#name
  volumes: {data: {}}
  services: {app: {volumes: ["data:/data"], first: ls /data; touch /data/from-$V}}
  steps:
    - V=1 compose up -d && await app 'start 1' && compose down
    - out: ls "$(in_volume "$(docker volume ls --quiet --filter label=com.docker.compose.project=$PROJECT)")"
    - docker volume rm ${PROJECT}_data && V=2 compose up -d
    - see: show app
    - compose down --volumes
    - out: docker volume ls --quiet --filter name=$PROJECT

still-running:
  source: cli/up
  volumes: {data: {}}
  services: {app: {volumes: ["data:/data"]}}
  steps:
    - volume data && container app -d -v ${PROJECT}_data:/data -v $PWD/out:/out -e NAME=app -e V=old $BUSYBOX && await app 'start old'
    - V=new compose up -d
    - see: show app

built-image:
  source: cli/up
  files:
    app/Dockerfile: "FROM localhost/busybox:1\nCOPY text /text\n"
    app/text: "running\n"
  services: {app: {image: $IMAGE, build: app, first: cat /text}}
  steps:
    - docker build --label com.docker.compose.project=$PROJECT --tag $IMAGE app && echo edited >app/text
    - compose up -d
    - see: show app
    - out: docker run --rm --network none $IMAGE cat /text

# Directories and files of the host.
both-directions:
  source: spec/05-services.md#volumes
  services:
    app:
      user: "1000:1001"
      volumes: ["./consume:/consume"]
      first: umask 027; echo from the container >/consume/result; await /consume/scan; wc -c </consume/scan; rm /consume/scan
  steps:
    - mkdir consume; chown 1000 consume; compose up -d
    - head -c 5000000 /dev/zero >consume/.part; mv consume/.part consume/scan
    - see: show app; cat consume/result; stat -c '%n %a %u:%g' consume/*

modes-and-owners:
  source: spec/05-services.md#volumes
  files: {conf/server.key: "key\n", conf/sub/run.sh: "true\n"}
  services: {app: {volumes: ["./conf:/conf:ro"], first: modes /conf; try 'touch /conf/new'}}
  steps:
    - cd conf; mkdir empty; ln -s sub link; chmod 600 server.key; chmod 755 sub/run.sh; chown 70:71 server.key
    - compose up -d
    - see: show app

missing-directory:
  source: spec/05-services.md#volumes
  services: {app: {volumes: ["./new/data:/data"], first: ls /data; touch /data/records-$V}}
  steps:
    - V=1 compose up -d && await app 'start 1'
    - out: stat -c '%n %a %u:%g' new new/data new/data/*
    - touch new/data/README; V=2 compose up -d
    - see: show app
    - compose down --volumes
    - out: ls new/data

missing-source:
  source: spec/05-services.md#volumes
  services: {app: {volumes: [{type: bind, source: ./missing, target: /data, bind: {create_host_path: false}}]}}
  steps: [compose up -d, out: show app; ls]

file-link-and-parent:
  source: spec/05-services.md#volumes
  files: {app.db: "first\n", real/file: "behind a link\n", ../shared/file: "outside the project\n"}
  services:
    app:
      volumes: ["./app.db:/app.db", "./link:/link", "../shared:/shared"]
      first: echo second >>/app.db; cat /link/file /shared/file; touch /link/new /shared/new
  steps: [ln -s real link; compose up -d, see: show app; cat app.db; ls real ../shared]

live-read-only:
  source: spec/05-services.md#volumes
  files: {dags/first: ""}
  services: {app: {volumes: ["./dags:/dags:ro"], first: say waiting; await /dags/second; ls /dags}}
  steps: [compose up -d && await app waiting, touch dags/second, see: show app]

source-with-volume-inside:
  source: spec/05-services.md#volumes
  files: {index.js: ""}
  services: {app: {volumes: [".:/app", /app/node_modules], first: touch /app/node_modules/module /app/built; ls /app}}
  steps: [compose up -d, see: show app; ls -R built node_modules]

volume-with-device:
  source: spec/07-volumes.md#driver_opts
  files: {disk/file: "on the host\n"}
  volumes: {data: {driver_opts: {type: none, o: bind, device: $PWD/disk}}}
  services: {app: {volumes: ["data:/data"], first: cat /data/file; touch /data/new}}
  steps: [compose up -d, see: show app; ls disk]

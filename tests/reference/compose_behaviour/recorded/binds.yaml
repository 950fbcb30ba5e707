# What Docker Compose did. Written by `python -m tests.reference.compose_behaviour --record`.
binds/both-directions:
  digest: df059e586e01
  steps:
  - step: 1
    script: mkdir consume; chown 1000 consume; compose up -d
    result: exit 0
  - step: 2
    script: head -c 5000000 /dev/zero >consume/.part; mv consume/.part consume/scan
    result: exit 0
  - step: 3
    script: show app; cat consume/result; stat -c '%n %a %u:%g' consume/*
    result: |-
      app:5000000
      app:start
      from the container
      consume/result 640 1000:1001
binds/modes-and-owners:
  digest: d26bbeeef51b
  steps:
  - step: 1
    script: cd conf; mkdir empty; ln -s sub link; chmod 600 server.key; chmod 755 sub/run.sh; chown 70:71 server.key
    result: exit 0
  - step: 2
    script: compose up -d
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:/conf drwxr-xr-x 0:0
      app:/conf/empty drwxr-xr-x 0:0
      app:/conf/link lrwxrwxrwx 0:0
      app:/conf/server.key -rw------- 70:71
      app:/conf/sub drwxr-xr-x 0:0
      app:/conf/sub/run.sh -rwxr-xr-x 0:0
      app:denied: touch /conf/new
      app:start
binds/missing-directory:
  digest: 3e7b6f36e17c
  steps:
  - step: 1
    script: V=1 compose up -d && await app 'start 1'
    result: exit 0
  - step: 2
    script: stat -c '%n %a %u:%g' new new/data new/data/*
    result: |-
      new 755 0:0
      new/data 755 0:0
      new/data/records-1 644 0:0
      exit 0
  - step: 3
    script: touch new/data/README; V=2 compose up -d
    result: exit 0
  - step: 4
    script: show app
    result: |-
      app:start 1
      app:stop 1
      app:README
      app:records-1
      app:start 2
  - step: 5
    script: compose down --volumes
    result: exit 0
  - step: 6
    script: ls new/data
    result: |-
      README
      records-1
      records-2
      exit 0
binds/missing-source:
  digest: 2fe920883f4b
  steps:
  - step: 1
    script: compose up -d
    result: exit 1
  - step: 2
    script: show app; ls
    result: |-
      compose.yaml
      out
      exit 0
binds/file-link-and-parent:
  digest: 878f65a590ab
  steps:
  - step: 1
    script: ln -s real link; compose up -d
    result: exit 0
  - step: 2
    script: show app; cat app.db; ls real ../shared
    result: |-
      app:behind a link
      app:outside the project
      app:start
      first
      second
      ../shared:
      file
      new

      real:
      file
      new
binds/live-read-only:
  digest: 31b46d26f652
  steps:
  - step: 1
    script: compose up -d && await app waiting
    result: exit 0
  - step: 2
    script: touch dags/second
    result: exit 0
  - step: 3
    script: show app
    result: |-
      app:waiting
      app:first
      app:second
      app:start
binds/source-with-volume-inside:
  digest: 26c46eeae0ae
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app; ls -R built node_modules
    result: |-
      app:built
      app:compose.yaml
      app:index.js
      app:node_modules
      app:out
      app:start
      built

      node_modules:
binds/volume-with-device:
  digest: 90dae59bfc74
  steps:
  - step: 1
    script: compose up -d
    result: exit 0
  - step: 2
    script: show app; ls disk
    result: |-
      app:on the host
      app:start
      file
      new

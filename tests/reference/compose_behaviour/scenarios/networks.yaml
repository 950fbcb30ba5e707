# Names and ports.
names:
  source: spec/05-services.md#aliases
  services:
    my_db: {first: serve 5432, container_name: $PROJECT-db, hostname: box, networks: {default: {aliases: [db.internal]}}}
    app: {links: ["my_db:linked"], first: "reach my_db:5432 db.internal:5432 networks-names-db:5432 box:5432 linked:5432"}
  steps: [compose up -d, see: show app]

generated-name:
  source: spec/05-services.md#container_name
  services: {app: serve; reach networks-generated-name-app-1}
  steps: [compose up -d, see: show app]

name-after-replacement:
  source: spec/06-networks.md
  services: {db: serve, app: {environment: {V: ""}, first: 'reach db; until [ "$(fetch db)" = "db 2" ]; do sleep 0.5; done'}}
  steps: [V=1 compose up -d && await app 'db is db 1', V=2 compose up -d, see: show app]

isolation:
  source: spec/06-networks.md
  networks: {front: {}, back: {}}
  services:
    db: {first: serve, networks: [back]}
    app: {first: serve; reach db, networks: [front, back]}
    proxy: {first: "reach app; until grep -q start /out/app; do sleep 0.3; done; miss db", networks: [front]}
  steps: [compose up -d, see: show app proxy]

shared-external:
  source: spec/06-networks.md#external
  files:
    wiki/compose.yaml:
      networks: {outside: {external: true, name: $PROJECT}}
      services: {wiki: {first: serve, container_name: my-wiki, networks: [outside]}}
  networks: {default: {external: true, name: $PROJECT}}
  services: {proxy: reach wiki my-wiki}
  steps:
    - docker network create $PROJECT
    - compose up -d
    - cd wiki; compose -p $PROJECT-wiki up -d
    - see: show proxy
    - compose -p $PROJECT-wiki down

shared-default:
  source: spec/06-networks.md#name
  files:
    blog/compose.yaml:
      networks: {proxy: {external: true, name: "${PROJECT}_default"}}
      services: {blog: {first: serve; reach proxy, networks: [default, proxy]}}
  services: {proxy: serve; reach blog}
  steps:
    - compose up -d
    - cd blog; compose -p $PROJECT-blog up -d
    - see: show proxy; cd blog; show blog
    - compose -p $PROJECT-blog down

missing-external:
  source: spec/06-networks.md#external
  networks: {default: {external: true, name: $PROJECT}}
  services: {app: {}}
  steps: [compose up -d]

host-gateway:
  source: spec/05-services.md#extra_hosts
  files: {www/index.html: "the host\n"}
  services:
    app:
      extra_hosts: ["host.docker.internal:host-gateway", "fixed=192.0.2.77"]
      environment: {PORT: $PORT}
      first: reach host.docker.internal:$PORT | cut -d' ' -f2-; awk '/fixed/ {print $1}' /etc/hosts
  steps: [busybox httpd -f -p $PORT -h www & compose up -d && await app start; kill $!, out: show app]

sysctls:
  source: spec/05-services.md#sysctls
  services:
    app:
      sysctls: {net.core.somaxconn: 777, net.ipv4.conf.all.src_valid_mark: 1}
      first: cd /proc/sys/net; cat core/somaxconn ipv4/conf/all/src_valid_mark
  steps: [compose up -d, see: show app]

low-port-without-root:
  source: spec/05-services.md#user
  services: {app: {user: app, first: serve 80; reach localhost}}
  steps: [compose up -d, see: show app]

mode-service:
  source: issues/6626
  services:
    vpn: {first: serve 81, ports: ["$PORT:80"]}
    app: {network_mode: "service:vpn", first: "serve 80; reach 127.0.0.1:81"}
  steps: [compose up -d, see: "show app; get $HOST:$PORT", out: compose exec -T app sh -c 'echo $NAME']

mode-host:
  source: spec/05-services.md#network_mode
  services: {app: {network_mode: host, environment: {PORT: $PORT}, first: serve $PORT}}
  steps: [compose up -d, see: "get 127.0.0.1:$PORT"]

mode-none:
  source: spec/05-services.md#network_mode
  services: {app: {network_mode: none, first: "ip -o -4 address | awk '{print $2}'"}}
  steps: [compose up -d, see: show app]

published-ports:
  source: spec/05-services.md#ports
  services: {app: {first: serve 80 public; httpd -p 81 -h /tmp/www, ports: ["$PORT:80", "127.0.0.1:$PORT2:81"]}}
  steps:
    - compose up -d
    - see: get 127.0.0.1:$PORT; get $HOST:$PORT; get 127.0.0.1:$PORT2; get $HOST:$PORT2
    - compose stop
    - see: get $HOST:$PORT; get 127.0.0.1:$PORT2

chosen-port:
  source: spec/05-services.md#ports
  services: {app: {first: serve, ports: ["80"]}}
  steps: [compose up -d, see: 'get $HOST:$(compose ps | sed -nE "s/.*[0-9]:([0-9]+)->80.*/\1/p")']

port-of-a-program:
  source: spec/05-services.md#ports
  services: {app: {ports: ["$PORT:80"]}}
  steps:
    - out: 'busybox httpd -f -p $PORT & until curl -so /dev/null $HOST:$PORT; do sleep 0.1; done; compose up -d >&2; echo $?; kill $!'

port-of-a-project:
  source: spec/05-services.md#ports
  services: {app: {first: serve, ports: ["$PORT:80"]}}
  steps:
    - V=1 compose -p $PROJECT-first up -d
    - V=2 compose up -d
    - see: get $HOST:$PORT
    - compose -p $PROJECT-first down
    - V=3 compose up -d
    - see: get $HOST:$PORT

mode-service-with-port:
  source: spec/05-services.md#network_mode
  services: {vpn: {}, app: {network_mode: "service:vpn", ports: ["$PORT:80"]}}
  steps: [compose up -d, out: show app]

sysctl-of-the-machine:
  source: spec/05-services.md#sysctls
  services: {app: {sysctls: {vm.no_such_setting: 1}}}
  steps: [compose up -d, out: show app]

port-of-a-stopped-project:
  source: spec/05-services.md#ports
  services: {app: {ports: ["$PORT:80"]}}
  steps: [compose -p $PROJECT-first up -d && compose -p $PROJECT-first stop, compose up -d, compose -p $PROJECT-first down]

embedded-resolver:
  source: spec/06-networks.md
  services: {app: "until nslookup -type=a app. 127.0.0.11 >/dev/null; do sleep 0.5; done"}
  steps: [compose up -d, await app start]

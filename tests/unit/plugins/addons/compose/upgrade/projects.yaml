# A recording has a copy of this file, so a project that is added here counts from the next release on.
# `files` are in the project's directory, `images` is what the images declare, and `node` is where the command runs.
process:
  images:
    declared: {image: db, id: "sha256:1", volumes: [/var/lib/db], ports: [5432], healthcheck: {test: [CMD, ping]}}
    pinned: {image: a, id: "sha256:2", is_pinned: true}
  compose:
    services:
      declared: {image: db}
      pinned: {image: a, pull_policy: always}
      built: {build: .}
      full_Name:
        image: a:1
        entrypoint: [sh, -c]
        command: echo $$HOME
        environment: {A: "1"}
        working_dir: /app
        user: app:staff
        group_add: [5]
        init: true
        tty: true
        stdin_open: true
        read_only: true
        cap_add: [NET_ADMIN]
        cap_drop: [ALL]
        security_opt: [no-new-privileges, seccomp=unconfined]
        sysctls: {net.core.somaxconn: 1024}
        ulimits: {nofile: {soft: 1024, hard: 2048}, nproc: 100}
        stop_signal: SIGINT
        stop_grace_period: 3s
        cpus: 0.5
        mem_limit: 64m
        shm_size: 8m
        labels: {tier: front}
        post_start: [{command: a}]
        pre_stop: [{command: b}]
        logging: {driver: local}
      agent: {image: a, privileged: true, pid: host, network_mode: host, devices: [/dev/null], deploy: {mode: global}}
      labelled: {image: a, security_opt: ["label=disable"]}
      follower: {image: a, security_opt: ["label=type:my_t"], depends_on: {labelled: {condition: service_started, restart: true}}}
tasks:
  compose:
    x-exits: &exits {hollow.windlass.dev/exit-code: "0", hollow.windlass.dev/run-seconds: "1"}
    services:
      migrate: {image: a, restart: "no", annotations: *exits, security_opt: ["label=disable"]}
      seed: {image: a, restart: "no", annotations: *exits}
      backup: {image: a, annotations: *exits}
      batch: {image: a, restart: "on-failure:2", annotations: *exits, deploy: {mode: replicated-job}}
      worker: {image: a, restart: "no"}
      server: {image: a, restart: "no", expose: [80], healthcheck: {test: "true", interval: 5s}}
      never: {image: a, deploy: {restart_policy: {condition: none}}}
      retried: {image: a, restart: on-failure, deploy: {replicas: 2, update_config: {order: stop-first}}}
      web:
        image: a
        restart: unless-stopped
        depends_on: {migrate: {condition: service_completed_successfully}, server: {condition: service_healthy}}
networks:
  node: true
  compose:
    services:
      web:
        image: a
        restart: always
        container_name: shop_web
        hostname: front
        ports: ["8080:80", "127.0.0.1:5353:53/udp"]
        extra_hosts: ["host.docker.internal:host-gateway", "old:192.0.2.1"]
        links: ["db:sql"]
        networks: {proxy: {aliases: [shop]}, back: {}}
      db: {image: a, networks: [back, named], dns_search: [example.com]}
      guest: {image: a, network_mode: "service:db", container_name: guest, security_opt: ["label=disable"]}
      site: {image: a, x-windlass: {host: shop.example.com, port: 80}}
      alone: {image: a, network_mode: none}
    networks: {proxy: {external: true}, back: {internal: true}, named: {name: common}}
on-node:
  node: true
  files: &files {site/index.html: hello, app.conf: text, key: secret}
  compose: &storage
    services:
      db: {image: a, volumes: ["db_data:/data", "named:/named:Z", /anonymous, "./data:/more"], tmpfs: [/tmp]}
      reader: {image: a, volumes_from: ["db:ro"]}
      web:
        image: a
        volumes: ["./site:/site:ro", "./app.conf:/app.conf:ro", "/etc/localtime:/etc/localtime:ro"]
        secrets: [key]
        configs: [inline]
      media: {image: a, volumes: ["/srv/media:/media:z", "bound:/bound"]}
    volumes: {db_data: {}, named: {name: other}, bound: {driver_opts: {type: none, o: bind, device: /srv/bound}}}
    secrets: {key: {file: ./key}}
    configs: {inline: {content: text}}
from-laptop:
  files: *files
  compose: *storage

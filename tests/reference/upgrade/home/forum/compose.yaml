name: forum

x-on-server: &on-server
  image: probe:local
  restart: unless-stopped
  deploy: {placement: {constraints: [node.hostname == server]}}

x-on-worker: &on-worker
  image: probe:local
  restart: unless-stopped
  deploy: {placement: {constraints: [node.hostname == worker]}}

services:
  web:
    <<: *on-server
    command: [probe, "web-to-db=http://db:8000", "web-to-host=http://host.docker.internal:5432"]
    networks: [front, back]
    ports: ["8080:8000"]
    extra_hosts: ["host.docker.internal:host-gateway"]

  db:
    <<: *on-worker
    command: [probe, "db-to-web=http://web:8000", "db-to-host=http://host.docker.internal:5432", "db-to-volume=file:/data"]
    networks: [back]
    volumes: [data:/data]
    extra_hosts: ["host.docker.internal:host-gateway"]

  mailer:
    <<: *on-worker
    command:
      - probe
      - mailer-to-web=http://web:8000
      - mailer-to-host=http://host.docker.internal:5432
      - mailer-to-db=http://db.forum.svc.cluster.local:8000
      - mailer-to-reporter=http://reporter.forum.svc.cluster.local:8000
    networks: [front]
    extra_hosts: ["host.docker.internal:host-gateway"]

  # The test replaces these two. Each is a peer in a policy that the other machine enforces.
  reporter:
    <<: *on-server
    command: [probe, "reporter-to-db=http://db:8000", "reporter-to-mailer=http://mailer.forum.svc.cluster.local:8000"]
    networks: [back]

  indexer:
    <<: *on-worker
    command: [probe, "indexer-to-web=http://web:8000"]
    networks: [back]

networks:
  front:
  back: {internal: true}

volumes:
  data:

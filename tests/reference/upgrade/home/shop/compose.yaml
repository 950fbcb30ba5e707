name: shop

services:
  web:
    build: web
    init: true
    restart: unless-stopped
    ports: ["8080:8000"]
    depends_on:
      db: {condition: service_healthy}

  db:
    image: busybox:local
    command: httpd -f -p 8000 -h /srv
    init: true
    restart: unless-stopped
    environment: {PASSWORD: swordfish}
    healthcheck: {test: "wget -qO- http://127.0.0.1:8000/title.txt", interval: 10s}
    volumes:
      - data:/srv/data
      - ./title.txt:/srv/title.txt:ro

  migrate:
    image: busybox:local
    command: sh -c 'echo migrated >>/data/migrations'
    restart: "no"
    volumes: [data:/data]

volumes:
  data:

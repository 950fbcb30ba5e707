# A stack as it is written for Docker Compose, with each kind of storage.
services:
  db:
    image: postgres:17
    restart: always
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD: secret}
    volumes: [pgdata:/var/lib/postgresql/data]
    healthcheck:
      test: pg_isready --host=127.0.0.1 --username=shop
      interval: 1s
      retries: 120

  redis:
    image: redis:7 # its data is in the image's VOLUME
    restart: unless-stopped
    command: redis-server --appendonly yes --protected-mode no

  web:
    build: app
    restart: unless-stopped
    command: sh -c 'python shop.py migrate && exec python shop.py runserver --noreload 0.0.0.0:8000'
    stop_signal: SIGINT
    volumes: [uploads:/uploads]
    depends_on:
      db: {condition: service_healthy}
      redis: {condition: service_started}

  nginx:
    image: nginx:1
    restart: unless-stopped
    ports: ["8080:80"]
    volumes:
      - ./nginx.conf:/etc/nginx/nginx.conf:ro
      - ./logs:/var/log/nginx
      - uploads:/srv/uploads:ro
    depends_on: [web]

volumes:
  pgdata:
  uploads:

name: webapp

x-app: &app
  build: app # it has a requirements.txt, so it needs no Dockerfile
  user: "10001"
  environment:
    TITLE: Notice board
    PGHOST: database
    PGUSER: webapp
    PGPASSWORD: ${PASSWORD:?}

services:
  database:
    image: postgres:17
    environment:
      POSTGRES_USER: webapp
      POSTGRES_PASSWORD: ${PASSWORD:?}
    volumes: [data:/var/lib/postgresql/data]
    healthcheck:
      test: pg_isready --host=127.0.0.1 --username=webapp

  migrate:
    <<: *app
    command: python migrate.py
    depends_on:
      database: {condition: service_healthy}

  web:
    <<: *app
    command: uvicorn web:app --host=0.0.0.0 --port=8000 --timeout-graceful-shutdown=3
    depends_on:
      migrate: {condition: service_completed_successfully}
    deploy: {replicas: 2}
    x-windlass: {host: app.example.com, port: 8000}

volumes:
  data:

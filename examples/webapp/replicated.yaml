name: webapp

x-windlass:
  postgres:
    notes: {instances: 3, size: 10Gi}

services:
  migrate:
    build: app
    user: "10001"
    command: python migrate.py
    x-windlass: {database: notes}

  web:
    build: app
    user: "10001"
    command: uvicorn web:app --host=0.0.0.0 --port=8000 --timeout-graceful-shutdown=3
    environment: {TITLE: Notice board}
    volumes: [uploads:/uploads]
    depends_on:
      migrate: {condition: service_completed_successfully}
    deploy: {mode: global} # one on each machine
    x-windlass: {host: app.example.com, port: 8000, database: notes}

volumes:
  uploads:
    x-windlass: {storage_class: uploads, shared: true}

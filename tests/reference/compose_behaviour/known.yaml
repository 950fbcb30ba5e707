# See known.py.
Improvements:
  A request during a replacement:
    changes/request-during-replacement: {3: "app 2\nexit 0"}
  A failed migration:
    dependencies/failed-migration: {3: "app:start 1\nexit 0"}
  An edited configuration file:
    changes/edited-configuration: {3: "app:one\napp:start\napp:stop\napp:two\napp:start"}
Limits:
  Files outside volumes:
    commands/up-after-stop: {3: "app:start\napp:stop\napp:start"}
    restart/files-after-crash: {3: "app:start\napp:exit 1\napp:start\nexit 0"}
  The log of a stopped service:
    commands/logs-after-stop: {2: exit 0}
  Scaling a service that writes:
    changes/scale: {4: "app:start\napp:start\napp:stop\napp:stop\napp:start"}
  The ports of a stopped project:
    networks/port-of-a-stopped-project: {2: exit 1}

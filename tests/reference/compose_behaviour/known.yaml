# See known.py.
Improvements:
  A server without `restart` crashes:
    restart/crash-without-restart: {3: "app:start\napp:exit 3\napp:start"}
  A reboot without `restart`:
    reboot/without-restart: {3: "app:start\napp:start"}
  A reboot after `stop`:
    reboot/stopped-with-restart-always: {4: "app:start\napp:stop"}
  A request during a replacement:
    changes/request-during-replacement: {3: "app 2\nexit 0"}
  A failed migration:
    dependencies/failed-migration: {3: "app:start 1\nexit 0"}
  An edited configuration file:
    changes/edited-configuration: {3: "app:one\napp:start\napp:stop\napp:two\napp:start"}
Limits:
  "`down -v` after a takeover":
    takeover/down-with-volumes: {3: exit 1, 4: "$PROJECT_data\nexit 0"}
  Containers of Compose that still run:
    takeover/still-running: {2: exit 1, 3: "app:start old"}
  A failed pull of an image that can be built:
    tags/pulled-although-buildable: {1: exit 0}
  Scaling a service that writes:
    changes/scale: {4: "app:start\napp:start\napp:stop\napp:stop\napp:start"}
  The ports of a stopped project:
    networks/port-of-a-stopped-project: {2: exit 1}
  An external network that does not exist:
    networks/missing-external: {1: exit 0}

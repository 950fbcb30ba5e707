# The machine loses power. These scenarios share one reboot.
restart-always:
  source: spec/05-services.md#restart
  volumes: {data: {}}
  secrets: {key: {environment: PROJECT}}
  services:
    db: {restart: always, volumes: ["data:/data"], secrets: [key], first: ls /data; touch /data/rows; cat /run/secrets/key; echo; serve}
    app: {restart: unless-stopped, depends_on: [db], ports: ["$PORT:80"], first: reach db; serve}
  steps: [compose up -d && await app start && await db start, reboot, see: "show db app; get $HOST:$PORT"]

without-restart:
  source: spec/05-services.md#restart
  services: {app: {}}
  steps: [compose up -d && await app start, reboot, see: show app]

finished-and-stopped:
  source: spec/05-services.md#restart
  services: {seed: {script: say ran}, stopped: {restart: unless-stopped}, clock: {restart: always}}
  steps:
    - compose up -d && await stopped start && await clock start && compose stop stopped
    - see: compose ps --all --format json | pick Service State
    - reboot
    - await clock start 2; compose start stopped
    - see: show seed stopped

stopped-with-restart-always:
  source: spec/05-services.md#restart
  services: {app: {restart: always}, clock: {restart: always}}
  steps: [compose up -d && await app start && await clock start && compose stop app, reboot, await clock start 2, see: show app]

taken-over-volume:
  source: spec/07-volumes.md
  volumes: {data: {}}
  services: {app: {restart: always, volumes: ["data:/data"], first: cat /data/rows; echo new >>/data/rows}}
  steps: ['echo old >"$(in_volume "$(volume data)")/rows"', compose up -d && await app start, reboot, see: show app]

# Named and anonymous volumes.
life-cycle:
  source: cli/down
  volumes: {data: {}}
  services: {app: {volumes: ["data:/data"], first: ls /data; touch /data/from-$V}}
  steps:
    - V=1 compose up -d && await app 'start 1' && compose down
    - V=2 compose up -d && await app 'start 2' && compose down --volumes
    - V=3 compose up -d
    - see: show app

filled-from-image:
  source: spec/05-services.md#volumes
  volumes: {data: {}, empty: {}}
  services:
    app:
      volumes: ["data:/seeded", {type: volume, source: empty, target: /home, volume: {nocopy: true}}]
      first: modes /seeded; ls /home
  steps: [compose up -d, see: show app]

shared:
  source: spec/07-volumes.md
  volumes: {data: {}}
  services:
    writer: {volumes: ["data:/data"], first: touch /data/file}
    reader: {volumes_from: [writer], volumes: ["data:/view:ro"], first: await /view/file; try 'rm /view/file'; try 'rm /data/file'}
  steps: [compose up -d, see: show reader]

anonymous-renewed:
  source: issues/10774
  services: {app: {volumes: [/data], first: ls /data; touch /data/from-$V}}
  steps:
    - V=1 compose up -d && await app 'start 1'
    - V=2 compose up -d && await app 'start 2'
    - V=3 compose up -d --renew-anon-volumes
    - see: show app

anonymous-after-down:
  source: issues/7444
  services: {app: {volumes: [/data], first: ls /data; touch /data/from-$V}}
  steps: [V=1 compose up -d && await app 'start 1' && compose down, V=2 compose up -d, see: show app]

missing-external:
  source: spec/07-volumes.md#external
  volumes: {data: {external: true, name: $PROJECT}}
  services: {app: {volumes: ["data:/data"]}}
  steps: [compose up -d, out: show app]

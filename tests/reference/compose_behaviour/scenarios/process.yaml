# What a container runs with.
environment:
  source: spec/05-services.md#environment
  files:
    .env: "FROM_DOTENV=dotenv\nNOT_PASSED=1\n"
    app.env: "FROM_FILE='a b'\nREPLACED=file\n"
  services:
    app:
      image: $IMAGE
      env_file: [app.env, {path: missing.env, required: false}]
      environment: {REPLACED: service, FROM_DOTENV: $FROM_DOTENV, FROM_SHELL: null, UNSET: null, EMPTY: "", DOLLARS: "$$(V) $$$$", a.b: "é\nline"}
      first: tr '\0' '\n' </proc/1/environ | grep -vE '^(HOSTNAME|KUBERNETES_.*)=' | sort
  steps: [load: {Env: [FROM_IMAGE=image, REPLACED=image]}, FROM_SHELL=shell compose up -d, see: show app]

unset-variable-of-image:
  source: spec/05-services.md#environment
  services: {app: {image: $IMAGE, environment: {FROM_IMAGE: null}, first: 'echo "${FROM_IMAGE-unset}"'}}
  steps: [load: {Env: [FROM_IMAGE=image]}, compose up -d, see: show app]

required-variable:
  source: spec/12-interpolation.md
  services: {app: {environment: {PASSWORD: "${PASSWORD:?set it}"}}}
  steps: [compose up -d, out: show app]

user-by-name:
  source: spec/05-services.md#user
  services: {app: {user: app, group_add: ["2000"], first: id -u; id -G | xargs -n1 | sort; echo $HOME}}
  steps: [compose up -d, see: show app]

user-by-number:
  source: spec/05-services.md#user
  services: {app: {user: "4321:99", working_dir: /new/place, first: id -u; id -G; echo $HOME; modes $PWD}}
  steps: [compose up -d, see: show app]

unknown-user:
  source: spec/05-services.md#user
  services: {app: {user: nobody-here}}
  steps: [compose up -d, out: show app]

entrypoint:
  source: spec/05-services.md#entrypoint
  services:
    command: {image: $IMAGE, command: "one 'two  words' $$(NAME)"}
    entrypoint: {image: $IMAGE, entrypoint: [sh, -c, "say own $$@; exec idle", sh]}
  steps:
    - load: {Entrypoint: [sh, -c, 'say image "$@"; exec idle', sh], Cmd: [default]}
    - compose up -d
    - see: show command entrypoint

missing-command:
  source: cli/up
  services: {app: {command: [no-such-program]}}
  steps: [compose up -d, edit: {services: {app: {command: [idle]}}}, compose up -d, see: show app]

init-and-hostname:
  source: spec/05-services.md#init
  services: {app: {init: true, hostname: box, first: 'hostname; [ $$ = 1 ] || echo "not PID 1"'}}
  steps: [compose up -d, see: show app, compose stop, out: show app]

confinement:
  source: spec/05-services.md#cap_drop
  services:
    app:
      cap_drop: [ALL]
      cap_add: [CHOWN, CAP_NET_BIND_SERVICE]
      security_opt: ["no-new-privileges:true"]
      read_only: true
      tmpfs: [/scratch]
      first: grep -E '^(CapEff|NoNewPrivs)' /proc/self/status | xargs; try 'touch /tmp/a'; try 'touch /scratch/a'
  steps: [compose up -d, see: show app]

limits:
  source: spec/05-services.md#ulimits
  services:
    app:
      ulimits: {nofile: {soft: 700, hard: 900}}
      shm_size: 8m
      mem_limit: 64m
      first: ulimit -Sn; ulimit -Hn; df -k /dev/shm | awk 'END {print $2}'; cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null
  steps: [compose up -d, see: show app]

secrets:
  source: spec/09-secrets.md
  files: {key.txt: "from a file\n"}
  secrets: {key: {file: key.txt}, token: {environment: TOKEN}, other: {file: key.txt}}
  services:
    app:
      secrets: [key, {source: token, target: renamed}]
      first: cd /run/secrets; grep '' *; stat -Lc '%n %a %u' *; try 'echo >>key'
  steps: [chmod 600 key.txt; chown 1000 key.txt, TOKEN=variable compose up -d, see: show app]

configs:
  source: spec/08-configs.md
  files: {site.conf: "from a file\n"}
  configs: {site: {file: site.conf}, inline: {content: "version $V\n"}}
  services: {app: {configs: [site, {source: inline, target: /etc/inline, mode: 0440}], first: cat /site /etc/inline; stat -Lc %a /etc/inline}}
  steps: [V=1 compose up -d, see: show app]

missing-secret:
  source: spec/05-services.md#secrets
  secrets: {key: {file: missing.txt}}
  services: {app: {secrets: [key]}}
  steps: [compose up -d, out: show app]

stop-signal:
  source: spec/05-services.md#stop_signal
  services: {app: {stop_signal: SIGUSR1, script: "trap 'say USR1; exit' USR1; trap 'say TERM; exit' TERM; say start; sleep 3600 & wait"}}
  steps: [compose up -d, await app start, compose stop, out: show app]

killed-after-grace-period:
  source: spec/05-services.md#stop_grace_period
  services: {app: {stop_grace_period: 1s, command: [sleep, "3600"]}}
  steps: [compose up -d, compose stop, out: compose ps --all --format json | pick State ExitCode]

hooks:
  source: spec/05-services.md#post_start
  services:
    app:
      first: await /tmp/hooked
      post_start: [command: [sh, -c, say post_start; touch /tmp/hooked]]
      pre_stop: [command: [say, pre_stop]]
  steps: [compose up -d, await app start, compose stop, out: show app]

devices:
  source: spec/05-services.md#devices
  services: {app: {devices: ["/dev/zero:/dev/card"], first: head -c 3 /dev/card | wc -c}}
  steps:
    - compose up -d && await app start
    - out: show app
    - edit: {services: {app: {devices: [/dev/no-such-device]}}}
    - compose up -d

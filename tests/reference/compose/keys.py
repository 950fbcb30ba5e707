"""Cases for the keys of one file: scalars, short and long syntax, defaults and validation."""

from tests.reference.compose.verdicts import Case

_DECLARED = """
volumes: {data: , other: {external: true}}
networks: {front: , back: {internal: true}}
secrets: {key: {file: ./key.txt}, token: {environment: SET}}
configs: {site: {content: "a $SET $$b"}, page: {file: /page}}
models: {llm: {model: a/b}}
"""

# Each line is the body of a service that has an image.
_SERVICE_KEYS = r"""
environment: {a: yes, b: 1.10, c: 012, d: 0o12, e: 1_000, f: 1e3, h: 0x1F, i: 1:30, m: True, n: 089, o: 0b11, on: off}
environment: {a: 1e21, b: 123456789012345678901234, c: 1.0, d: 100000000.0, e: 0.00001, f: +1, g: -0, h: 1234567.5}
environment: {a: !foo 12, b: !!str 1, c: !!binary aGk=, d: 18446744073709551615, e: ~, f: "", g: 0.0001, h: 999999.0}
environment: {a: 2001-01-01, b: 2001-1-1T10:00:00.50Z, c: 2001-01-01 10:00:00, d: 2001-13-01, e: 2001-01-01T10:00:00}
environment: {a: 2001-01-01T10:00:00+02:00, b: 12e3456, c: .5, d: 1., e: 0_1, f: 0.0, g: -1.50, h: !!float 1}
environment: {a: .inf}
environment: {1: a}
environment: {true: a}
environment: {a: 1, a: 2}
environment: {a: [1]}
environment: {a: {b: c}}
environment: {"": a}
environment: {SET: , UNSET: , EMPTY: , $SET: a}
environment: {x-a: b}
environment: [SET, UNSET, EMPTY, a=1, a=2, b=, c==, "d= x ", $SET=a, e.f-g=1]
environment: [a: b]
environment: [1]
environment: ["a =1"]
environment: ["a "]
environment: [""]
environment: ["=a"]
environment: a=b
environment: []
environment:
hostname: 2001-01-01
hostname: 1
user: 1000
user: 1000:1000
restart: no
restart: false
restart: sometimes
tty: yes, stdin_open: "TRUE", privileged: "off", read_only: N, init: false, attach: "false"
tty: 1
tty: $EMPTY
cpus: 0.1, cpu_shares: "512", cpu_quota: 1.5, cpu_count: $NUMBER, cpu_percent: 50, oom_score_adj: -500, pids_limit: -1
cpus: "1.3333333333", cpu_rt_runtime: 400, cpuset: 0-3
cpus: half
cpu_rt_runtime: 400ms
cpu_percent: 101
oom_score_adj: 1001
mem_limit: 1.5GiB, memswap_limit: -1, mem_reservation: 10 m, shm_size: 64MB, mem_swappiness: 0
mem_limit: 1000, memswap_limit: "-1", mem_reservation: 1b, shm_size: 1000.5, mem_swappiness: 60
mem_limit: 512Mi
mem_limit: -1g
mem_limit: $EMPTY
stop_grace_period: 90s, healthcheck: {interval: 1h, timeout: 1.5s, start_period: 100ms, start_interval: 1500us}
stop_grace_period: 1d2h, healthcheck: {interval: "0", timeout: 1w, start_period: .5m, start_interval: 1m1ns}
stop_grace_period: 10
stop_grace_period: "10"
stop_grace_period: 1 s
healthcheck: {test: curl -f localhost || exit 1, retries: "3"}
healthcheck: {test: [NONE], disable: true, retries: 0}
healthcheck: {test: []}
healthcheck: {test: ""}
healthcheck: {test: [curl, localhost]}
healthcheck: {test: [CMD, sleep, 1]}
healthcheck: {retries: -1}
healthcheck: {}, logging: {}, deploy: {}, develop: {}, labels: {}, ports: [], blkio_config: {}, credential_spec: {}
deploy: , develop: , command: , entrypoint:
command: "", entrypoint: []
command: [sleep, 1]
command: 1
command: true
command: 'a "b c" ''d e'' f\ g "" h"i"j \n "\t\"" ''\n'''
command: "a `g h` $(i j) #k $$(l 'm') \"(n)\""
command: a && b
command: a 2>b
command: a 1x>b
command: '$$(a\b) `c\d`'
command: a>b
command: a "b
command: a (b)
command: a b)
command: a \
ports: [80, 81-82:81-82/udp, "[::1]:1:2", 127.0.0.1::3, 1-3:4, "::1:6:6", 7/TCP, ":8", "0:9", 10-11, 12/sctp, "13/"]
ports: [80:80, 80:80/tcp, 0.0.0.0:80:80, {target: 80, published: "80", name: a}, 80:80/udp, 22:22, 080:081]
ports: [{target: "5", published: 1-3, mode: host, protocol: UDP, app_protocol: http, host_ip: "::", x-a: 1}]
ports: [{published: 80}]
ports: [{target: 80, host_ip: localhost}]
ports: [localhost:80:80]
ports: [1-2:1-3]
ports: [1:1-2]
ports: [2-1]
ports: [65536]
ports: [80/http]
ports: ["80:"]
ports: [""]
ports: ["80: 80"]
ports: [80.5]
ports: [0]
ports: 80
ports: [~]
expose: [80, "80", 81/udp, 82-83], group_add: [1, mail]
volumes: [/a/, "./b:/b/../c/:ro,z,rshared", "data:/v:nocopy,cached", ~/x:/x, ../y:/y:rw, .:/z, /etc//a/:/e, .env:/f]
volumes: ["c:/a:/b", 'C:\a:/c', ab, "other:/o:ro,rw", "data:/d:z", "./e:/e:nocopy", ~other/a:/g, abc, data:rel]
volumes: [./a:/a, ./b:/a/, ./c:/c, {type: tmpfs, target: /c}]
volumes: [{type: bind, source: a, target: /a/}, {type: volume, target: /z}, {type: image, source: a, target: /i}]
volumes: [{type: bind, source: ., target: /a, bind: {create_host_path: false}, read_only: "true", consistency: a}]
volumes: [{type: tmpfs, target: /a, tmpfs: {size: 1m, mode: 01777}}]
volumes: [{type: tmpfs, target: /b, tmpfs: {mode: "755"}}]
volumes: [{type: volume, source: data, target: /a, volume: {subpath: a, nocopy: true, labels: [a=b]}}]
volumes: [{type: bind, target: /a}]
volumes: [{type: bind, source: "", target: /a}]
volumes: [{type: volume, source: data}]
volumes: [{source: data, target: /a}]
volumes: [{type: bind, source: ., target: /a, content: text}]
volumes: [missing:/a]
volumes: [sub/folder:/a]
volumes: [":/a"]
volumes: ["./a:"]
volumes: ["./a:/b:ro:z"]
volumes: [""]
volumes: [/a], tmpfs: /a
tmpfs: ["/a:size=1m", /b, /b], dns: 1.1.1.1, dns_search: a, dns_opt: [a, a], cap_add: [A, B, A]
tmpfs: ["/a:size=1m", "/a:size=2m"]
dns: ["", 1.1.1.1]
security_opt: [a, a]
secrets: [key, {source: key, target: b, mode: 440}, {source: token, mode: "440", uid: "1"}, key]
configs: [site, {source: page, target: /a, mode: 0o440}, {source: site, target: /a}]
secrets: [{source: key, uid: 1}]
secrets: [missing]
configs: [missing]
networks: [front, back]
networks: {front: {}, back: {aliases: [a, a], ipv4_address: 10.0.0.2, priority: 1}, default: }
networks: []
networks: [front, front]
networks: [missing]
network_mode: host
network_mode: ""
network_mode: host, networks: [front]
network_mode: host, networks: []
network_mode: service:db, pid: service:db, ipc: shareable
network_mode: service:missing
links: [db:alias], external_links: [a:b]
volumes_from: [db:ro, container:a]
links: [db], depends_on: {db: {condition: service_healthy}}
depends_on: [db]
depends_on: [db, db]
depends_on: db
depends_on: [web]
depends_on: [missing]
depends_on: [debug]
depends_on: {debug: {condition: service_started, required: false}}
depends_on: {missing: {condition: service_started, required: false}}
depends_on: {db: {condition: service_completed_successfully, restart: "true", required: false}}
depends_on: {db: {restart: true}}
depends_on: {db: }
depends_on: {db: {condition: healthy}}
extra_hosts: ["b:::1", "a=[::2]", "a:1.1.1.1,2.2.2.2", host.docker.internal:host-gateway, "a.b:1.1.1.1"]
extra_hosts: {b: 1.1.1.1, a: ["::1", 2.2.2.2]}
extra_hosts: [a]
labels: [a, b=c, x-d=e], annotations: {a: , b: 1}, sysctls: [a=1]
ulimits: {a: 1, b: "2", c: -1, d: {soft: 1, hard: "2"}, e: 0}
ulimits: {a: {soft: 1}}
devices: [/a, /b:/c, a.com/gpu=1, /d:/e:r, {source: /f, target: /g}, /h:/c]
devices: [{source: /f}]
devices: ["/a:/b:r:x"]
gpus: all
gpus: [{driver: nvidia}, {count: 2, options: [a=b]}, {device_ids: ["0"]}]
gpus: [{count: 1, device_ids: ["0"]}]
gpus: 1
logging: {driver: a, options: {max-size: 10m, max-file: 3, b: }}
storage_opt: {size: 1G}
blkio_config: {weight: 1, weight_device: [{path: /a, weight: 2}], device_read_bps: [{path: /a, rate: 1mb}]}
build: .
build: ""
build: {}
build: https://example.com/a.git#main
build: {context: git@example.com:a.git, dockerfile: ../D, target: a, ssh: [default], shm_size: 1g, provenance: false}
build: {context: ~/a, args: [SET, UNSET, a=b], labels: {a: 1}, tags: [a, a], secrets: [key], no_cache: "true"}
build: {args: {UNSET: }, dockerfile_inline: FROM a, additional_contexts: [a=./b, c=docker-image://d], ulimits: {a: 1}}
build: {dockerfile: a, dockerfile_inline: b}
build: {additional_contexts: {a: "service:db"}}
build: {secrets: [missing]}
build: {platforms: [linux/arm64]}, platform: linux/amd64
deploy: {replicas: "2", mode: replicated, labels: [a=b], resources: {limits: {cpus: "0.50", memory: 1G, pids: 1}}}
deploy: {update_config: {parallelism: 0, delay: 0s, order: start-first}, restart_policy: {delay: 0s, max_attempts: 0}}
deploy: {resources: {reservations: {devices: [{capabilities: [gpu]}, {capabilities: [gpu], count: all}]}}}
deploy: {resources: {reservations: {devices: [{driver: nvidia}]}}}
deploy: {resources: {limits: {memory: 1000}}}
deploy: {replicas: -1}
deploy: {replicas: 2}, scale: 2
deploy: {replicas: 2}, scale: 3
deploy: {mode: global}, scale: 0
deploy: {replicas: 2}, container_name: one
deploy: {resources: {limits: {cpus: 1}}}, mem_limit: 1g
deploy: {resources: {limits: {memory: 1024m}}}, mem_limit: 1g
container_name: database
container_name: a
develop: {watch: [{path: ./a, action: sync, target: /a, ignore: b}, {path: ., action: rebuild}]}, build: .
develop: {watch: [{path: ./a, action: sync}]}
develop: {watch: [{path: ./a, action: rebuild}]}
develop: {watch: [{path: ./a, action: sync+exec, target: /a}]}
post_start: [{command: a b, environment: [SET, a=b]}], pre_stop: [{command: [a], user: root}], pre_start: [{command: a}]
post_start: [{user: a}]
models: [llm]
models: {llm: {endpoint_var: A}}
models: [missing]
provider: {type: a, options: {a: 1, b: [c, true]}}
pull_policy: if_not_present
pull_policy: every_12h
pull_policy: sometimes
profiles: []
x-windlass: {host: a}, healthcheck: {x-a: 1}
enviroment: {}
exclude_from_hc: true
"""

_FILES = (
    "",
    "# comment",
    "{}",
    "[a]",
    "text",
    "services:",
    "services: {}",
    "services: []",
    "services: {web: }",
    "services: {web: {}}",
    "services: {web: a}",
    "services: {web: {image: ''}}",
    "services: {a b: {image: a}}",
    "services: {2048: {image: a}}",
    "services: {A_b.c-D: {image: a}, x-a: {image: a}}",
    "services: {web: {profiles: [a]}}",
    "services: {web: {image: a, profiles: [a], volumes: [missing:/a], env_file: missing}}",
    "services: {web: {provider: {type: a}}}",
    "services: {a: {image: a, depends_on: [b]}, b: {image: a, links: [a]}}",
    "web: {image: a}",
    "version: '3.8'\nservices: {web: {image: a}}",
    "version: 3\nservices: {web: {image: a}}",
    "name: My.App_1\nservices: {web: {image: $COMPOSE_PROJECT_NAME}}",
    "name: _${UNSET:-x}\nservices: {}",
    "name: ''\nservices: {}",
    "name: $EMPTY\nservices: {}",
    "name: '...'\nservices: {}",
    "name: 1\nservices: {}",
    "x-a: {b: [1, 1.5, true, ~, $SET, yes, {c: ''}]}\nx-b:\nservices: {}",
    "services: {web: {image: a}}\nvolumes:",
    "services: {web: {image: a}}\n---\nservices: {web: {tty: true}}",
    "---\nservices: {web: {image: a}}\n...\n",
    "services: {web: {image: a}}\n---\n",
    "services:\n\tweb: {image: a}",
    "services: {web: {image: *missing}}",
    "x-a: &a.b/c a\nservices: {web: {image: *a.b/c }}",
    "%YAML 1.1\n---\nservices: {web: {image: a}}",
    "services:\n  web:\n    image:\ta\n    user: 'a'#b\n    hostname: \"\\e\\U0001F600\"",
    "services:\n  web:\n    image: a\n\t\n    ports: [\n  80\n]\n\t# comment",
    "services:\n  web:\n    image: a\n    command: [a?b, http://a/b?c=d, -a, a:b]",
    "services:\n  web:\n    image: a\n    command: [a:, b]",
    "x-a: &a {image: a, tty: true}\nservices: {web: {image: b, <<: *a}, db: {<<: *a, tty: false}, same: *a}",
    "x-a: &a {image: a}\nx-b: &b {image: b, user: b}\nservices: {web: {<<: [*a, *b]}}",
    "x-a: &a {image: a}\nx-b: &b {user: b}\nservices: {web: {<<: *a, <<: *b}}",
    "x-a: &a {A: 1}\nx-b: &b {<<: *a, B: 2}\nservices: {web: {image: a, environment: {<<: *b, A: }}}",
    "x-a: &a [A=1]\nservices: {web: {image: a, environment: {<<: *a}}}",
    "services:\n  web:\n    image: a\n    command: >\n      sh -c 'a\n      b'\n    entrypoint:\n    - |\n      a\n      b\n",
)

_RESOURCES = (
    "volumes: {a1: {name: b, driver: local, driver_opts: {o: bind, device: ./a, n: 1}, labels: [a=b]}}",
    "volumes: {a1: {driver_opts: {o: bind, device: ./a}}}",
    "volumes: {a1: {external: {name: b}}}",
    "volumes: {a1: {external: {name: b}, name: c}}",
    "volumes: {a1: {external: 'true', name: b}}",
    "volumes: {a1: {external: false, driver: a}}",
    "volumes: {a1: {external: true, driver: a}}",
    "volumes: {a1: {name: ''}}",
    "volumes: {a1: {size: 1}}",
    "volumes: [a1]",
    "networks: {a1: {external: true, driver: bridge}, default: {name: b}}",
    "networks: {a1: {external: {name: b}}}",
    "networks: {a1: {enable_ipv6: false, ipam: {driver: a, config: [{subnet: 10.0.0.0/24, gateway: 10.0.0.1}]}}}",
    "secrets: {a1: {external: true}}",
    "secrets: {a1: {file: ~/a, name: b}}",
    "secrets: {a1: {environment: UNSET}}",
    "secrets: {a1: {file: a, environment: SET}}",
    "secrets: {a1: {file: ''}}",
    "secrets: {a1: {driver: a}}",
    "secrets: {a1: {external: false}}",
    "secrets: {a1: {}}",
    "secrets: {a1: }",
    "configs: {a1: {environment: SET}}",
    "configs: {a1: {content: ''}}",
    "configs: {a1: {content: a, file: b}}",
    "configs: {a1: {external: true, name: b}}",
)

_REFERENCES = r"""
$SET ${SET} $SET.x ${SET}x $SETx $UNSET $$SET $$$SET $${SET} $ $1 $- $(a) a$
${UNSET:-a} ${EMPTY:-a} ${SET:-a} ${UNSET-a} ${EMPTY-a} ${SET-a} ${UNSET:-} ${UNSET:-a:-b} ${UNSET--}
${UNSET:+a} ${EMPTY:+a} ${SET:+a} ${UNSET+a} ${EMPTY+a} ${SET+$SET} ${SET:?a} ${EMPTY?a}
${UNSET:-${EMPTY:-${SET}}}/${UNSET:-$SET} ${SET:-${UNSET:?a}} ${UNSET:-$$a} ${UNSET:-$${a}}
${UNSET:-{"a": {"b": 1}}} ${UNSET:-a}b} ${SET:-{a}} ${UNSET:-a b?c+d}
${UNSET:-{}} ${SET}
${SET:-{}}
${UNSET:-{{a}}} x
${UNSET:-{a}
${UNSET:?give it}
${EMPTY:?}
${UNSET?}
${}
${SET
${SET:-a
${1}
${ SET}
${SET:a}
${SET:=a}
${SET/a/b}
${a.b}
"""


def cases():
    others = "db: {image: b, container_name: database}, debug: {image: c, profiles: [debug]}"
    for keys in _SERVICE_KEYS.strip().splitlines():
        yield Case({"compose.yaml": f"services: {{{others}, web: {{image: a, {keys} }}}}{_DECLARED}"})
    for text in _FILES:
        yield Case({"compose.yaml": text})
    for declaration in _RESOURCES:
        kind = declaration.partition(":")[0]
        use = "a1:/a" if kind == "volumes" else "a1"
        yield Case({"compose.yaml": f"services: {{web: {{image: a, {kind}: [{use}]}}}}\n{declaration}"})
    for text in (*_REFERENCES.strip().splitlines(), "${UNSET:-a\n\n  b}"):
        yield Case({"compose.yaml": f"services: {{}}\nx-text: '{text}'"})

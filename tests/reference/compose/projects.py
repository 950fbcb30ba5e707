"""Cases with several files: variables, overrides, `extends`, `include`, profiles and the project's name."""

from tests.reference.compose.verdicts import Case

_ENV_FILES = (
    "A=1\nB = 2 \n  C=3\nexport D=4\nE: 5\nF=\nexported=6\n\n# comment\nG.h-i[0]=7\nA=8\nÄ=ü",
    "A=a #b\nB=a#b\nC=#a\nD= #a\nE='a #b' #c\nF=\"a\"#b\nG=a\t#b\nH=a b  c\nI=a=b:c\nJ=a'b\"",
    "A='$SET \\n \\' \\\\ \\\"'\nB=\"$SET \\$SET $$ \\n \\t \\\" \\' \\\\ \\x \\0101 \\01 \\c\"\nC=\\n\\$SET$$",
    "A=\"a\nb\"\nB='c\n\nd'\nC=`e`",
    "A=1\nB=${A}2\nC=${UNSET:-$B}\nSET=own\nD=$SET\nE=$LATER\nLATER=1\nF=$OWN\nOWN=file",
    "SET\nUNSET\nEMPTY\nA=1\n",
    "A=1\nSET",
    "A=1\r\nB='2'\r\nSET\r\n",
    "\ufeffA=1",
    "A='1' B=2",
    "A='1'x\n",
    "A=${UNSET:?give it}",
    "A=${",
    "A B=1",
    "A/B=1",
    "A='open\nB=1",
    "=1",
    "export\tA=1\nexport=2",
    "",
)

# A service in compose.yaml, and the same service in compose.override.yaml.
_OVERRIDES = (
    ("user: a, tty: true, command: a b, entrypoint: [a]", "user: b, tty: false, command: [c], entrypoint: "),
    ("user: a, ports: [80], labels: [a=b], healthcheck: {retries: 1}", "user: , ports: , labels: , healthcheck: "),
    ("user: a", "ports: "),
    ("environment: [A=1, B=2, C=3]", "environment: {B: 4, C: , D: 5}"),
    ("environment: {A: 1}, labels: {a: b}, sysctls: [a=1]", "environment: [A], labels: [c], sysctls: {a: 2}"),
    ("ports: [80:80, 81:81, 82]", "ports: [8080:80, {target: 81, published: '81', name: a}, 82]"),
    ("ports: [81:81]", "ports: [{target: 81, published: 81}]"),
    ("volumes: [./a:/a, ./b:/b:ro]", "volumes: [./c:/b, ./a:/d]"),
    ("dns: a, tmpfs: /a, cap_add: [A], expose: [1]", "dns: [b, a], tmpfs: /b, cap_add: [A, B], expose: ['1', 2]"),
    ("security_opt: [a], group_add: [a]", "security_opt: [a, b], group_add: [b, a]"),
    ("extra_hosts: [a=1.1.1.1, b=1.1.1.1]", "extra_hosts: {a: 2.2.2.2, b: 1.1.1.1}"),
    ("healthcheck: {test: [CMD, a], retries: 1}", "healthcheck: {test: b, interval: 1s}"),
    ("logging: {driver: a, options: {a: b}}", "logging: {driver: b, options: {c: d}}"),
    ("logging: {driver: a, options: {a: b}}", "logging: {options: {c: d}}"),
    ("ulimits: {a: 1, b: {soft: 1, hard: 2}, c: 1}", "ulimits: {a: {soft: 1, hard: 2}, b: 3}"),
    ("build: ./a", "build: {target: b, args: [A=1]}"),
    ("build: {context: a, args: {A: 1}, cache_from: [a]}", "build: {args: [B=2], cache_from: [a, b]}"),
    ("build: {dockerfile: a}", "build: b"),
    ("depends_on: {db: {condition: service_healthy, required: false}}", "depends_on: [db]"),
    ("depends_on: {db: {condition: service_healthy, required: false}}", "depends_on: {db: {restart: true}}"),
    ("networks: {default: {aliases: [a]}}", "networks: [default]"),
    ("networks: [default]", "networks: {default: {aliases: [b]}}"),
    ("devices: [/a:/b], post_start: [{command: a}]", "devices: [/c:/b], post_start: [{command: b}]"),
    ("deploy: {resources: {limits: {cpus: 1}}}", "deploy: {resources: {limits: {memory: 1g}}, replicas: 2}"),
    (
        "ports: [80], user: a, build: ., labels: [a=b]",
        "ports: !reset [], user: !reset , build: !reset null, labels: !reset {}",
    ),
    ("ports: [80], environment: {A: 1}", "ports: !override [81], environment: !override {B: 2}"),
    ("environment: {A: 1, B: 2}", "environment: {A: !reset null, B: !override 3}"),
    ("environment: [A=1, B=2]", "environment: {A: !reset null}"),
    ("depends_on: [db], networks: [default]", "depends_on: {db: !reset null}, networks: !reset []"),
    ("ports: [80, 81]", "ports: [!reset 80, 82]"),
    ("ports: !override [80], user: !reset a", "tty: !override true"),
    ("profiles: [a]", "profiles: !reset []"),
    ("user: a", "image: !reset null"),
    ("user: a", "ports: 80"),
)


def _web(keys, others=""):
    return f"services: {{web: {{image: a, {keys} }}, {others}}}\n"


def _variables():
    for text in _ENV_FILES:
        yield Case({"compose.yaml": _web("env_file: a.env, environment: {OWN: own}"), "a.env": text})
    files = {"a.env": "A=1\nB=1\nC=1", "sub/b.env": "B=${A}2\nC=2\nD=$DOT", ".env": "DOT=dot\nSET=dot\nE=$SET"}
    for keys in (
        "env_file: [a.env, sub/b.env], environment: {C: 3, A: , DOT: , E: }",
        "env_file: [{path: missing, required: false}, {path: a.env, required: 'true'}]",
        "env_file: [a.env, sub/b.env, a.env]",
        "env_file: missing",
        "env_file: [{path: a.env, format: other}]",
        "env_file: [{required: true}]",
        "label_file: [a.env, sub/b.env], labels: {C: 3}",
        "label_file: missing",
        "user: $DOT $SET $E",
    ):
        yield Case(files | {"compose.yaml": _web(keys)})
    raw = "A='$SET' #a\n  B= \"b\" \n#c\nSET\nUNSET\n"
    yield Case({"compose.yaml": _web("env_file: [{path: a.env, format: raw}]"), "a.env": raw})
    files["compose.yaml"] = _web("user: $DOT/$A/$B")
    yield Case(files, options={"env-file": ["a.env", "sub/b.env"]})
    yield Case(files, options={"env-file": ["missing"]})
    yield Case(files, {"COMPOSE_ENV_FILES": "a.env,sub/b.env"})
    yield Case(files, {"COMPOSE_DISABLE_ENV_FILE": "true"})
    yield Case(files | {".env": "A B=1"})
    files = {"sub/c.yaml": _web("user: $A/$B, build: ."), ".env": "A=1\nB=1", "sub/.env": "A=2"}
    yield Case(files, options={"file": ["sub/c.yaml"]})


def _overrides():
    for base, override in _OVERRIDES:
        main = _web(base, "db: {image: b}")
        yield Case({"compose.yaml": main, "compose.override.yaml": f"services: {{web: {{{override} }}}}"})
    main = _web("networks: [n], volumes: [v1:/v]", "db: {image: b}") + (
        "networks: {n: {labels: [a=b], ipam: {config: [{subnet: 10.0.0.0/24, gateway: 10.0.0.1}]}}}\n"
        "volumes: {v1: }\nx-a: {b: [1], c: 1}"
    )
    for override in (
        "",
        "{}",
        "services:",
        "services: {web: }",
        "services: {db: !reset null}",
        "services: {web: !override {image: b}}",
        "services: !override {other: {image: b}}",
        "x-b: &b {ports: !override [1], volumes: !reset []}\nservices: {web: {<<: *b}, db: *b}",
        "volumes: {v1: {name: a}}\nnetworks: {n: {labels: {c: d}}}\nx-a: {b: [2], d: 2}\nname: other",
        "networks: {n: {ipam: {config: [{subnet: 10.0.0.0/24, ip_range: 10.0.0.0/25}]}}}",
        "networks: {n: {ipam: {config: [{subnet: 10.1.0.0/24}]}}}",
    ):
        yield Case({"compose.yaml": main, "compose.override.yaml": override})
    files = {
        "docker-compose.yml": _web("user: a"),
        "docker-compose.override.yml": _web("user: b"),
        "sub/more.yaml": _web("volumes: [./a:/a], build: ."),
    }
    yield Case(files)
    yield Case(files | {"compose.yml": _web("tty: true")})
    yield Case(files, options={"file": ["docker-compose.yml"]})
    yield Case(files, options={"file": ["docker-compose.yml", "sub/more.yaml"]})
    yield Case(files, options={"file": ["sub/more.yaml", "docker-compose.yml"]})
    yield Case(files | {".env": "COMPOSE_FILE=docker-compose.yml:sub/more.yaml"})


def _extends():
    base = "base: {image: b, user: a, ports: [80], environment: [A=1], depends_on: [db], profiles: [p]}, db: {image: c}"
    for keys in (
        "extends: base, profiles: !reset []",
        "extends: {service: base}, ports: [81, 80], environment: {B: 2}, user: b",
        "extends: base, ports: !override [81], user: !reset null",
        "extends: web",
        "extends: missing",
        "extends: {file: compose.yaml, service: db}",
        "extends: {file: missing.yaml, service: db}",
        "extends: {file: compose.yaml}",
        "extends: {service: db, file: ''}",
    ):
        yield Case({"compose.yaml": _web(keys, base)}, {"COMPOSE_PROFILES": "p"})
    files = {
        "sub/base.yaml": """
unknown: 1
services:
  paths: {build: ./a, volumes: [./b:/b], env_file: a.env, user: $SET}
  context: {build: {target: a}}
  chained: {extends: paths, tty: true}
  outer: {extends: {file: ../other/c.yaml, service: c}}
  partial: {environment: {A: 1}}
  cycle: {extends: {file: ../compose.yaml, service: web}}
  dependent: {depends_on: [paths]}
""",
        "sub/a.env": "A=1",
        "other/c.yaml": "services: {c: {volumes: [./c:/c]}}",
    }
    for name in ("paths", "context", "chained", "outer", "partial", "cycle", "dependent", "missing"):
        yield Case(files | {"compose.yaml": _web(f"extends: {{file: sub/base.yaml, service: {name}}}")})
    yield Case({"compose.yaml": _web("user: a"), "compose.override.yaml": "services: {b: {extends: web}}"})
    yield Case(
        {"compose.yaml": _web("extends: b", "b: {image: b}"), "compose.override.yaml": "services: {b: {tty: true}}"}
    )


def _includes():
    files = {
        "sub/db.yaml": """
name: other
x-a: 1
services:
  db: {build: {target: a}, volumes: [./a:/a, data:/d], user: $A/$B/$SET, environment: [A], secrets: [key], ports: [1]}
volumes: {data: }
secrets: {key: {file: key.txt}}
""",
        "sub/more.yaml": "services: {db: {tty: true}}",
        "sub/nested.yaml": "include: [db.yaml]",
        "sub/cycle.yaml": "include: [../compose.yaml]",
        "sub/.env": "A=sub\nB=sub\nSET=sub",
        "other.env": "A=other",
        ".env": "B=main",
    }
    for text in (
        "include: [sub/db.yaml]\n" + _web("depends_on: [db], user: $A"),
        "include: [sub/nested.yaml]",
        "include: [sub/nested.yaml, sub/db.yaml]",
        "include: [{path: [sub/db.yaml, sub/more.yaml], env_file: other.env}]",
        "include: [{path: sub/db.yaml, project_directory: .}]",
        "include: [{path: sub/db.yaml, env_file: missing}]",
        "include: [sub/db.yaml, sub/more.yaml]",
        "include: [sub/db.yaml]\nservices: {db: {user: b, ports: [2]}}",
        "include: [sub/db.yaml]\nservices: {db: {ports: !override [2]}}",
        "include: [sub/db.yaml]\n" + _web("extends: db"),
        "include: [sub/cycle.yaml]",
        "include: [missing.yaml]",
        "include: sub/db.yaml",
        "include: []\n" + _web(""),
    ):
        yield Case(files | {"compose.yaml": text})
    yield Case(files | {"compose.yaml": "include: [sub/db.yaml]", "compose.override.yaml": files["sub/more.yaml"]})


def _profiles_and_names():
    others = "a: {image: a, profiles: [a], volumes: [v1:/v]}, b: {image: b, profiles: [b, c], depends_on: [a]}"
    files = {"compose.yaml": "name: written\nvolumes: {v1: }\n" + _web("user: $COMPOSE_PROJECT_NAME", others)}
    for profiles in (["a"], ["b"], ["a", "c"], ["*"], ["unknown"]):
        yield Case(files, options={"profile": profiles})
    yield Case(files, {"COMPOSE_PROFILES": "a, b"})
    yield Case(files, {"COMPOSE_PROFILES": "b"}, {"profile": ["a"]})
    yield Case(files | {".env": "COMPOSE_PROFILES=a\nCOMPOSE_PROJECT_NAME=dot"})
    yield Case(files, {"COMPOSE_PROJECT_NAME": "variable"}, {"project-name": ["option"]})
    yield Case(files, {"COMPOSE_PROJECT_NAME": "Not Valid"})
    yield Case(files, {"COMPOSE_PROJECT_NAME": ""})
    yield Case(files, options={"project-name": ["Upper"]})
    for directory in ("_My App.2", "..."):
        yield Case({f"{directory}/c.yaml": _web("")}, options={"file": [f"{directory}/c.yaml"]})


def cases():
    for group in (_variables, _overrides, _extends, _includes, _profiles_and_names):
        yield from group()

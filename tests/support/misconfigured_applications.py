"""Pods that crash or hang because of their settings, each with the change that the diagnosis advises. For busybox:local."""

import base64
from typing import NamedTuple

from tests.support.broken_applications import app, probe
from tests.support.containers import RUN
from tests.support.workloads import core, service

WORKS = f"echo works; {RUN}"
SERVE = "echo ok > /tmp/index.html; httpd -p {} -h /tmp"
SECRET_HOST, PASSWORD = "vault-of-ours", "hunter2"
TO_DNS = {"ports": [{"port": 53, "protocol": "UDP"}, {"port": 53, "protocol": "TCP"}]}
TO_DATABASE_PODS = {"ports": [{"port": 8080}]}


class Mistake(NamedTuple):
    """`says` must be in the cause or, for a line with a label such as `log: `, in the evidence, and `advises` in the fix. `fixed` follows that advice, and then logs "works"."""

    says: str
    advises: str
    broken: dict
    fixed: dict
    also: tuple = ()
    """Other objects that the fix applies."""


def pod(name, script="true", pod_spec=None, **container):
    """Return a pod that works if its script succeeds."""
    return app(name, f"set -e\n{script}\n{WORKS}", kind="Pod", pod_spec=pod_spec, **container)


def mistake(name, says, advises, script="true", *, both=None, wrong=None, right=None, also=()):
    versions = [{"script": script, **(both or {}), **(options or {})} for options in (wrong, right)]
    return Mistake(says, advises, pod(name, **versions[0]), pod(f"{name}-fixed", **versions[1]), tuple(also))


def env(**values):
    return {
        "env": [
            {"name": name, **(value if isinstance(value, dict) else {"value": value})} for name, value in values.items()
        ]
    }


def secret(key):
    return {"valueFrom": {"secretKeyRef": {"name": "login", "key": key}}}


def mount(path, source, pod_spec=None, **options):
    spec = {"volumes": [{"name": "v", **source}], **(pod_spec or {})}
    return {"volumeMounts": [{"name": "v", "mountPath": path, **options}], "pod_spec": spec}


def files(**options):
    return {"configMap": {"name": "files", **options}}


def other(name, script, **options):
    return {"name": name, "image": "busybox:local", "command": ["sh", "-c", script], **options}


def security(**context):
    return {"securityContext": context}


def spec(**fields):
    return {"pod_spec": fields}


def policy(name, selected, direction, *rules):
    body = {
        "podSelector": {"matchLabels": {"app": selected}},
        "policyTypes": [direction.capitalize()],
        direction: list(rules),
    }
    return core("NetworkPolicy", name, apiVersion="networking.k8s.io/v1", spec=body)


def database(name, port=5432, target=8080, address=None):
    """Return a server and its Service."""
    ports = [{"port": port, "targetPort": target}]
    return [pod(name, SERVE.format(address or target)), service(name, ports=ports)]


def checking(url):
    """Return the startup probe that a Compose `healthcheck` becomes."""
    command = ["wget", "-qO-", url]
    return {
        "startupProbe": {
            "exec": {"command": command},
            "periodSeconds": 3,
            "timeoutSeconds": 30,
            "failureThreshold": 600,
        }
    }


def fetch(address):
    return f"busybox timeout 20 nc -w 2 {address.replace(':', ' ')} </dev/null"


EMPTY, USER = {"emptyDir": {}}, security(runAsUser=1000)
SCRIPT = f"#!/bin/sh\n{WORKS}\n"
FILES = {
    "run.sh": SCRIPT,
    "windows.sh": SCRIPT.replace("\n", "\r\n"),
    "bash.sh": SCRIPT.replace("/sh", "/bash"),
    "bare.sh": WORKS,
    "app.conf": "a=1\n",
    "bad.sh": "if true; then\n",
}
LOGIN = {"echoed": f"{PASSWORD}\n", "printed": PASSWORD, "twice": base64.b64encode(PASSWORD.encode()).decode()}
LOGIN |= {"url": f"http://admin:{PASSWORD}@{SECRET_HOST}:5432/", "right-url": "http://postgres:5432/"}
LOG_IN = '[ "$DB_PASSWORD" = "$(echo aHVudGVyMg== | busybox base64 -d)" ] || { echo "FATAL: password authentication failed"; exit 1; }'
TO_DATABASE = fetch("$DB_HOST:5432")
WRITER = other("prepare", "mkdir -p /work; echo 1 > /work/seed")
MOUNTED = [{"name": "v", "mountPath": "/work"}]


def shared():
    """Return the healthy objects that the pods refer to."""
    return [
        core("ConfigMap", "files", data=FILES),
        core("ConfigMap", "settings", data={"QUEUE_NAME": "jobs"}),
        core("Secret", "login", stringData=LOGIN),
        *database("postgres"),
        *database("guarded", 6000),
        policy("guard", "guarded", "ingress", {"from": [{"podSelector": {"matchLabels": {"app": "trusted"}}}]}),
        policy("no-egress", "locked-in", "egress", TO_DNS),
        policy("egress", "locked-in-fixed", "egress", TO_DNS, TO_DATABASE_PODS),
        policy("no-dns", "nameless", "egress", TO_DATABASE_PODS),
        policy("dns", "nameless-fixed", "egress", TO_DNS, TO_DATABASE_PODS),
        pod("cache", SERVE.format(8080)),
        service("cache", ports=[{"port": 6379, "targetPort": 8080}], app="cash"),
    ]


# fmt: off
def mistakes(elsewhere):
    """Return the mistakes. The namespace `elsewhere` has the Service `billing`."""
    return [*COMMANDS, *STORAGE, *VARIABLES, *NETWORK, *RUNNING,
            mistake("namespace", 'there is no Service "billing"', f'"billing.{elsewhere}"', TO_DATABASE,
                    wrong=env(DB_HOST="billing"), right=env(DB_HOST=f"billing.{elsewhere}"))]


def running(script, **options):
    return {"command": [f"/s/{script}"], **mount("/s", files(**({"defaultMode": 0o755} | options)))}


COMMANDS = [
    mistake("mode", "in volume v is not executable", "defaultMode: 0755",
            wrong=running("run.sh", defaultMode=0o644), right=running("run.sh")),
    mistake("crlf", "Windows line endings", "LF line endings", wrong=running("windows.sh"), right=running("run.sh")),
    mistake("interpreter", '"/bin/bash", which the image does not have', "#!/bin/sh",
            wrong=running("bash.sh"), right=running("run.sh")),
    mistake("shebang", "does not begin with a `#!` line", "#!/bin/sh", wrong=running("bare.sh"), right=running("run.sh")),
    mistake("syntax", "log: /s/bad.sh: line", "Fix the error in its log",
            wrong=running("run.sh") | {"command": ["sh", "/s/bad.sh"]}, right=running("run.sh")),
    mistake("covered", 'which is mounted at "/bin"', "another path", both={"command": ["/bin/sh", "-c", WORKS]},
            wrong=mount("/bin", files()), right=mount("/scripts", files())),
    mistake("split", "`sh -c` runs only the item that follows it", "Join the items",
            wrong={"command": ["sh", "-c"], "args": ["echo", "works;", RUN]}),
    mistake("folded", "joined into one command", "`|` instead of `>`", wrong={"command": ["sh", "-c", "echo works sleep 3600\n"]}),
    mistake("one-item", "is a whole command line", "in a shell", wrong={"command": ["sleep 3600"]}),
    mistake("no-dash-c", "takes the command line as a file's name", "`-c`", wrong={"command": ["sh", WORKS]}),
    mistake("no-bash", "the image has no bash", "Use `sh`", wrong={"command": ["/bin/bash", "-c", WORKS]}),
    mistake("no-program", 'it finds no program "curl"', "Correct the name", wrong={"script": "curl -V"}),
    mistake("only-options", '"-c" is taken as the program', "Put the program first",
            wrong={"command": None, "args": ["-c", WORKS]}, right={"command": None, "args": ["sh", "-c", WORKS]}),
    mistake("no-command", "it only starts a shell", "Set `command`", wrong={"command": None}),
    mistake("daemon", "httpd moves to the background", "`-f`", wrong={"command": ["httpd", "-p", "8080"]},
            right={"command": ["sh", "-c", "echo works; httpd -f -p 8080"]}),
    mistake("no-shell", "$PORT in it is not replaced", "`$(PORT)`", both=env(PORT="8080"),
            wrong={"command": ["httpd", "-f", "-p", "$PORT"]}, right={"script": "httpd -p $(PORT)"}),
    mistake("unit", "memory limit of 512m: m means thousandths", "Did you mean 512Mi?",
            wrong={"resources": {"limits": {"memory": "512m"}}}, right={"resources": {"limits": {"memory": "512Mi"}}}),
    mistake("hook", "its `postStart` hook fails", "Correct the hook",
            wrong={"lifecycle": {"postStart": {"exec": {"command": ["false"]}}}},
            right={"lifecycle": {"postStart": {"exec": {"command": ["true"]}}}}),
]
STORAGE = [
    mistake("read-only", "`readOnlyRootFilesystem` is set", '`emptyDir` volume at "/tmp"', "echo 1 > /tmp/pid",
            both=security(readOnlyRootFilesystem=True), right=mount("/tmp", EMPTY)),
    mistake("read-only-mount", "volume v is mounted read-only", "Remove `readOnly`", "mkdir /data/db",
            wrong=mount("/data", EMPTY, readOnly=True), right=mount("/data", EMPTY)),
    mistake("writes-config", "are always read-only", "mount an `emptyDir` there", "echo b=2 >> /etc/app/app.conf",
            wrong=mount("/etc/app", files()), right=mount("/etc/app", EMPTY)),
    mistake("user", 'user 1000, who has no access to "/etc/app.pid"', "`runAsUser`", "echo 1 > /etc/app.pid",
            wrong=USER, right=security(runAsUser=0)),
    mistake("closed-file", "has the mode 0400", "fsGroup", "cat /c/app.conf", both=USER,
            wrong=mount("/c", files(defaultMode=0o400)), right=mount("/c", files(defaultMode=0o400), security(fsGroup=1000))),
    mistake("capability", "capability CHOWN, which `capabilities.drop` removes", "add: [CHOWN]", "chown 999 /tmp",
            wrong=security(capabilities={"drop": ["ALL"]}), right=security(capabilities={"drop": ["ALL"], "add": ["CHOWN"]})),
    mistake("key", 'the file in volume v is named "app.conf"', "use that name", both=mount("/c", files()),
            wrong={"script": "cat /c/app.cnf"}, right={"script": "cat /c/app.conf"}),
    mistake("mount-path", 'the file is "/config/app.conf"', "`mountPath`", "cat /etc/app/app.conf",
            wrong=mount("/config", files()), right=mount("/etc/app", files())),
    mistake("no-sub-path", "is mounted as a directory", "`subPath: app.conf`", "cat /etc/app.conf",
            wrong=mount("/etc/app.conf", files()), right=mount("/etc/app.conf", files(), subPath="app.conf")),
    mistake("sub-path", 'has no file "ap.conf"', 'Did you mean "app.conf"?', "cat /etc/app.conf",
            wrong=mount("/etc/app.conf", files(), subPath="ap.conf"), right=mount("/etc/app.conf", files(), subPath="app.conf")),
    mistake("not-mounted", "does not mount volume v", "`volumeMounts`", "cat /c/app.conf",
            both=mount("/c", files()), wrong={"volumeMounts": []}),
    mistake("not-shared", 'init container prepare uses "/work" without volume v', "in both containers", "cat /work/seed",
            wrong=mount("/work", EMPTY, {"initContainers": [WRITER]}),
            right=mount("/work", EMPTY, {"initContainers": [WRITER | {"volumeMounts": MOUNTED}]})),
    mistake("full", "full at its `sizeLimit` of 1Mi", "Raise the limit", "busybox dd if=/dev/zero of=/d/f bs=1M count=2 || { rm /d/f; exit 1; }",
            wrong=mount("/d", {"emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}}),
            right=mount("/d", {"emptyDir": {"medium": "Memory", "sizeLimit": "4Mi"}})),
    mistake("token", "token of its ServiceAccount, which is not mounted", "automountServiceAccountToken: true",
            "ls /var/run/secrets/kubernetes.io/serviceaccount/token", right=spec(automountServiceAccountToken=True)),
]
VARIABLES = [
    mistake("misnamed", "only the similar variable DATABSE_URL", "Rename", ": ${DATABASE_URL:?}",
            wrong=env(DATABSE_URL="x"), right=env(DATABASE_URL="x")),
    mistake("not-imported", "ConfigMap settings has that key", "`envFrom`", "set -u; echo $QUEUE_NAME",
            right={"envFrom": [{"configMapRef": {"name": "settings"}}]}),
    mistake("order", "$(DB_HOST), which comes later", "Define DB_HOST before it", 'wget -qO- "$URL"',
            wrong=env(URL="http://$(DB_HOST):5432/", DB_HOST="postgres"), right=env(DB_HOST="postgres", URL="http://$(DB_HOST):5432/")),
    mistake("link", "Service postgres sets the variable POSTGRES_PORT", "enableServiceLinks: false",
            fetch("postgres:${POSTGRES_PORT-5432}"), right=spec(enableServiceLinks=False)),
    mistake("newline", "DB_PASSWORD from Secret login has a newline", "printf", LOG_IN,
            wrong=env(DB_PASSWORD=secret("echoed")), right=env(DB_PASSWORD=secret("printed"))),
    mistake("twice", "probably because the variable DB_PASSWORD from Secret login is still base64", "only once", LOG_IN,
            wrong=env(DB_PASSWORD=secret("twice")), right=env(DB_PASSWORD=secret("printed"))),
    mistake("secret-host", f'there is no Service "{SECRET_HOST}"', "variable URL from Secret login", 'echo "$URL"; wget -qO- "$URL"',
            wrong=env(URL=secret("url")), right=env(URL=secret("right-url"))),
]
NETWORK = [
    mistake("localhost", 'the pod itself, while Service "postgres" has port 5432', "variable DB_HOST", TO_DATABASE,
            wrong=env(DB_HOST="localhost"), right=env(DB_HOST="postgres")),
    mistake("typo", 'no Service "postgers"', 'Did you mean "postgres"?', TO_DATABASE,
            wrong=env(DB_HOST="postgers"), right=env(DB_HOST="postgres")),
    mistake("status", "log: wget: server returned error: HTTP/1.1 404", "Fix the error in its log", 'wget -qO- "$URL"',
            wrong=env(URL="http://postgres:5432/v2"), right=env(URL="http://postgres:5432/")),
    mistake("target-port", 'Service "postgres" has no port 8080', "5432",
            wrong={"script": fetch("postgres:8080")}, right={"script": fetch("postgres:5432")}),
    mistake("no-endpoints", 'Service "cache" has no pod', "`selector`", fetch("cache:6379"),
            also=[service("cache", ports=[{"port": 6379, "targetPort": 8080}])]),
    mistake("locked-in", "NetworkPolicy no-egress does not let it connect", "port 8080", fetch("postgres:5432")),
    mistake("nameless", "NetworkPolicy no-dns blocks its DNS queries", "port 53", fetch("postgres:5432")),
    mistake("locked-out", "NetworkPolicy guard does not let the pods", "`ingress` rule", fetch("guarded:6000"),
            also=[policy("welcome", "guarded", "ingress", {"from": [{"podSelector": {"matchLabels": {"app": "locked-out-fixed"}}}]})]),
    mistake("same-port", "container proxy in the same pod also uses port 8080", "another port",
            both=spec(initContainers=[other("proxy", f"httpd -p 8080; {RUN}", restartPolicy="Always", startupProbe={"tcpSocket": {"port": 8080}, "periodSeconds": 1, "failureThreshold": 99})]),
            wrong={"script": "httpd -p 8080"}, right={"script": "httpd -p 8081"}),
]
RUNNING = [
    mistake("workers", "runs, but the kernel kills processes in it for lack of memory", "`resources.limits.memory`",
            "busybox dd if=/dev/zero of=/dev/null bs=40M count=1 || echo worker was killed",
            wrong={"resources": {"limits": {"memory": "16Mi"}}}, right={"resources": {"limits": {"memory": "128Mi"}}}),
    mistake("probe-response", "response: 404 Not Found", "`path`", SERVE.format(8080),
            wrong={"startupProbe": probe(path="/up", failureThreshold=600)}, right={"startupProbe": probe(failureThreshold=600)}),
    mistake("probe-command", "because nothing listens on port 18081", "listens: 8080", SERVE.format(8080),
            wrong=checking("http://127.0.0.1:18081/"), right=checking("http://127.0.0.1:8080/")),
    mistake("waits", 'has not finished, because there is no Service "postgress"', 'Did you mean "postgres"?',
            wrong=spec(initContainers=[other("wait", f"until {fetch('postgress:5432')}; do sleep 2; done")]),
            right=spec(initContainers=[other("wait", f"until {fetch('postgres:5432')}; do sleep 2; done")])),
    mistake("init-server", "probably because it is a server", "`restartPolicy: Always`",
            wrong=spec(initContainers=[other("proxy", f"httpd -p 8080; {RUN}")]),
            right=spec(initContainers=[other("proxy", f"httpd -p 8080; {RUN}", restartPolicy="Always")])),
    mistake("retries", 'keeps logging an error, because it connects to "localhost"', '"postgres"', f"until {TO_DATABASE}; do sleep 3; done",
            wrong=env(DB_HOST="localhost"), right=env(DB_HOST="postgres")),
    mistake("probe-program", 'runs "curl", which is not found', "`httpGet`", SERVE.format(8080),
            wrong={"readinessProbe": {"exec": {"command": ["curl", "localhost:8080"]}, "periodSeconds": 3}}, right={"readinessProbe": probe()}),
    mistake("sidecar", "cannot complete while sql-proxy runs", "`initContainers`, with `restartPolicy: Always`",
            wrong=spec(restartPolicy="Never", containers=[other("main", "true"), other("sql-proxy", RUN)]),
            right=spec(restartPolicy="Never", containers=[other("main", "echo works")], initContainers=[other("sql-proxy", RUN, restartPolicy="Always")])),
]
# fmt: on

"""The same mistakes in the words of different programs and runtimes. tests/e2e/test_diagnosis_causes.py has busybox's."""

import pytest

from tests.support.misconfigured_applications import env, mount, policy, security
from tests.support.workloads import core, service

CONFIG = core("ConfigMap", "files", data={"app.yaml": "a: 1", "run.sh": "#!/bin/sh\n"})
FILES = {"configMap": {"name": "files"}}


def lines(text):
    return pytest.mark.parametrize("log", text.strip().splitlines(), ids=lambda line: line[:40])


@lines("""
dial tcp: lookup dbs on 10.96.0.10:53: no such host
{"level":"fatal","ts":"2026-01-01T10:20:30Z","caller":"app/main.go:31","error":"dial tcp: lookup dbs: no such host"}
Error: getaddrinfo ENOTFOUND dbs
Caused by: java.net.UnknownHostException: dbs
psycopg2.OperationalError: could not translate host name "dbs" to address: Name or service not known
HTTPConnectionPool(host='dbs', port=80): Max retries exceeded (Failed to establish a new connection: [Errno -3] Temporary failure in name resolution)
redis.exceptions.ConnectionError: Error -2 connecting to dbs:6379. Name or service not known.
2026/01/01 10:20:30 [emerg] 1#1: host not found in upstream "dbs" in /etc/nginx/conf.d/default.conf:12
ERROR 2005 (HY000): Unknown MySQL server host 'dbs' (-2)
PDOException: php_network_getaddresses: getaddrinfo for dbs failed: Name or service not known in /app/index.php:3
Failed to open TCP connection to dbs:80 (getaddrinfo: Name or service not known) (SocketError)
curl: (6) Could not resolve host: dbs
** server can't find dbs.shop.svc.cluster.local: NXDOMAIN
""")
def test_a_misspelled_host(crash, log):
    problem = crash(log, **env(DB_HOST="dbs"))
    assert problem.cause.endswith(', because there is no Service "dbs" in namespace shop.')
    assert problem.fix.startswith('Did you mean "db"?')


@lines("""
dial tcp [::1]:5432: connect: connection refused
Error: connect ECONNREFUSED 127.0.0.1:5432
Error: connect ECONNREFUSED ::1:5432
org.postgresql.util.PSQLException: Connection to localhost:5432 refused. Check that the hostname and port are correct
Connection refused: localhost/127.0.0.1:5432
connection to server at "localhost" (::1), port 5432 failed: Connection refused
ERROR 2003 (HY000): Can't connect to MySQL server on '127.0.0.1:5432' (111)
Could not connect to Redis at 127.0.0.1:5432: Connection refused
Connection refused - connect(2) for "localhost" port 5432 (Errno::ECONNREFUSED)
curl: (7) Failed to connect to localhost port 5432 after 0 ms: Couldn't connect to server
""")
def test_localhost_instead_of_a_service(crash, log):
    problem = crash(log, **env(DATABASE_URL="postgres://app@localhost/shop"))
    assert "probably" not in problem.cause
    assert problem.fix == 'Use the host "db" in the variable DATABASE_URL.'


@lines("""
OSError: [Errno 30] Read-only file system: '/var/cache/app/x'
panic: open /var/cache/app/x: read-only file system
Error: EROFS: read-only file system, mkdir '/var/cache/app/x'
java.io.FileNotFoundException: /var/cache/app/x (Read-only file system)
/app/a.rb:1:in `initialize': Read-only file system @ rb_sysopen - /var/cache/app/x (Errno::EROFS)
PHP Warning:  fopen(/var/cache/app/x): Failed to open stream: Read-only file system in /app/index.php on line 3
nginx: [emerg] mkdir() "/var/cache/app/x" failed (30: Read-only file system)
FATAL:  could not create lock file "/var/cache/app/x": Read-only file system
/entrypoint.sh: line 3: /var/cache/app/x: Read-only file system
""")
def test_a_read_only_root(crash, log):
    assert 'volume at "/var/cache/app"' in crash(log, **security(readOnlyRootFilesystem=True)).fix


@lines("""
FileNotFoundError: [Errno 2] No such file or directory: '/etc/app/app.yaml'
Error: ENOENT: no such file or directory, open '/etc/app/app.yaml'
2026/01/01 10:20:30 open /etc/app/app.yaml: no such file or directory
Exception in thread "main" java.nio.file.NoSuchFileException: /etc/app/app.yaml
Fatal error, can't open config file '/etc/app/app.yaml': No such file or directory
config file /etc/app/app.yaml not found
""")
def test_a_file_that_is_mounted_elsewhere(crash, log):
    assert 'the file is "/config/app.yaml"' in crash(log, CONFIG, **mount("/config", FILES)).cause


@lines("""
KeyError: 'API_TOKEN'
panic: required key API_TOKEN missing value
Error: Missing required environment variable: API_TOKEN
java.lang.IllegalArgumentException: Could not resolve placeholder 'API_TOKEN' in value "${API_TOKEN}"
key not found: "API_TOKEN" (KeyError)
/run.sh: line 4: API_TOKEN: unbound variable
FATAL: API_TOKEN is missing
""")
def test_a_misnamed_variable(crash, log):
    assert "similar variable API_TOKN" in crash(log, **env(API_TOKN="x")).cause


@lines("""
exec: "/s/run.sh": permission denied
OCI runtime create failed: runc create failed: unable to start container process: exec: "/s/run.sh": permission denied: unknown
starting container process caused "exec: \\"/s/run.sh\\": permission denied": unknown
failed to create shim task: OCI runtime create failed: unable to start container process: error during container init: exec: "/s/run.sh": permission denied
""")
def test_a_script_that_is_not_executable(crash, log):
    ended = {"reason": "StartError", "message": log}
    assert "defaultMode" in crash("", CONFIG, ended=ended, command=["/s/run.sh"], **mount("/s", FILES)).fix


HOST_NETWORK = {"pod_spec": {"hostNetwork": True}}
# fmt: off
OTHERS = [
    ("exec /entrypoint.sh: no such file or directory", {}, 'probably because "/entrypoint.sh" has Windows line endings'),
    ("socket.gaierror: [Errno -2] Name or service not known", env(DB_HOST="dbs"), 'probably because there is no Service "dbs"'),
    ("SQLSTATE[HY000] [2002] Connection refused", env(DB_HOST="localhost"), 'probably because it connects to "localhost"'),
    ("exec /app/server: exec format error", {}, "probably because the program was built for another CPU"),
    ("python: can't open file '/app/main.py': [Errno 2] No such file or directory", mount("/app", {"emptyDir": {}}), "is not in volume v"),
    ("ModuleNotFoundError: No module named 'shop'", mount("/app", {"emptyDir": {}}), "probably because volume v"),
    ("nginx: [emerg] bind() to 0.0.0.0:80 failed (13: Permission denied)", security(runAsUser=101), "may open port 80"),
    ("Error: listen EADDRINUSE: address already in use :::3000", HOST_NETWORK, "on the node uses port 3000"),
    ("chown: changing ownership of '/data': Operation not permitted", security(runAsUser=999), "only root may do"),
    ("ValueError: invalid literal for int() with base 10: 'tcp://10.96.0.5:5432'", {}, "sets the variable DB_PORT"),
    ('pods is forbidden: User "system:serviceaccount:shop:default" cannot list resource "pods"', {}, 'may not "list pods"'),
    ("Error: Database is uninitialized.\n       You must specify POSTGRES_PASSWORD to a non-empty value", {}, '"POSTGRES_PASSWORD" is not set'),
    ("    You need to specify one of the following as an environment variable:\n    - MYSQL_ROOT_PASSWORD", {},
     '"MYSQL_ROOT_PASSWORD" is not set'),
    ("flag provided but not defined: -prot", {"args": ["--prot=80"]}, 'does not know its argument "--prot"'),
    ("unknown flag: --port 80", {"args": ["--port 80"]}, "are one argument"),
    ("dial tcp: lookup db: no such host", HOST_NETWORK, "uses the DNS of its node"),
    ("dial tcp 10.96.0.5:3306: i/o timeout", {}, 'Service "db" has no port 3306'),
    ("lookup db.shop.cluster.local: no such host", {}, "does not have the form"),
]
# fmt: on


@pytest.mark.parametrize(("log", "options", "expected"), OTHERS, ids=[case[2] for case in OTHERS])
def test_other_causes(crash, log, options, expected):
    assert expected in crash(log, **options).cause


KUBE_DNS = service("kube-dns") | {"metadata": {"name": "kube-dns", "namespace": "kube-system"}}
TO_PODS = {"to": [{"podSelector": {}}]}


def system(**annotations):
    metadata = {"name": "kube-system", "namespace": "", "annotations": annotations}
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}


def test_a_policy_blocks_the_dns_of_pods(crash):
    log, deny = "dial tcp: lookup db on 10.96.0.10:53: i/o timeout", policy("deny", "web", "egress", TO_PODS)
    server = core("Pod", "coredns", {"namespace": "kube-system", "labels": {"app": "kube-dns"}}, spec={}, status={})
    assert "NetworkPolicy deny blocks its DNS queries" in crash(log, deny, KUBE_DNS, server).cause


@pytest.mark.parametrize(("rules", "is_blocked"), [([], True), ([TO_PODS], True), ([{}], False)])
def test_a_policy_blocks_the_nodes_dns(crash, rules, is_blocked):
    log = "dial tcp: lookup db on 10.244.0.1:53: read: connection refused"
    cause = crash(log, policy("deny", "web", "egress", *rules), KUBE_DNS | {"spec": {}}, system()).cause
    assert ("NetworkPolicy deny blocks its DNS queries" in cause) is is_blocked


@pytest.mark.parametrize(
    ("log", "allowed", "is_blocked"),
    [
        ("dial tcp 198.51.100.7:25: connect: connection refused", "none", True),
        ("dial tcp 198.51.100.7:25: connect: connection refused", "198.51.100.0/24", False),
        ("dial tcp: lookup smtp.example.com: no such host", "none", True),
        ("dial tcp: lookup smtp.example.com: no such host", "198.51.100.0/24", False),
    ],
)
def test_a_drill_blocks_an_outside_host(crash, log, allowed, is_blocked):
    cause = crash(log, system(**{"windlass.dev/allowed-egress": allowed})).cause
    assert ("egress is blocked" in cause) is is_blocked


def test_an_error_above_a_stack_trace_is_found_and_shown(crash):
    problem = crash("java.net.UnknownHostException: dbs\n" + "\tat a.B.c(B.java:1)\n" * 40)
    assert ", because there is no Service" in problem.cause
    assert "log: java.net.UnknownHostException: dbs" in problem.evidence


def test_an_error_that_the_program_survived_is_no_cause(crash):
    survived = crash("lookup dbs: no such host\n" + "step done\n" * 5 + "panic: nil map")
    assert "because" not in survived.cause
    assert survived.evidence[1:] == ["log: panic: nil map", "also logged: lookup dbs: no such host"]
    assert "because" not in crash("WARN lookup dbs: no such host\npanic: nil map").cause


def test_without_permissions_only_the_pod_explains(crash):
    forbidden = ("services", "configmaps", "secrets", "namespaces")
    assert "because" not in crash("lookup dbs: no such host", forbidden=forbidden).cause
    assert "no bash" in crash("sh: bash: not found", ended={"exitCode": 127}, forbidden=forbidden).cause


@pytest.mark.parametrize("filler", ["a", "a.", "/a", "(", "a:1", '"', "$(", "A_", " -h ", "a://", "\x1b[2J"])
def test_long_repetitive_text_is_handled(crash, filler):
    text = filler * 20_000
    for error in ("no such host", "not found", "permission denied", "is not set", "invalid value", "already in use"):
        problem = crash(f"{error} {text}\n" * 3, args=[text], secret={"KEY": text}, **env(DB_HOST=text))
        assert len(problem.cause) < 2000

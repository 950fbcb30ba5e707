"""A cause needs the spec or the cluster. Logs that only look like a known mistake get their line, and no cause."""

import asyncio

import pytest

from tests.support.misconfigured_applications import env, mount, security
from tests.support.workloads import core, service
from tests.unit.plugins.addons.diagnosis.conftest import DATABASE, FixedCluster
from windlass_diagnosis.checks import running
from windlass_diagnosis.containers import containers_of

FILES = {"main.py": "import os", "util.py": "", "app.json": '{"a": 1,}', "site.conf": "proxy_pass ${BACKEND};"}
OBJECTS = (core("ConfigMap", "files", data=FILES), service("web"))
APP = mount("/app", {"configMap": {"name": "files"}})
BIND = mount("/app", {"hostPath": {"path": "/srv"}})
TRACE = 'Traceback (most recent call last):\n  File "/app/main.py", line 3, in <module>\n'


def sh(script):
    return {"command": ["sh", "-c", script]}


# fmt: off
CRASHES = [
    ("OSError: [Errno 24] Too many open files", {}, "probably because it needs more open files than the runtime's limit"),
    ("Error: EMFILE: too many open files, open 'a'", {"annotations": {"windlass.dev/ulimits": "main=nofile:64:99 domain=nofile:8:9"}},
     "limits it to 64 open files"),
    ("error: failed to create fsnotify watcher: too many open files", {}, "no inotify instances left"),
    ("OSError: [Errno 23] Too many open files in system", {}, "its node has too many open files"),
    ("socket.gaierror: Name or service not known", env(DB_HOST="http://db"), "has a scheme or a port"),
    ("", sh('[ -n "$API_KEY" ]') | env(APIKEY="x"), "probably because it needs the variable"),
    ("wget: bad address ''", sh("wget http://$BACKEND/"), 'probably because the variable "BACKEND" is not set'),
    ("KeyError: 'SMTP_HOST'", {}, '1, probably because the variable "SMTP_HOST" is not set'),
    (f"{TRACE}    os.environ['SMTP_HOST']\nKeyError: 'SMTP_HOST'", {}, '1, because the variable "SMTP_HOST" is not set'),
    ("KeyError: 'POSTGRES_PORT'", env(POSTGRES_HOST="db"), 'the variable "POSTGRES_PORT" is not set'),
    ("ERROR: could not reach the database at db:3306", env(DB_HOST="db", DB_PORT="3306"), "has no port 3306"),
    ("DB_PASSWORD missing", env(DB_PASS="x"), "similar variable DB_PASS"),
    (f"{TRACE}    s.bind(address)\nPermissionError: [Errno 13] Permission denied", env(PORT="80") | security(runAsUser=1),
     "only root may open port 80"),
    ("[Errno 111] Connection refused", {"args": ['s.connect(("localhost", 5432))']}, 'Service "db" has port 5432'),
    ("sh: /app/run.sh: not found", mount("/app", {"hostPath": {"path": "/srv"}}), 'probably because "/app/run.sh" is not in'),
    ("error: open /app/a.yml: file does not exist", BIND, '"/app/a.yml" is not in'),
    ("error: settings /app/b.yml not found", BIND, '"/app/b.yml" is not in'),
    ("error: certificate not found: /app/c.pem", BIND, '"/app/c.pem" is not in'),
]
UNCONFIRMED = [
    (r'level=error err="parsing YAML file /app/a.yml: yaml: unmarshal errors:\n  line 33: field sd not found in type config.Scrape"', BIND),
    ('psql: /app/init.sql: ERROR: relation "users" does not exist', BIND),
    ('error: key "port" not found in /app', APP),
    ("error: /app: not found", APP),
    ("Error: environment variable LOG_LEVEL has an invalid value", {}),
    ("ERROR: connection lost: READONLY replica", env(REDIS_URL="redis://localhost:6379")),
    ("torch.OutOfMemoryError: CUDA out of memory. Tried to allocate 2.00 GiB", {}),
    ("NameError: name 'MAX_RETRIES' is not defined", {}),
    ("ReferenceError: API_URL is not defined", {}),
    ('Get "https://db:5432/": x509: certificate has expired or is not yet valid', env(URL="https://db:5432")),
    ("could not connect to db:3306: SSL error: certificate verify failed", env(DB_HOST="db")),
    ("IllegalArgumentException: Could not resolve placeholder 'app.name' in value", {}),
    ("Could not resolve dependencies for project shop", {}),
    ("ERROR: permission denied for schema public", security(runAsUser=1000)),
    ("git@example.org: Permission denied (publickey).", security(runAsUser=1000)),
    ("error: mapping: operation not permitted", security(capabilities={"drop": ["ALL"]})),
    ("open /data/x: read-only file system", {}),
    ("error: user: not found", {}),
    ("Error: listen EADDRINUSE: address already in use :::3000", {}),
    ("Error: connect ECONNREFUSED 127.0.0.1:5432", {"pod_spec": {"hostNetwork": True}}),
    ("FATAL: password authentication failed", env(DB_PASSWORD="pa$SWORD")),
    ("ERROR: API_TOKEN is required to have 32 characters", env(API_TOKEN="short")),
    ("lookup api.example.org: no such host", {}),
    ('User "system:serviceaccount:other:robot" cannot list resource "pods"', {}),
    ('initdb: error: directory "/data" exists but is not empty', {}),
    ("ModuleNotFoundError: No module named 'flask'", {}),
]
# fmt: on


@pytest.mark.parametrize(("log", "container", "cause"), CRASHES, ids=[cause for *_, cause in CRASHES])
def test_the_settings_explain_a_crash(crash, log, container, cause):
    assert cause in crash(log, *OBJECTS, **container).cause


@pytest.mark.parametrize(("log", "container"), UNCONFIRMED, ids=[log[:40] for log, _ in UNCONFIRMED])
def test_an_error_that_nothing_confirms_is_only_shown(crash, log, container):
    problem = crash(f"starting\n{log}\nshutting down", *OBJECTS, **container)
    assert problem.cause == "Container main keeps exiting with code 1."
    assert problem.evidence[1:] == [f"log: {log}"]


@pytest.mark.parametrize(("later", "code"), [("\nINFO step" * 4, 1), ("", 137)])
def test_an_error_that_may_not_have_ended_the_program_gives_only_a_guess(crash, later, code):
    assert (
        "probably because there is no"
        in crash(f"ERROR lookup dbs: no such host{later}", ended={"exitCode": code}).cause
    )


def test_the_fix_of_a_guess_is_marked_too(crash):
    assert crash("KeyError: 'SMTP_HOST'").fix.startswith("If so: Add it")


@pytest.mark.parametrize(
    ("log", "script"),
    [
        ("", "N=1; for I_TH in a; do echo $I_TH $HOSTNAME ${LEVEL:-1}; done; false"),
        ("ZeroDivisionError: division by zero", "$JAVA_HOME/run"),
        ("AttributeError: 'NoneType' object has no attribute 'execute'", "$JAVA_HOME/run"),
    ],
)
def test_a_variable_that_may_be_set_is_not_blamed(crash, log, script):
    assert "because" not in crash(log, **sh(script)).cause


def test_the_variable_of_a_later_service_is_explained(crash):
    assert "only in later pods" in crash("KeyError: 'REDIS_SERVICE_HOST'").fix


class LoggingCluster(FixedCluster):
    async def glance(self, _pod, _container):
        return self.lines

    def seconds_since(self, _timestamp):
        return 45


@pytest.mark.parametrize(
    ("is_init", "line", "severities"),
    [
        (False, "lookup dbs: no such host", ["warning"]),
        (False, "lookup dbs: no such host, falling back to the primary", []),
        (False, "poll timed out, no jobs", []),
        (True, "lookup dbs: no such host", ["error"]),
        (True, "downloading, 40%", ["note"]),
        (True, "table users already exists", ["note"]),
    ],
)
def test_a_running_container_raises_an_alarm_only_for_an_error_that_it_does_not_handle(is_init, line, severities):
    specs, statuses = ("initContainers", "initContainerStatuses") if is_init else ("containers", "containerStatuses")
    spec = {specs: [{"name": "main", "image": "app:1", **env(DB_HOST="dbs")}]}
    status = {statuses: [{"name": "main", "state": {"running": {"startedAt": "2026-01-01T00:00:00Z"}}}]}
    (container,) = containers_of(core("Pod", "web", {"namespace": "shop", "uid": "web"}, spec=spec, status=status))
    cluster = LoggingCluster(DATABASE, f"{line}\n{line}", ())
    check = running.waiting_init(container, cluster, 300) if is_init else running.repeated_errors(container, cluster)
    assert [problem.severity for problem in asyncio.run(check)] == severities

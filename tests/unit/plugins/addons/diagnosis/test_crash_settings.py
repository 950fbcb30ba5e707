"""Crashes whose log does not name the mistake, so that only the settings show it, and logs that only look like one."""

import asyncio

import pytest

from tests.support.misconfigured_applications import env, mount, other
from tests.support.workloads import core, service
from tests.unit.plugins.addons.diagnosis.conftest import DATABASE, FixedCluster
from windlass_diagnosis.checks import running
from windlass_diagnosis.containers import containers_of

FILES = {"main.py": "import os", "util.py": "", "app.json": '{"a": 1,}', "site.conf": "proxy_pass ${BACKEND};"}
OBJECTS = (core("ConfigMap", "files", data=FILES), service("web"))
APP = mount("/app", {"configMap": {"name": "files"}})
TRACE = 'Traceback (most recent call last):\n  File "/app/main.py", line 3, in <module>\n'
WRITER = other("app", "date > /logs/a.log", volumeMounts=[{"name": "v", "mountPath": "/logs"}])


def sh(script):
    return {"command": ["sh", "-c", script]}


# fmt: off
CRASHES = [
    ("httpd: bind: Cannot assign requested address", sh("httpd -f -p web:80"), 'address of Service "web"'),
    ("httpd: bind: Cannot assign requested address", env(DB_HOST="db"), "an address that the pod does not have"),
    ("    s.bind(address)\nsocket.gaierror: Name or service not known", env(HOST="a.example"), "it listens on"),
    ("socket.gaierror: Name or service not known", env(DB_HOST="http://db"), "has a scheme or a port"),
    ("", sh('[ -n "$API_KEY" ]') | env(APIKEY="x"), "similar variable APIKEY"),
    ("wget: bad address ''", sh("wget http://$BACKEND/"), '"BACKEND" is not set'),
    ("    int(os.getenv('PORT'))\nTypeError: not 'NoneType'", {}, '"PORT" is not set'),
    ("", sh("test -f /etc/site.conf") | APP, 'the file is "/app/site.conf"'),
    ('nginx: [emerg] unknown "backend" variable', APP, "variables in mounted files are not replaced"),
    ("nginx: [emerg] a duplicate default server in /app/site.conf:2", APP, 'rejects "/app/site.conf"'),
    ("error: LOG_LEVEL must be one of a, b", env(LOG_LEVEL="c"), "value of the variable LOG_LEVEL"),
    ("ValueError: unknown url type: 'db/a'", env(API_URL="db/a/"), "API_URL has no scheme"),
    ("Port could not be cast to integer value as 'a'", env(DB_URL="pg://me:a#b@db/"), "the password in"),
    ('sh: syntax error: unexpected "done"', sh("while true do :; done"), "script in its command has a syntax error"),
    ('sh: syntax error: unexpected "("', sh("a=(1 2)"), "syntax of bash"),
    ("sh: 1: source: not found", sh("source /env"), "a command of bash"),
    (f"{TRACE}SyntaxError: invalid syntax", APP, '"/app/main.py" from ConfigMap files has a syntax error'),
    (f"{TRACE}json.decoder.JSONDecodeError: Expecting value", APP, '"/app/app.json" from ConfigMap files is not valid'),
    ("/app/main.py: line 2: syntax error: unexpected word", APP, "a shell runs the Python program"),
    ("ModuleNotFoundError: No module named 'util'", APP, "Python does not search the directory"),
    (f"{TRACE}ModuleNotFoundError: No module named 'flask'", APP, "the image lacks a module"),
    ("sh: can't create /d/logs/a: nonexistent directory", mount("/d", {"emptyDir": {}}), 'no directory "/d/logs"'),
    ("tail: can't open '/logs/a.log': No such file or directory",
     mount("/logs", {"emptyDir": {}}, {"initContainers": [WRITER]}), "container app has not written"),
    ('connection to server on socket "/run/.s.PGSQL.5432" failed: No such file or directory', {}, "has no host"),
    ('FATAL:  no pg_hba.conf entry for host "10.244.0.4"', {}, "does not accept clients"),
    ('"/d/postgresql.conf": No such file or directory', mount("/d", {"emptyDir": {}}), "has not been initialized"),
    ("EOFError: EOF when reading a line", {}, "reads from a terminal"),
    ("wget: server returned error: HTTP/1.1 403 Forbidden", sh("wget https://kubernetes.default.svc/api"), "ServiceAccount"),
    ("FATAL: cannot read /app/site.cnf", APP, 'is named "site.conf"'),
    ("ERROR: cannot write to /app/out", APP, "always read-only"),
    ("ERROR: could not reach the database at db:3306", env(DB_HOST="db", DB_PORT="3306"), "has no port 3306"),
    ("DB_PASSWORD missing", env(DB_PASS="x"), "similar variable DB_PASS"),
    ("OperationalError: unable to open database file", env(FILE="/data/a.db"), '"/data/a.db" does not exist'),
    ("    s.bind(address)\nPermissionError: [Errno 13] Permission denied", env(PORT="80"), "may open port 80"),
    ("[Errno 111] Connection refused", {"args": ['s.connect(("localhost", 5432))']}, 'Service "db" has port 5432'),
    ("[Errno 111] Connection refused", {"command": ["python3", "-c", "os.getenv('DB_HOST', 'localhost')"]},
     "so it connects to localhost"),
    ("    int(os.environ['WORKERS'])\nValueError: invalid literal for int(): ''", env(WORKERS=""), "WORKERS is empty"),
]
# fmt: on


@pytest.mark.parametrize(("log", "container", "cause"), CRASHES, ids=[cause for *_, cause in CRASHES])
def test_the_settings_explain_a_crash(crash, log, container, cause):
    assert cause in crash(log, *OBJECTS, **container).cause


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


def test_a_path_is_not_taken_from_a_secret(crash):
    assert "hush" not in str(crash("unable to open database file", secret={"DSN": "file:/data/hush.db?mode=rw"}))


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
        (False, "lookup dbs: no such host, falling back to the primary", ["note"]),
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

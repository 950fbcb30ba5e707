"""The diagnosis of a Compose project names its services and keys."""

import asyncio
import json
import re
import subprocess
import sys

import pytest

from tests.support.command_line import run_windlass
from tests.support.compose_cluster import AWAITED, SERVICE, exits
from windlass.plugin.formats import FormatRequest
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass_compose import conversion
from windlass_diagnosis.reader import ClusterReader, Socket

pytestmark = pytest.mark.windlass(
    virtual_clock=True, config={"windlass-runtime-hollow": {"missing_images": ["missing:1"]}}
)
APP = {"image": "app:1"}
KUBERNETES = re.compile(
    r"`(?!windlass )[a-z]+[A-Z][^`]*`|\b(?:Secret|ConfigMap|Job|Deployment|NetworkPolicy|[Pp]ods?|probe)\b|volume-\d"
)


def windlass(case, *arguments):
    return run_windlass([*arguments, "--kubeconfig", str(case.cluster.kubeconfig), "-n", case.namespace])


@pytest.fixture
def project(case):
    """Return a function that applies services, and lets some of them crash with a log."""

    def apply(services, **logs):
        model = {"name": case.namespace, "services": services, "networks": {"back": {}}}
        request = FormatRequest({"compose.yaml": json.dumps(model).encode()}, case.namespace, {})
        case.apply(*asyncio.run(conversion.convert(request)).objects)
        case.cluster.advance(4)
        for service, log in logs.items():
            (pod,) = case.cluster.list("pods", case.namespace, label_selector=f"{SERVICE}={service}")
            case.cluster.write_log(pod["metadata"]["name"], log, namespace=case.namespace)
            case.cluster.fail_pod(pod["metadata"]["name"], namespace=case.namespace)
        case.cluster.advance(4)

    return apply


def problems(case):
    """Return each service's problem as text."""
    found = case.diagnose()["problems"]
    texts = {one["title"].split()[1]: "\n".join([one["cause"], *one["evidence"], one["fix"]]) for one in found}
    assert len(texts) == len(found)
    assert {name: text for name, text in texts.items() if KUBERNETES.search(text)} == {}
    return texts


def test_fixes_name_the_keys_of_compose_and_a_finished_task_is_no_problem(case, project):
    services = {
        "mailer": APP,
        "createbuckets": APP | exits(0),
        "daemon": APP | exits(0) | {"ports": ["18080:80"]},
        "locked": APP | {"read_only": True},
        "owner": APP | {"user": "1000", "tmpfs": ["/data"]},
        "caps": APP | {"cap_drop": ["ALL"]},
        "empty": APP | {"environment": {"API_TOKEN": "${UNSET_TOKEN}", "PASSWORD": "pa$hush"}},
        "absent": {"image": "missing:1", "pull_policy": "never"},
        "large": APP | {"mem_reservation": "900g"},
        "migrate": APP | exits(3),
        "my_web": APP | {"depends_on": {"migrate": AWAITED}, "ulimits": {"locks": 1}},
    }
    project(
        services,
        mailer="KeyError: 'SMTP_HOST'",
        locked="open /var/cache/a/b: read-only file system",
        owner="mkdir /data/db: permission denied",
        caps="chown: /data: Operation not permitted",
        empty="API_TOKEN is required",
    )
    found = problems(case)
    assert found.keys() == services.keys() - {"createbuckets"}
    assert "Add it to the service's `environment`." in found["mailer"]
    assert "Service daemon has exited with code 0" in found["daemon"]
    assert "remove `read_only`" in found["locked"]
    assert "set `user` to its owner" in found["owner"]
    assert "`cap_add: [CHOWN]`" in found["caps"]
    assert "apply warned: the variable UNSET_TOKEN is not set" in found["empty"]
    assert "apply warned" not in found["mailer"]
    assert "hush" not in json.dumps(case.cluster.list("deployments", case.namespace))
    assert "`pull_policy`" in found["absent"]
    assert "`mem_reservation`" in found["large"]
    assert f"`windlass compose -p {case.namespace} logs migrate`" in found["migrate"]
    assert "apply warned: services.my_web.ulimits: locks has no effect" in found["my_web"]
    assert windlass(case, "why", "my_web").stdout.startswith("error: service my_web (deployment/my-web--")


def test_connections_are_explained_with_the_names_and_ports_of_the_file(case, project, monkeypatch):
    async def sockets(_reader, _pod):
        return [Socket("0.0.0.0", 5432)]

    monkeypatch.setattr(ClusterReader, "sockets", sockets)
    client = APP | {"environment": {"DB_HOST": "my_db", "DB_PORT": "15434", "DB_PASSWORD": "hush"}}
    project(
        {
            "my_db": APP | {"ports": ["15434:5432"]},
            "web": client,
            "local": APP,
            "apart": client | {"networks": ["back"]},
        },
        web='connection to server at "my_db", port 15434 failed: Connection refused (hush)',
        local="connect ECONNREFUSED 127.0.0.1:15434",
        apart="getaddrinfo ENOTFOUND my_db",
    )
    found = problems(case)
    assert 'because nothing listens on port 15434 of service "my_db".' in found["web"]
    assert "port 15434 failed: Connection refused (<hidden>)" in found["web"]
    assert "listens: 5432. Between services, that is the container's port" in found["web"]
    assert "which is its own container" in found["local"]
    assert "--" not in found["local"]
    assert 'because it shares no network with "my_db"' in found["apart"]


def test_a_failing_health_check_is_explained_once_its_time_is_over(case, project):
    check = {
        "test": ["CMD", "wget", "http://127.0.0.1:18081/"],
        "interval": "5s",
        "timeout": "1s",
        "start_period": "10s",
    }
    failing = {"annotations": {"hollow.windlass.dev/exec-exit-code": "1"}}
    project(
        {
            "api": APP | failing | {"healthcheck": check},
            "web": APP | {"depends_on": {"api": {"condition": "service_healthy"}}},
        }
    )
    assert case.watch(12, step=6) == []
    case.cluster.advance(20)
    found = problems(case)
    assert "The `healthcheck` of service api fails" in found["api"]
    assert "it runs: wget http://127.0.0.1:18081/" in found["api"]
    assert "raise `healthcheck.start_period`" in found["api"]
    assert "service api, which it depends on, is unhealthy" in found["web"]


def test_compose_does_not_import_the_diagnosis_by_itself():
    code = (
        "import sys, windlass_compose.plugin, windlass_compose.conversion; print('windlass_diagnosis' in sys.modules)"
    )
    assert subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout == "False\n"


@pytest.mark.parametrize("blocked", ["windlass-diagnosis", "windlass-compose"])
def test_each_add_on_works_without_the_other(tmp_path, blocked):
    (tmp_path / "compose.yaml").write_text("{name: default, services: {web: {image: 'app:1'}}}")
    with InProcessCluster(tmp_path / "cluster", ClusterOptions(blocked=[blocked])) as cluster:
        arguments = (
            ["why"] if blocked == "windlass-compose" else ["apply", "--wait", "-f", str(tmp_path / "compose.yaml")]
        )
        result = run_windlass([*arguments, "--kubeconfig", str(cluster.kubeconfig)])
        assert result.exit_code == 0, result.output

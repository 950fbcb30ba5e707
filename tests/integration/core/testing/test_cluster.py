"""The in-process cluster, as the author of a client or an operator uses it: fixtures, faults, a clock that stands still."""

import asyncio
import gc
import json
import subprocess
import sys
import time
import urllib.request

import kopf
import kr8s
import pytest

from tests.support.pods import pod_manifest
from windlass.apis.resources import PODS
from windlass.errors import NotFoundError, TooManyRequestsError, WindlassError
from windlass.testing.cluster import ClusterOptions, InProcessCluster


def deployment(name="web", replicas=3):
    labels = {"app": name}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "web:1"}]}},
        },
    }


def pod(name="one", **annotations):
    return pod_manifest(name, annotations=annotations, image="web:1", restartPolicy="Never")


def ready(count):
    return lambda it: it["status"].get("readyReplicas") == count


def test_a_deployment_runs_on_real_agents(windlass_cluster):
    windlass_cluster.apply(deployment())
    windlass_cluster.wait_for("deployments", "web", ready(3))
    pods = windlass_cluster.list("pods", label_selector="app=web")
    assert {one["spec"]["nodeName"] for one in pods} == {"node1"}
    assert windlass_cluster.list("pods", "kube-system") == []
    windlass_cluster.delete("deployments", "web")
    windlass_cluster.wait_for("pods", pods[0]["metadata"]["name"], lambda it: not it)


@pytest.mark.windlass(nodes=2, labels={"node2": {"disk": "ssd", "node-role.kubernetes.io/edge": ""}}, cpu="2")
def test_nodes_are_as_the_marker_says(windlass_cluster):
    one, two = (windlass_cluster.get("nodes", name) for name in ("node1", "node2"))
    assert one["status"]["capacity"]["cpu"] == "2"
    assert two["metadata"]["labels"]["disk"] == "ssd"
    assert "node-role.kubernetes.io/edge" in two["metadata"]["labels"]


def test_yaml_is_applied_and_applied_again(windlass_cluster):
    manifest = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: c, namespace: default}\ndata: {key: %s}\n"
    windlass_cluster.apply(manifest % "a")
    windlass_cluster.apply(manifest % "b" + "---\n---\napiVersion: v1\nkind: Namespace\nmetadata: {name: n}\n")
    assert windlass_cluster.get("configmaps", "c")["data"] == {"key": "b"}
    assert windlass_cluster.get("namespaces", "n")["status"]["phase"] == "Active"
    with pytest.raises(NotFoundError, match="does not serve v1 Nothing"):
        windlass_cluster.apply({"apiVersion": "v1", "kind": "Nothing", "metadata": {"name": "x"}})
    with pytest.raises(NotFoundError, match="does not serve nothings"):
        windlass_cluster.get("nothings", "x")


# kr8s and kopf leave connections to the garbage collector.
UNCLOSED = pytest.mark.filterwarnings("ignore:Exception ignored:pytest.PytestUnraisableExceptionWarning")


@pytest.fixture
def collected():
    yield
    gc.collect()


@UNCLOSED
def test_a_kr8s_script(collected, windlass_cluster):
    """What a user's script does: scale a Deployment and wait."""
    windlass_cluster.apply(deployment(replicas=1))
    web = kr8s.objects.Deployment.get("web", namespace="default")
    web.scale(2)
    windlass_cluster.wait_for("deployments", "web", ready(2))
    assert len(list(kr8s.get("pods", namespace="default", label_selector="app=web"))) == 2


@UNCLOSED
def test_a_kopf_operator(collected, windlass_cluster):
    """An operator that answers each labelled ConfigMap with a Deployment of its name."""
    registry = kopf.OperatorRegistry()

    @kopf.on.create("configmaps", labels={"site": kopf.PRESENT}, registry=registry)
    def make_site(name, **_):
        windlass_cluster.apply(deployment(f"site-{name}", 1))

    site = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "blog", "labels": {"site": "yes"}}}

    async def operate():
        stop = asyncio.Event()
        operator = asyncio.create_task(
            kopf.operator(
                registry=registry, namespaces=["default"], standalone=True, stop_flag=stop, settings=quick_settings()
            )
        )
        try:
            await asyncio.to_thread(windlass_cluster.apply, site)
            await asyncio.to_thread(windlass_cluster.wait_for, "deployments", "site-blog", ready(1))
        finally:
            stop.set()
            await operator  # if it has failed, its error explains the timeout

    asyncio.run(operate())


def quick_settings():
    settings = kopf.OperatorSettings()
    settings.posting.enabled = False
    settings.execution.max_workers = 2
    return settings


async def test_an_asynchronous_client_of_its_own(windlass_cluster):
    client = windlass_cluster.client()
    try:
        await client.create(PODS, pod(), "default")
        await asyncio.to_thread(windlass_cluster.wait_for, "pods", "one", lambda it: it["status"]["phase"] == "Running")
    finally:
        await client.close()


@pytest.mark.windlass(config={"windlass-runtime-hollow": {"output": "hello"}})
@UNCLOSED
def test_logs_come_from_the_agent(collected, windlass_cluster):
    windlass_cluster.apply(pod())
    windlass_cluster.wait_for("pods", "one", lambda it: it["status"]["phase"] == "Running")
    assert list(kr8s.objects.Pod.get("one", namespace="default").logs()) == ["hello"]


@pytest.mark.windlass(virtual_clock=True)
def test_requests_take_no_virtual_time(windlass_cluster):
    windlass_cluster.apply(pod())
    clock = windlass_cluster._running().clock

    async def label(client):
        begun, advancing = clock.monotonic(), asyncio.create_task(clock.advance(10))
        for number in range(10):
            await client.patch(PODS, "one", {"metadata": {"labels": {"number": str(number)}}}, "default")
        took = clock.monotonic() - begun
        await advancing
        return took

    assert windlass_cluster.run(label) == 0


@pytest.mark.windlass(nodes=0, controllers=(), scheduler=False)
def test_hundreds_may_write_to_one_object_at_once(windlass_cluster):
    windlass_cluster.apply(pod())

    async def label(client):
        await asyncio.gather(
            *(client.patch(PODS, "one", {"metadata": {"labels": {f"l{n}": ""}}}, "default") for n in range(250))
        )

    windlass_cluster.run(label)
    assert len(windlass_cluster.get("pods", "one")["metadata"]["labels"]) == 250


@pytest.mark.windlass(virtual_clock=True)
def test_ten_minutes_pass_in_a_blink(windlass_cluster):
    """The pod's container ends after ten minutes of the cluster's time."""
    windlass_cluster.apply(pod(**{"hollow.windlass.dev/run-seconds": "600"}))
    windlass_cluster.wait_for("pods", "one", lambda it: it["status"]["phase"] == "Running")
    windlass_cluster.advance(540)
    assert windlass_cluster.get("pods", "one")["status"]["phase"] == "Running"
    windlass_cluster.wait_for("pods", "one", lambda it: it["status"]["phase"] == "Succeeded", seconds=120)
    with pytest.raises(TimeoutError, match="pods default/one did not meet the condition within 2 s"):
        windlass_cluster.wait_for("pods", "one", lambda it: it["status"]["phase"] == "Failed", seconds=2)


@pytest.mark.windlass(nodes=0, controllers=(), scheduler=False)
def test_requests_fail_as_told(windlass_cluster):
    """Only outside clients meet faults; each counts."""
    path = "/api/v1/namespaces/default/pods"
    busy = windlass_cluster.faults.fail("GET", path, TooManyRequestsError("later"), times=1)
    late = windlass_cluster.faults.delay("GET", "/version", 0.01)

    async def ask():
        client = windlass_cluster.client()
        try:
            with pytest.raises(TooManyRequestsError, match="later"):
                await client.list(PODS, "default")
            assert (await client.list(PODS, "default"))["items"] == []
            windlass_cluster.faults.hang("GET", path)
            answer = asyncio.create_task(client.list(PODS, "default"))
            assert (await client.raw("GET", "/version")).status == 200
            assert not answer.done()
            answer.cancel()
            await asyncio.wait({answer})
            windlass_cluster.faults.clear()
            assert (await client.list(PODS, "default"))["items"] == []
        finally:
            await client.close()

    asyncio.run(ask())
    assert (busy.met, late.met) == (1, 1)
    assert windlass_cluster.list("pods") == []


def test_a_runtime_fails_as_told(windlass_cluster):
    windlass_cluster.fail_runtime("node1", "run_pod_sandbox", reason="Broken", times=1)
    windlass_cluster.apply(pod())
    windlass_cluster.wait_for("pods", "one", lambda it: it["status"]["phase"] == "Running")
    deadline = time.monotonic() + 60
    while "FailedCreatePodSandBox" not in {event["reason"] for event in windlass_cluster.list("events")}:
        assert time.monotonic() < deadline, "an Event is written beside the work, but it is written"


def test_a_cluster_that_does_not_start_says_why(tmp_path):
    with pytest.raises(WindlassError, match="no plugin named 'absent'"):
        InProcessCluster(tmp_path, ClusterOptions(plugins=["absent"])).start()


def test_a_cluster_that_does_not_run_says_so(tmp_path):
    cluster = InProcessCluster(tmp_path)
    with pytest.raises(WindlassError, match="is not running"):
        cluster.list("pods")
    cluster.stop()


@pytest.mark.windlass(nodes=0, controllers=(), scheduler=False)
def test_the_machines_clock_is_not_moved(windlass_cluster):
    with pytest.raises(WindlassError, match="virtual_clock=True"):
        windlass_cluster.advance(1)


def test_without_a_credential_one_is_nobody(windlass_cluster):
    import ssl

    context = ssl._create_unverified_context()
    with pytest.raises(urllib.error.HTTPError) as refused:
        urllib.request.urlopen(f"{windlass_cluster.server}/api/v1/pods", context=context)
    with refused.value as answer:
        assert json.loads(answer.read())["reason"] in ("Unauthorized", "Forbidden")


WHO_PAYS = """
import sys, pytest

def test_other():
    assert not [n for n in sys.modules if n == 'windlass' or n.startswith('windlass.')]

@pytest.fixture
def before():
    return set(sys.modules)

def test_first(before, windlass_kubeconfig):
    assert len(set(sys.modules) - before) < 100
"""


@pytest.mark.parametrize("chosen", ["test_other", "test_first"])
def test_neither_other_peoples_tests_nor_the_first_pay_for_imports(tmp_path, chosen):
    """The plugin is loaded in every pytest run of the environment; what it does not need it leaves alone."""
    (tmp_path / "test_who_pays.py").write_text(WHO_PAYS)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "-k", f"{chosen} and who_pays"],
        capture_output=True,
        text=True,
        check=False,
        cwd=tmp_path,
    )
    assert done.returncode == 0, done.stdout


REWRITTEN = """
import pytest
pytest.register_assert_rewrite("windlass", "windlass_hostagent")  # as pytest does itself where Windlass is not editable
import windlass.client.informer, windlass_hostagent.pods.context, windlass.testing.conformance.network
import windlass.testing.cluster

def test_only_the_kit():
    modules = (windlass.client.informer, windlass_hostagent.pods.context, windlass.testing.conformance.network)
    assert [hasattr(module, "@pytest_ar") for module in modules] == [False, False, True]
    assert not hasattr(windlass.testing.cluster, "@pytest_ar")
"""


def test_pytest_compiles_nothing_of_windlass_anew_but_the_kit(tmp_path):
    (tmp_path / "test_rewritten.py").write_text(REWRITTEN)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q"], capture_output=True, text=True, check=False, cwd=tmp_path
    )
    assert done.returncode == 0, done.stdout


@pytest.mark.windlass(nodes=3)
def test_pods_of_different_nodes_have_different_addresses(windlass_cluster):
    names = ("node1", "node2", "node3")
    windlass_cluster.apply(*({**pod(name), "spec": {**pod()["spec"], "nodeName": name}} for name in names))
    running = [windlass_cluster.wait_for("pods", name, lambda it: it["status"].get("podIP")) for name in names]
    assert len({one["status"]["podIP"] for one in running}) == 3


@pytest.mark.windlass(nodes=1, controllers=(), scheduler=False)
def test_nodes_are_usable_without_controllers(windlass_cluster):
    assert "taints" not in windlass_cluster.get("nodes", "node1")["spec"]


def test_a_failure_after_the_start_is_reported_by_the_next_call(tmp_path, monkeypatch):
    async def fail(_parts, ready, stop):
        ready()
        await stop.wait()
        raise OSError("a component failed")

    monkeypatch.setattr("windlass.testing.cluster.parts.ClusterParts.run", fail)
    with InProcessCluster(tmp_path, ClusterOptions(nodes=0)) as cluster:
        cluster.stop()
        with pytest.raises(WindlassError, match="a component failed"):
            cluster.list("pods")

"""`windlass logs` and `windlass compose logs` for pods that have been deleted."""

import itertools
import re

import pytest

from tests.support.command_line import run_windlass
from tests.support.waiting import wait_until
from tests.support.workloads import core, service, workload
from windlass.cli.toolkit.scope import Scope
from windlass_cli.logs import ending, following, history
from windlass_compose.commands import waiting

CONFIG = {"windlass-history": {"on_simulated_nodes": True}}
pytestmark = pytest.mark.windlass(config=CONFIG)
NAMESPACES = (f"logs-{number}" for number in itertools.count())


class Shop:
    """A namespace of its own, whose pods log what a test tells them to."""

    def __init__(self, cluster):
        self.cluster, self.namespace, self.seen = cluster, next(NAMESPACES), set()
        cluster.apply(core("Namespace", self.namespace))
        cluster.wait_for("serviceaccounts", "default", bool, namespace=self.namespace)

    def apply(self, *objects):
        self.cluster.apply(*(one | {"metadata": one["metadata"] | {"namespace": self.namespace}} for one in objects))

    def pods(self):
        return self.cluster.list("pods", self.namespace)

    def start(self, line):
        """Wait for a new pod, let it log a line, and return its name."""

        def new():
            running = (pod["metadata"] for pod in self.pods() if pod["status"]["phase"] == "Running")
            return next((one for one in running if one["uid"] not in self.seen), None)

        pod = wait_until(new)
        self.seen.add(pod["uid"])
        self.say(pod["name"], line)
        return pod["name"]

    def say(self, pod, line):
        self.cluster.write_log(pod, line, namespace=self.namespace)

    def delete(self, plural, name):
        self.cluster.delete(plural, name, self.namespace)
        wait_until(lambda: not self.pods())

    def run(self, line):
        return run_windlass([*line.split(), "-n", self.namespace])

    def logs(self, arguments):
        result = self.run(f"logs --no-prefix {arguments}")
        assert (result.exit_code, result.stderr) == (0, ""), result.error
        return result.stdout.split()


@pytest.fixture
def shop(windlass_module_cluster, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(windlass_module_cluster.kubeconfig))
    monkeypatch.setattr(ending, "POLL_SECONDS", 0.05)
    return Shop(windlass_module_cluster)


def test_a_deployments_revisions_are_merged_by_time(shop, monkeypatch):
    shop.apply(workload(), service())
    first = shop.start("v1")
    shop.apply(workload(image="app:2"))
    second = shop.start("v2")
    wait_until(lambda: len(shop.pods()) == 1)
    for target in ("deployment/web", "service/web", "-l app=web"):
        assert shop.logs(target) == shop.logs(f"{target} --since 1h --no-history") == ["v2"]
        assert shop.logs(f"{target} --since 1h") == shop.logs(f"{target} --history") == ["v1", "v2"]
    assert shop.logs(first) == shop.logs(f"{first} -f") == ["v1"]

    paths, read = [], Scope.read
    monkeypatch.setattr(Scope, "read", lambda *call, **rest: paths.append(call[1]) or read(*call, **rest))
    assert shop.logs("deployment/web") == shop.logs(second) == ["v2"]
    assert history.PATH not in paths

    shop.say(second, "last")
    shop.delete("deployments", "web")
    for target in ("deployment/web", "service/web", "-l app=web", "deployment/web -f", "-l app=web -f"):
        assert shop.logs(target) == ["v1", "v2", "last"]
    assert shop.logs("deployment/web --tail 1") == ["v1", "last"]
    assert shop.run("logs deployment/web").stdout.startswith(f"[pod/{first}/main] v1\n")
    later = shop.run("logs deployment/web --since-time 2999-01-01T00:00:00Z")
    assert (later.exit_code, later.stdout) == (0, "")
    monkeypatch.setattr(history, "MAX_PODS", 1)
    assert "warning: only the newest 1 pods are read" in shop.run("logs deployment/web").stderr


def test_a_reused_name_means_the_newest_unless_all_are_requested(shop):
    shop.apply(workload("Job"))
    shop.start("old")
    shop.delete("jobs", "web")
    shop.apply(workload("Job", pod_spec={"restartPolicy": "OnFailure"}, spec={"backoffLimit": 5}))
    pod = shop.start("failed")
    shop.cluster.fail_pod(pod, namespace=shop.namespace)
    wait_until(lambda: "running" in shop.pods()[0]["status"]["containerStatuses"][0]["state"])
    shop.say(pod, "retried")
    assert shop.logs("job/web --no-history") == ["retried"]
    for _ in range(2):
        assert shop.logs("job/web") == ["failed", "retried"]
        assert shop.logs("job/web --previous") == ["failed"]
        assert shop.logs("job/web --history") == ["old", "failed", "retried"]
        if shop.pods():
            shop.delete("jobs", "web")


@pytest.mark.parametrize("kind", ["Job", "Deployment", "Pod"])
def test_a_period_has_no_line_of_an_earlier_object(shop, kind):
    shop.apply(workload(kind), service())
    shop.start("old")
    shop.delete(f"{kind.lower()}s", "web")
    shop.apply(workload(kind))
    shop.start("new")
    for target in (f"{kind}/web", "service/web", "-l app=web"):
        result = shop.run(f"logs {target} --since 1h --no-prefix")
        assert result.stdout == "new\n"
        assert "--history includes them" in result.stderr
        assert shop.logs(f"{target} --since 1h --history") == ["old", "new"]
    shop.delete(f"{kind.lower()}s", "web")
    assert shop.run(f"logs {kind}/web --since 1h --no-prefix").stdout == "new\n"


def test_following_continues_after_the_history_without_repeating_it(shop, monkeypatch):
    shop.apply(workload("Pod"))
    shop.start("old")
    shop.delete("pods", "web")
    shop.apply(workload("Pod", pod_spec={"restartPolicy": "Never"}))
    shop.start("before")
    follow = following.Follower.run

    async def write_and_follow(*arguments):
        shop.say("web", "after")
        shop.cluster.finish_pod("web", namespace=shop.namespace)
        await follow(*arguments)

    monkeypatch.setattr(following.Follower, "run", write_and_follow)
    assert shop.logs("web -f --history") == ["old", "before", "after"]
    shop.delete("pods", "web")
    assert shop.logs("web") == ["before", "after"]


def test_a_cron_job_has_the_logs_of_its_jobs_and_no_others(shop):
    shop.apply(workload("CronJob", spec={"suspend": True}), workload("Job", name="web-2"))
    shop.start("stranger")
    uid = shop.cluster.get("cronjobs", "web", shop.namespace)["metadata"]["uid"]
    owner = {"apiVersion": "batch/v1", "kind": "CronJob", "name": "web", "uid": uid, "controller": True}
    for name in ("web-31000000", "manual"):
        shop.apply(workload("Job") | {"metadata": {"name": name, "ownerReferences": [owner]}})
        shop.start(name)
    shop.cluster.delete("jobs", "web-31000000", shop.namespace)
    wait_until(lambda: len(shop.pods()) == 2)
    assert shop.logs("cronjob/web") == ["web-31000000", "manual"]


def test_containers_are_chosen_as_in_a_live_pod(shop):
    containers = [{"name": name, "image": "app:1"} for name in ("main", "side")]
    shop.apply(workload("Pod", pod_spec={"containers": containers}))
    shop.start("main")
    shop.cluster.write_log("web", "side", container="side", namespace=shop.namespace)
    shop.delete("pods", "web")
    assert shop.logs("web -c side") == ["side"]
    assert shop.logs("web --all-containers") == ["main", "side"]
    assert 'has no container "other", only main, side' in shop.run("logs web -c other").stderr
    assert "no container has been restarted" in shop.run("logs web -c main --previous").stderr


def test_without_a_history_or_a_record_the_errors_are_those_of_the_api(shop, monkeypatch):
    def error_of(arguments):
        result = shop.run(f"logs {arguments}")
        return result.exit_code, result.stderr

    shop.apply(workload("Pod"), workload("CronJob", spec={"suspend": True}))
    shop.start("line")
    shop.delete("pods", "web")
    assert error_of("never") == error_of("never --since 1h") == (1, 'windlass: pods "never" not found\n')
    monkeypatch.setattr(history, "PATH", "/absent.windlass.dev/v1/pods")
    assert error_of("web") == error_of("web --no-history") == (1, 'windlass: pods "web" not found\n')
    assert "does not select any pods" in error_of("cronjob/web")[1]


def test_compose_prints_stopped_replaced_and_removed_services(shop, tmp_path, monkeypatch):
    def compose(line):
        result = run_windlass(["compose", *line.split()])
        assert result.exit_code == 0, result.output
        return [" ".join(line.split()) for line in result.output.splitlines()]

    services = "{image: app, restart: always, stop_grace_period: 0s, deploy: {update_config: {order: stop-first}}}"
    (tmp_path / "compose.yaml").write_text(f"name: {shop.namespace}\nservices: {{my_db: {services}, web: {services}}}")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(waiting, "POLL_SECONDS", 0.05)
    monkeypatch.setattr("windlass.client.rollout.waiting.POLL_SECONDS", 0.05)
    monkeypatch.setattr("windlass.client.rollout.tracking.SETTLE_SECONDS", 0)
    for name in ("my_db", "web"):
        compose(f"up -d {name}")
        shop.start("one")
    compose("restart web")
    shop.start("two")
    compose("stop my_db")
    everything = ["my_db-1 | one", "web-1 | one", "web-1 | two"]
    assert compose("logs") == [everything[0], everything[2]]
    assert compose("logs --since 1h") == everything
    assert compose("logs --no-history my_db") == ["note: service my_db was stopped, which removed its log"]
    compose("down")
    assert compose("logs") == compose("logs -f") == everything
    assert compose(f"-p {shop.namespace} logs my_db") == everything[:1]


@pytest.mark.windlass(nodes=2, config=CONFIG)
def test_the_log_on_a_node_that_is_off_is_named_and_the_rest_is_printed(windlass_cluster, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(windlass_cluster.kubeconfig))
    shop = Shop(windlass_cluster)
    for node in ("node1", "node2"):
        shop.apply(workload("Pod", pod_spec={"nodeName": node}))
        shop.start(node)
        shop.delete("pods", "web")
    windlass_cluster.stop_node("node1")
    result = shop.run("logs web --history")
    assert (result.exit_code, result.stdout) == (1, "node2\n")
    assert re.match(r"windlass: pod/web/main: the log of pod web from \S+ to \S+ is on node node1", result.stderr)

"""The commands that run finished services again, create services, and wait for them."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

from tests.integration.plugins.addons.compose.test_commands import EXITS, QUICK, WEB, compose, error_of, listed, project  # noqa: F401
from tests.integration.plugins.cli.test_apply_command import cluster, names, run  # noqa: F401
from tests.integration.plugins.cli.test_pruning import invoke, write
from windlass import ForbiddenError
from windlass.apis.resources import LEASES
from windlass.client import Client
from windlass.client.rollout import tracking
from windlass_compose import locking
from windlass_compose.commands.exits import list_pods

# ruff: noqa: F811

DONE = EXITS.replace("7", "0")
AFTER = "depends_on: {migrate: {condition: service_completed_successfully}}"
TASKS = f"""\
services:
  migrate: {{image: app, {DONE}}}
  backup: {{image: app, {DONE}, {AFTER}}}
  web: {{image: 'app:${{TAG:-1}}', {QUICK}, {AFTER}}}
"""


def started_by(line):
    """Return the services that get a new container."""
    before = listed("ID")
    compose(line)
    compose("wait migrate backup")
    return {service for service, container in listed("ID").items() if container != before.get(service)}


def test_up_repeats_finished_services_and_apply_does_not(project):
    write("compose.yaml", TASKS)
    assert started_by("up -d") == {"migrate", "backup", "web"}
    assert started_by("up -d") == {"migrate", "backup"}
    before = listed("ID")
    run("apply", "-f", ".")
    assert listed("ID") == before
    assert started_by("start") == {"migrate", "backup"}
    compose("down -t 0")
    assert listed() == {}


def test_other_commands_repeat_them_too(project):
    write("compose.yaml", TASKS)
    started_by("up -d")
    assert started_by("up -d --no-deps backup") == {"backup"}
    assert started_by("run -d web") == {"migrate"}
    assert started_by("up -d --no-recreate web") == {"migrate"}
    assert started_by("restart migrate") == {"migrate"}
    before = listed("ID")
    run("apply", "-f", ".")
    assert listed("ID") == before


def test_start_skips_no_missing_migration(project):
    write("compose.yaml", f"{TASKS}  proxy: {{image: app, depends_on: [web]}}\n  db: {{image: app, {QUICK}}}\n")
    compose("up --no-start --no-deps web proxy db")
    assert "is missing dependency migrate" in error_of("start")
    assert listed() == {"db": "running", "proxy": "created", "web": "created"}


def test_rm_removes_a_service_whose_migration_has_failed(project):
    write("compose.yaml", TASKS.replace(DONE, EXITS))
    assert "has failed" in error_of("up -d web")
    compose("rm -f")
    assert listed() == {}


def test_each_up_returns_the_code_of_a_new_run(project):
    write("compose.yaml", f"services:\n  tests: {{image: app, {EXITS}}}\n")
    containers = set()
    for _ in range(3):
        assert invoke("compose", "up", "--exit-code-from", "tests").exit_code == 7
        containers.update(compose("ps -a -q").split())
    assert len(containers) == 3


def test_the_exit_of_a_named_service_does_not_stop_its_dependencies(project):
    write("compose.yaml", f"{WEB}  backup: {{image: app, {DONE}, depends_on: [web]}}\n")
    compose("up --exit-code-from backup backup")
    assert listed() == {"backup": "exited", "web": "running"}


def test_renewing_anonymous_volumes_also_recreates_a_service_that_has_none(project):
    write("compose.yaml", WEB)
    compose("up -d")
    before = listed("ID")
    compose("up -d -V")
    assert listed("ID")["web"] != before["web"]


def test_create_starts_nothing_and_stops_only_what_has_changed(project, cluster, monkeypatch):
    write("compose.yaml", TASKS)
    compose("create")
    assert set(listed().values()) == {"created"}
    printed = error_of("wait web")
    assert "no containers for project" in printed
    assert "service web is stopped" in printed
    compose("stop")
    assert started_by("start") == {"migrate", "backup", "web"}
    assert started_by("create") == set()
    monkeypatch.setenv("TAG", "2")
    compose("up --no-start")
    assert listed() == {"migrate": "exited", "backup": "exited", "web": "created"}
    assert run("get", "pods", "-n", project, "--field-selector=status.phase=Running", "-o", "name") == []
    compose("up -d web")
    assert listed()["web"] == "running"


def test_apply_names_a_task_that_still_runs_and_wait_returns_its_code(project, cluster, monkeypatch):
    monkeypatch.setattr(tracking, "SETTLE_SECONDS", 0)
    write("compose.yaml", f"{WEB}  load: {{image: app, restart: 'no'}}\n")
    warnings = invoke("apply", "-f", ".", "--wait").stderr
    assert "has not waited for service load to exit; if it is a task, run `windlass compose wait load`" in warnings
    assert "service web" not in warnings
    (pod,) = (name for name in names(cluster, "pods", project) if name.startswith("load"))

    async def fail_after_listing(client, target):
        pods = await list_pods(client, target)
        await asyncio.to_thread(cluster.fail_pod, pod, namespace=project, exit_code=3)
        return pods

    monkeypatch.setattr("windlass_compose.commands.wait.list_pods", fail_after_listing)
    result = invoke("compose", "wait", "--down-project", "load")
    assert result.exit_code == 3, result.output
    assert "exited with status code 3" in result.stdout
    assert listed() == {}


def test_the_lock_of_a_killed_command_expires(project, cluster, monkeypatch):
    monkeypatch.setattr(locking, "EXPIRY_SECONDS", 0)
    write("compose.yaml", "services: {web: {image: app, scale: 0}}")
    compose("create")
    metadata = {"name": f"compose-{project}", "namespace": project}
    lease = {"apiVersion": LEASES.api_version, "kind": "Lease", "metadata": metadata, "spec": {"holderIdentity": "ci"}}
    for line in ("compose up -d", "apply -f .", "compose down"):
        cluster.run(lambda client: client.create(LEASES, lease))
        result = invoke(*line.split())
        assert result.exit_code == 0, result.output
        assert "Waiting for ci" in result.stderr
        assert names(cluster, "leases", project) == set()


def test_a_second_command_converts_only_after_the_first(cluster):
    scope = SimpleNamespace(namespace="default", run_light=cluster.run)
    steps = []
    is_waiting = threading.Event()

    async def convert():
        steps.append("second")

    def second():
        with locking.ProjectLock(scope, "shop", lambda _: is_waiting.set()) as lock:
            cluster.run(lambda client: lock.convert(client, convert))

    with ThreadPoolExecutor() as pool:
        with locking.ProjectLock(scope, "shop", print) as first:
            assert cluster.run(first.acquire)
            done = pool.submit(second)
            assert is_waiting.wait(60)
            steps.append("first")
        done.result()
    assert steps == ["first", "second"]


def test_a_command_that_has_lost_its_lock_converts_again(cluster):
    results = iter(["outdated", "current"])

    async def convert(client):
        result = next(results)
        if result == "outdated":
            await client.delete(LEASES, "compose-shop", "default")
        return result

    with locking.ProjectLock(SimpleNamespace(namespace="default", run_light=cluster.run), "shop", print) as lock:
        assert cluster.run(lambda client: lock.convert(client, lambda: convert(client))) == "current"


async def denied(*_arguments, **_options):
    raise ForbiddenError("denied")


@pytest.mark.parametrize("verb", ["create", "get", "patch", "delete"])
def test_a_user_who_may_not_lock_a_project_gets_one_warning(cluster, monkeypatch, verb):
    monkeypatch.setattr(locking, "EXPIRY_SECONDS", 0)
    scope = SimpleNamespace(namespace="default", run_light=cluster.run)
    killed = locking.ProjectLock(scope, verb, print)
    cluster.run(killed.acquire)
    lines = []

    async def convert():
        return "converted"

    def without_verb(client):
        allowed = {name: getattr(client, name) for name in ("create", "get", "patch", "delete")}
        return SimpleNamespace(**allowed | {verb: denied})

    with locking.ProjectLock(scope, verb, lines.append) as lock:
        assert cluster.run(lambda client: lock.convert(without_verb(client), convert)) == "converted"
    assert sum(line.startswith(f"warning: cannot lock project {verb}: denied") for line in lines) == 1


def test_a_task_that_start_cannot_create_returns_with_up(project, monkeypatch):
    write("compose.yaml", TASKS)
    started_by("up -d")
    with monkeypatch.context() as patched:
        patched.setattr(Client, "apply", denied)
        assert "could not be created: denied; fix that, and run `windlass compose up -d`" in error_of("start migrate")
    assert started_by("up -d") == {"migrate", "backup"}

"""`cordon`, `uncordon` and `drain`."""

import pytest

from tests.support.waiting import wait_until
from windlass import ForbiddenError
from windlass.client import Client

pytestmark = pytest.mark.windlass(nodes=1)


@pytest.fixture(autouse=True)
def fast_and_uncordoned(user, monkeypatch):
    monkeypatch.setattr("windlass_cli.commands.drain.RETRY_SECONDS", 0.02)
    monkeypatch.setattr("windlass_cli.commands.drain.POLL_SECONDS", 0.02)
    yield
    user.ok("uncordon node1")
    user.ok("delete daemonsets,deployments,pdb,pods --all --wait=false")
    wait_until(lambda: not user.cluster.list("pods", user.namespace))


def pods(user):
    return [pod["metadata"]["name"] for pod in user.cluster.list("pods", user.namespace) if pod["spec"].get("nodeName")]


def test_cordon_and_uncordon(user):
    assert user.ok("cordon node1") == "node/node1 cordoned\n"
    assert user.get("nodes", "node1")["spec"]["unschedulable"]
    assert user.ok("cordon node/node1") == "node/node1 already cordoned\n"
    assert user.ok("uncordon -l kubernetes.io/hostname=node1") == "node/node1 uncordoned\n"
    assert not user.get("nodes", "node1")["spec"].get("unschedulable")
    assert (user("cordon absent").code, user("cordon pod/a").code, user("cordon").code) == (1, 2, 2)


def test_drain_evicts_nothing_until_every_guard_is_lifted(user):
    user.create(user.workload("DaemonSet"))
    user.wait("daemonsets", "web", lambda one: one.get("status", {}).get("numberReady"))
    user.run_pod("bare", volumes=[{"name": "scratch", "emptyDir": {}}])
    options = {"--ignore-daemonsets", "--delete-emptydir-data", "--force"}
    assert user.ok("drain node1 --dry-run", *options).endswith("node/node1 drained (dry run)\n")
    assert not user.get("nodes", "node1")["spec"].get("unschedulable")
    for missing in options:
        done = user("drain node1", *(options - {missing}))
        assert (done.code, [one for one in options if one in done.err]) == (1, [missing])
    assert len(pods(user)) == 2
    assert user.ok("drain node1", *options).endswith("pod/bare evicted\nnode/node1 drained\n")
    assert [name[:4] for name in pods(user)] == ["web-"]


def test_drain_respects_a_disruption_budget(user):
    spec = {"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}}
    user.create(
        user.workload(),
        {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "web"}, "spec": spec},
    )
    user.wait("poddisruptionbudgets", "web", lambda one: one.get("status", {}).get("currentHealthy"))
    (name,) = pods(user)
    done = user("drain node1 --timeout 300ms")
    assert (done.code, pods(user)) == (1, [name])
    assert f"it still has {user.namespace}/{name}" in done.err
    user.ok("delete pdb web")
    user.ok("drain node1")
    assert pods(user) == []


def test_drain_changes_nothing_without_the_right_to_list_claims(user, monkeypatch):
    user.run_pod("bare")
    list_objects = Client.list

    async def deny_claims(client, resource, *arguments, **options):
        if resource.plural == "persistentvolumeclaims":
            raise ForbiddenError("denied")
        return await list_objects(client, resource, *arguments, **options)

    with monkeypatch.context() as patch:
        patch.setattr(Client, "list", deny_claims)
        done = user("drain node1 --force")
    assert (done.code, done.out, pods(user)) == (1, "", ["bare"])
    assert "grant `list` on persistentvolumeclaims" in done.err
    assert not user.get("nodes", "node1")["spec"].get("unschedulable")

"""`windlass notify`, with the real Apprise, a mail server and a webhook."""

import json

import pytest

from tests.support.command_line import install_commands, run_windlass
from tests.support.inboxes import MailServer, Webhook
from tests.support.repository import ROOT
from tests.support.terminal import on_terminal
from windlass import ForbiddenError
from windlass_notify import plugin

pytestmark = pytest.mark.windlass(plugins=[plugin], nodes=0)


@pytest.fixture(autouse=True)
def installed(tmp_path, monkeypatch):
    install_commands("notify", tmp_path, monkeypatch)


def run(cluster, *arguments, url=None):
    result = run_windlass(["notify", *arguments, "--kubeconfig", str(cluster.kubeconfig)], stdin=url)
    text = result.output
    assert "t0ken" not in text
    return text


def test_targets_are_added_tested_listed_and_removed(windlass_cluster):
    cluster = windlass_cluster
    with MailServer() as mail, Webhook() as hook:
        assert run(cluster, "add", "ops", url=f"{mail.url}\n").endswith("the manager has sent a test message to ops\n")
        (received,) = mail.received
        assert (received["Subject"], received.get_content_type()) == ("[ops] Test message", "text/plain")
        assert "already exists" in run(cluster, "add", "ops", hook.url)
        hook.status = 403
        assert "failed: it responded with HTTP status 403" in run(cluster, "add", "ops", hook.url, "--replace")
        assert "failed: it responded" in run(cluster, "add", "beat", "--heartbeat", f"http://{hook.address}/t0ken")
        hook.status = 200
        assert "sent a heartbeat" in run(cluster, "test", "beat")
        assert hook.received[0] == {"path": "/t0ken"}
    assert run(cluster, "list").splitlines() == [
        "NAME   TYPE        INCIDENTS   UNSENT   STATUS",
        "beat   heartbeat   0           0        ok",
        "ops    messages    0           0        it responded with HTTP status 403",
    ]
    assert "t0ken" not in str(cluster.list("notificationtargets"))
    assert "does not accept the URL" in run(cluster, "add", "bad", "nothing://t0ken")
    assert "give a name" in run(cluster, "add", hook.url)
    assert [run(cluster, "remove", name) for name in ("ops", "beat")] == [
        "target ops removed\n",
        "target beat removed\n",
    ]
    assert cluster.list("notificationtargets") == cluster.list("secrets", "kube-system") == []


def test_the_administrator_of_every_namespace_cannot_add_a_target(windlass_cluster):
    binding = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "metadata": {"name": "ada"}}
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "admin"}
    windlass_cluster.apply(binding | {"roleRef": role, "subjects": [{"kind": "User", "name": "ada"}]})
    path, body = "/apis/notify.windlass.dev/v1/notificationtargets", {"metadata": {"name": "mine"}}
    with pytest.raises(ForbiddenError):
        windlass_cluster.run(lambda client: client.raw("POST", path, body=body, headers={"Impersonate-User": "ada"}))


@pytest.mark.long
def test_a_terminal_does_not_show_the_url(windlass_cluster):
    options = f"--kubeconfig {windlass_cluster.kubeconfig}"
    env = {"PYTHONPATH": str(ROOT / "tests/extensions")}
    with Webhook() as hook:
        reply = ("URL: ", f"http://{hook.address}/t0ken\n")
        session = on_terminal(f"notify add beat --heartbeat {options}", reply, env=env, fresh=True)
        assert hook.received[0] == {"path": "/t0ken"}
    assert session.screen == "URL: \ntarget beat saved\nthe manager has sent a heartbeat to beat\n"


def test_a_member_sees_the_targets_of_their_own_namespace_only(notified, windlass_cluster):
    cluster = windlass_cluster
    adding = ["add", "ada", "json://127.0.0.1/t0ken", "--for-namespace"]
    assert "'typo' does not exist" in run(cluster, *adding, "typo")
    assert "cannot be combined" in run(cluster, *adding, "default", "--heartbeat")
    assert "has sent a test message" in run(cluster, *adding, "default")
    assert "cannot be changed" in run(cluster, *adding, "kube-public", "--replace")
    assert "jobs:default" in run(cluster, "list")
    assert "when a run or a Job" in notified.sent[adding[2]][0]["lines"][0]
    run(cluster, "add", "other", *adding[2:], "kube-public")
    run(cluster, "add", "ops", adding[2])
    binding = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": {"name": "ada"}}
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"}
    cluster.apply(binding | {"roleRef": role, "subjects": [{"kind": "User", "name": "ada"}]})

    def read(namespace):
        path = f"/notify.windlass.dev/namespaces/{namespace}"
        return json.loads(cluster.run(lambda client: client.raw("GET", path, headers={"Impersonate-User": "ada"})).body)

    assert read("default") == {"targets": ["ada"], "clusterTargets": 1}
    with pytest.raises(ForbiddenError):
        read("kube-public")

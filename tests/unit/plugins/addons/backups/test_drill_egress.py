"""A drill's store limits its egress, and keeps pods and webhooks from avoiding the limit."""

from ipaddress import ip_network
from types import SimpleNamespace

import pytest

from tests.support.restores import built_in_rules, item, restore_of
from windlass.apis.resources import NAMESPACES, PODS, VALIDATINGWEBHOOKCONFIGURATIONS
from windlass.errors import BackupError
from windlass_admission.egress_limit import LimitedHostNetwork
from windlass_backups.cluster.drill import limit_egress
from windlass_backups.cluster.preparing import Target
from windlass_backups.commands.drill_egress import describe_limit, parse_limit
from windlass_kinds.objects.egress import EgressLimit

CRITICAL = {"priorityClassName": "system-node-critical"}


def system(text):
    return {"metadata": {"annotations": {} if text is None else {EgressLimit.ANNOTATION: text}}}


@pytest.mark.parametrize(
    ("text", "ranges"),
    [("none", []), ("", []), ("all", []), ("mail.test 192.0.2.7/24,2001:db8::1", ["192.0.2.0/24", "2001:db8::1"])],
)
def test_only_a_range_allows_something(text, ranges):
    assert EgressLimit.of(system(text)) == EgressLimit(tuple(map(ip_network, ranges)))


@pytest.mark.parametrize(
    ("is_limited", "network", "on_host"), [(True, "bridge", []), (True, "cni", ["cni"]), (False, "cni", ["app", "cni"])]
)
def test_a_drill_is_limited_before_it_starts(is_limited, network, on_host, tmp_path):
    hooks = [
        {"name": "outside", "clientConfig": {"url": "https://policy.test"}, "sideEffects": "None"},
        {"name": "inside", "clientConfig": {"service": {}}, "sideEffects": "None"},
    ]
    stored = [
        item(PODS, "shop/app", spec={"hostNetwork": True}),
        item(PODS, "shop/cni", spec={"hostNetwork": True, **CRITICAL}),
        item(VALIDATINGWEBHOOKCONFIGURATIONS, "policy", webhooks=hooks),
    ]
    restore = restore_of(stored, None, node_name="new", is_drill=True)
    limit_egress(restore, Target(tmp_path).egress if is_limited else None, network)
    built_in_rules().plan(restore, has_machines=False)
    limit = EgressLimit.of(restore.objects.get(NAMESPACES, "kube-system"))
    assert limit == (EgressLimit((), network == "cni") if is_limited else None)
    assert [pod["metadata"]["name"] for pod in restore.objects.of(PODS) if pod["spec"].get("hostNetwork")] == on_host
    kept = restore.objects.get(VALIDATINGWEBHOOKCONFIGURATIONS, "policy")["webhooks"]
    assert kept == (hooks[1:] if is_limited else hooks)


def test_a_drill_that_cannot_store_its_limit_fails():
    restore = SimpleNamespace(objects=SimpleNamespace(get=lambda *_: None))
    with pytest.raises(BackupError, match="lacks the Namespace kube-system"):
        limit_egress(restore, EgressLimit(), "bridge")


@pytest.mark.parametrize(
    ("text", "spec", "operation", "is_moved"),
    [
        ("none", {}, "CREATE", True),
        ("none", CRITICAL, "CREATE", True),
        ("none system-pods", {}, "CREATE", True),
        ("none system-pods", CRITICAL, "CREATE", False),
        ("none", {}, "UPDATE", False),
        (None, {}, "CREATE", False),
    ],
)
def test_a_new_pod_is_moved_off_the_hosts_network(text, spec, operation, is_moved):
    pod = {"spec": {"hostNetwork": True, **spec}}
    reader = SimpleNamespace(get=lambda *_: system(text))
    request = SimpleNamespace(obj=pod, operation=operation, resource="pods", subresource="", reader=reader, warnings=[])
    LimitedHostNetwork().admit(request)
    assert ("hostNetwork" not in pod["spec"]) is is_moved
    assert bool(request.warnings) is is_moved


def test_all_lifts_the_limit():
    assert parse_limit(["192.0.2.0/24", "all"]) is None
    assert describe_limit(None).startswith("egress is allowed")


def test_a_drill_names_only_the_pods_that_it_moves():
    stored = [item(PODS, "shop/agent", spec={"hostNetwork": True}), item(PODS, "shop/web", spec={})]
    restore = restore_of(stored, None, node_name="new", is_drill=True)
    limit_egress(restore, EgressLimit(), "bridge")
    assert "agent" in restore.notes[-1]
    assert "web" not in restore.notes[-1]

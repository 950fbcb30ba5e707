"""Charging, refunding and recounting one quota."""

from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.pods import build_pod
from windlass.apimachinery.quantity import compare
from windlass_kinds.core.v1.pods.quantities import minus, plus, pod_amounts
from windlass_kinds.rules.quota_charges import (
    EXPIRES_SECONDS,
    ChargeRequest,
    QuotaExceededError,
    charge,
    pending_charges,
    recount,
    refund,
)
from windlass_kinds.rules.quota_usage import PODS, SERVICES, usage_of

NOW = datetime(2026, 1, 1, 12, 0, 0, tzinfo=UTC)


def quota(used=None, **hard):
    hard = {name.replace("_", "."): bound for name, bound in hard.items()}
    status = {"hard": dict(hard), "used": used or dict.fromkeys(hard, "0")}
    return {"metadata": {"name": "q", "namespace": "ns"}, "spec": {"hard": hard}, "status": status}


def pod(uid, cpu="0"):
    return build_pod(uid, uid=uid, containers=[{"name": "c", "resources": {"requests": {"cpu": cpu}}}])


def asked(new, old=None, sort=PODS, now=NOW, write="w"):
    return ChargeRequest(sort, new, old, now, write)


def test_a_charge_is_used_and_pending_until_refunded():
    before = quota(pods="2", requests_cpu="1")
    after = charge(before, asked(pod("a", "300m")))
    assert after["status"]["used"] == {"pods": "1", "requests.cpu": "300m"}
    assert [(one.uid, one.used) for one in pending_charges(after)] == [("a", {"pods": "1", "requests.cpu": "300m"})]
    back = refund(after, "a/0/w")
    assert back == before
    assert refund(back, "a/0/w") is None


def test_exceeding_a_quota_is_rejected_with_kubernetes_message():
    full = quota({"pods": "1", "requests.cpu": "800m"}, pods="1", requests_cpu="1")
    with pytest.raises(QuotaExceededError) as refused:
        charge(full, asked(pod("a", "300m")))
    assert str(refused.value) == (
        "exceeded quota: q, requested: pods=1,requests.cpu=300m, used: pods=1,requests.cpu=800m, limited: pods=1,requests.cpu=1"
    )
    with pytest.raises(QuotaExceededError, match=r"failed quota: q: must specify limits\.cpu for: c"):
        charge(quota(limits_cpu="1"), asked(pod("a")))
    uncounted = quota(pods="1")
    del uncounted["status"]["used"]
    with pytest.raises(QuotaExceededError, match="status unknown for quota: q, resources: pods"):
        charge(uncounted, asked(pod("a")))


def test_bounds_that_are_not_enforced_yet_do_not_count():
    fresh = quota(pods="0")
    fresh["status"] = {}
    assert charge(fresh, asked(pod("a"))) is None


def test_a_scoped_quota_is_not_charged_for_other_pods():
    scoped = quota(pods="0")
    scoped["spec"]["scopes"] = ["Terminating"]
    assert charge(scoped, asked(pod("a"))) is None


def test_a_charge_drops_expired_charges_and_keeps_other_annotations():
    before = quota(pods="9")
    before["metadata"]["annotations"] = {"team": "a"}
    early = NOW - timedelta(seconds=EXPIRES_SECONDS + 1)
    after = charge(charge(before, asked(pod("a"), now=early)), asked(pod("b")))
    assert [one.uid for one in pending_charges(after)] == ["b"]
    assert after["metadata"]["annotations"]["team"] == "a"


def test_a_refund_follows_a_change_of_the_status():
    charged = charge(quota(pods="2", requests_cpu="1"), asked(pod("a", "300m")))
    charged["status"]["used"] = {"requests.cpu": "100m"}
    assert refund(charged, "a/0/w")["status"]["used"] == {"requests.cpu": "0"}


def service(kind, revision="7"):
    return {"metadata": {"uid": "s", "resourceVersion": revision}, "spec": {"type": kind, "ports": [{"port": 1}]}}


def test_an_update_is_charged_what_it_adds_and_never_rejected_for_what_it_frees():
    """C076. A quota that was lowered below its use lets everything shrink."""
    bounds = {"services": "1", "services_nodeports": "1"}
    held = quota({"services": "1", "services.nodeports": "0"}, **bounds)
    after = charge(held, asked(service("NodePort"), service("ClusterIP"), SERVICES))
    assert after["status"]["used"] == {"services": "1", "services.nodeports": "1"}
    assert [(one.after, one.used) for one in pending_charges(after)] == [(7, {"services.nodeports": "1"})]
    over = quota({"services": "5", "services.nodeports": "5"}, **bounds)
    assert charge(over, asked(service("ClusterIP"), service("NodePort"), SERVICES)) is None


def test_of_two_updates_of_one_state_the_loser_takes_back_its_own_charge():
    """Both stand until one commit has failed; then what the other one added is left."""
    held = quota({"services": "1", "services.nodeports": "0", "services.loadbalancers": "0"},
                 services="9", services_nodeports="9", services_loadbalancers="9")  # fmt: skip
    first = asked(service("NodePort"), service("ClusterIP"), SERVICES, write="first")
    second = asked(service("LoadBalancer"), service("ClusterIP"), SERVICES, write="second")
    both = charge(charge(held, first), second)
    assert both["status"]["used"]["services.nodeports"] == "2"
    left = refund(both, first.key)
    assert left["status"] == charge(held, second)["status"]
    assert [(one.uid, one.after) for one in pending_charges(left)] == [("s", 7)]


def test_a_recount_keeps_pending_charges_and_drops_expired_ones():
    charged = charge(charge(quota(pods="9"), asked(pod("a"))), asked(pod("b"), now=NOW - timedelta(seconds=50)))
    later = NOW + timedelta(seconds=EXPIRES_SECONDS - 20)
    kept = recount(charged, {PODS: []}, lambda one: one.is_over(later))
    assert kept["status"]["used"] == {"pods": "1"}
    assert [one.uid for one in pending_charges(kept)] == ["a"]
    seen = recount(kept, {PODS: [usage_of(PODS, pod("a"), NOW)]}, lambda one: one.uid == "a")
    assert seen["status"]["used"] == {"pods": "1"}
    assert "annotations" not in seen["metadata"]


def test_a_recount_applies_new_limits_and_keeps_uncounted_usage():
    before = quota({"pods": "3", "count/odd.example.com": "4"}, pods="5")
    before["spec"]["hard"] = {"pods": "1", "configmaps": "2", "count/odd.example.com": "9"}
    after = recount(before, {PODS: [], ("", "configmaps"): [{"configmaps": "1"}, {"configmaps": "1"}]}, lambda _: True)
    assert after["status"] == {
        "hard": {"pods": "1", "configmaps": "2", "count/odd.example.com": "9"},
        "used": {"pods": "0", "configmaps": "2", "count/odd.example.com": "4"},
    }


def test_a_recount_fills_a_new_quota_and_drops_a_removed_limit():
    new = {"metadata": {"name": "q"}, "spec": {"hard": {"pods": "1"}}}
    wanted = {"hard": {"pods": "1"}, "used": {"pods": "0"}}
    assert charge(new, asked(pod("a"))) is None
    assert recount(new, {PODS: []}, lambda _: True)["status"] == wanted
    assert recount({**new, "status": {"used": {"secrets": "1"}}}, {PODS: []}, lambda _: True)["status"] == wanted
    assert recount({"metadata": {"name": "q"}}, {}, lambda _: True)["status"] == {"hard": {}, "used": {}}


@pytest.mark.parametrize("broken", ["", "{", "[]", '{"a/0":{}}', '{"a/0":7}'])
def test_a_broken_annotation_counts_as_nothing(broken):
    odd = quota(pods="1")
    odd["metadata"]["annotations"] = {"quota.windlass.dev/pending-charges": broken}
    assert pending_charges(odd) == []


QUANTITIES = st.sampled_from(["0", "1m", "250m", "1", "3", "1Ki", "1Mi", "2Gi", "1500M"])


@given(st.dictionaries(st.sampled_from("ab"), QUANTITIES), st.dictionaries(st.sampled_from("ab"), QUANTITIES))
def test_subtraction_undoes_addition(first, second):
    ended = minus(plus(first, second), second)
    assert all(compare(text, first.get(name, "0")) == 0 for name, text in ended.items())
    assert ended.keys() == first.keys() | second.keys()


@given(st.lists(st.sampled_from(["100m", "250m", "1", "0"]), max_size=12), st.sampled_from(["0", "1", "2", "10"]))
def test_charges_never_pass_a_bound_and_a_recount_agrees_with_them(cpus, bound):
    held, taken = quota(pods="6", requests_cpu=bound), []
    for number, cpu in enumerate(cpus):
        try:
            held = charge(held, asked(pod(f"p{number}", cpu))) or held
            taken.append(pod(f"p{number}", cpu))
        except QuotaExceededError:
            continue
        assert all(compare(held["status"]["used"][name], top) <= 0 for name, top in held["spec"]["hard"].items())
    counted = recount(held, {PODS: [usage_of(PODS, one, NOW) for one in taken]}, lambda _: True)
    assert all(compare(text, held["status"]["used"][name]) == 0 for name, text in counted["status"]["used"].items())


def test_sidecars_run_beside_and_init_containers_before():
    def container(cpu, **more):
        return {"resources": {"requests": {"cpu": cpu}}, **more}

    spec = {
        "containers": [container("1")],
        "initContainers": [container("500m", restartPolicy="Always"), container("2")],
        "overhead": {"cpu": "100m", "memory": "1Mi"},
    }
    assert pod_amounts(spec, "requests") == {"cpu": "2600m", "memory": "1Mi"}
    assert pod_amounts(spec, "limits") == {}

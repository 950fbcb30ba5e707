"""`up` waits long for a slow process, and less for one that reports a problem."""

from datetime import UTC, datetime
from itertools import count
from types import SimpleNamespace

import pytest

from windlass.cli.local import ready
from windlass_cluster.lifecycle import ready as nodes


@pytest.fixture
def processes(monkeypatch, tmp_path):
    """A process that runs, and a clock on which every poll takes ten seconds."""
    for module in (ready, nodes):
        monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=count(0, 10).__next__, sleep=lambda _: None))
    return SimpleNamespace(get=lambda _: SimpleNamespace(running=True), log_path=lambda name: tmp_path / name)


def test_the_goal_and_each_problem_are_printed_once(processes, capsys, tmp_path):
    problems = ["", "", "no network", "no network", "no runtime", ""]
    ready.wait_until(iter([*(False for _ in problems), True]).__next__, processes, "agent", iter(problems).__next__)
    assert capsys.readouterr().err.splitlines() == [
        f"waiting for agent to start; its log is {tmp_path}/agent",
        "agent is not ready yet: no network",
        "agent is not ready yet: no runtime",
    ]


@pytest.mark.parametrize(("problem", "seconds"), [("", 310), ("store failed", 70)])
def test_a_reported_problem_shortens_the_wait(processes, problem, seconds):
    with pytest.raises(ready.NotReadyError, match=f"apiserver was not ready within {seconds} s"):
        ready.wait_until(lambda: False, processes, "apiserver", lambda: problem)


def test_a_new_problem_is_progress(processes):
    problems = iter(["store failed"] * 5 + ["cache not synced"] * 5)
    ready.wait_until(iter([False] * 10 + [True]).__next__, processes, "apiserver", problems.__next__)
    assert not list(problems)


def test_failed_readiness_checks_are_the_api_servers_problem():
    api = SimpleNamespace(fetch=lambda _: (500, b"[+]ping ok\n[-]store failed\nreadyz check failed\n"))
    assert ready.why_api_not_ready(api) == "store failed"


def test_a_certificate_error_is_the_api_servers_problem():
    api = SimpleNamespace(fetch=lambda _: (0, b"[SSL: CERTIFICATE_VERIFY_FAILED] certificate is not yet valid"))
    assert ready.why_api_not_ready(api).endswith("not yet valid; run `windlass doctor`")


@pytest.mark.parametrize(
    ("controller", "tainted_reads", "printed"),
    [
        ("nodelifecycle", 3, ["waiting for"]),
        ("nodelifecycle", 1000, ["waiting for", "warning: node"]),
        ("job", 1000, ["warning: node"]),
    ],
)
def test_up_waits_for_the_readiness_taints_only_if_a_controller_removes_them(
    processes, capsys, controller, tainted_reads, printed
):
    reads = count()

    def get(path):
        if path == nodes.REPORTS:
            return {
                "items": [{"spec": {"process": "manager", "plugins": [{"drivers": [f"controllers/{controller}"]}]}}]
            }
        keys = ["dedicated", *(["node.kubernetes.io/not-ready"] if next(reads) < tainted_reads else [])]
        return {"spec": {"taints": [{"key": key} for key in keys]}}

    nodes.wait_untainted(SimpleNamespace(get=get), "one")
    lines = capsys.readouterr().err.splitlines()
    assert [" ".join(line.split()[:2]) for line in lines] == printed
    assert all("controllers/nodelifecycle" in line for line in lines)


@pytest.mark.parametrize(("year", "is_new"), [(2019, False), (2021, True), (2999, False)])
def test_a_lease_is_new_by_its_date_or_once_it_changes(year, is_new):
    spec = {"holderIdentity": "one", "renewTime": f"{year}-01-01T00:00:00Z"}
    lease = ready.LeaseRenewal(SimpleNamespace(get=lambda _: {"spec": spec}), "", datetime(2020, 1, 1, tzinfo=UTC))
    assert [lease.has_happened(), lease.has_happened()] == [is_new, is_new]
    spec["renewTime"] = f"{year}-01-01T00:00:10Z"
    assert lease.has_happened()


def test_an_api_server_without_pods_is_reported_at_once(processes):
    api = SimpleNamespace(fetch=lambda path: (404 if path.startswith("/api/v1/pods") else 200, b""))
    with pytest.raises(ready.NotReadyError, match=r"does not serve pods, so no pod can run; .* windlass-kinds-core"):
        nodes.wait_for_api(api, processes)

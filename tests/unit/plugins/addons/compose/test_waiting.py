"""What a command prints while it waits for services to start."""

from types import SimpleNamespace

from windlass_compose.commands.waiting import _report_blocked


def test_a_blocked_start_is_reported_once(capsys):
    status = {"name": "db", "state": {"waiting": {"reason": "StartBlocked", "message": "another container writes"}}}
    pods = [{}, {"status": {"containerStatuses": [status]}}]
    service = SimpleNamespace(name="db", containers=[SimpleNamespace(pod=pod) for pod in pods])
    reported = set()

    for _ in range(2):
        _report_blocked([service], reported)

    assert capsys.readouterr().err == "Service db waits, because another container writes\n"

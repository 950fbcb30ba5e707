"""The check of `spec.parameters`, with the output of PostgreSQL 17."""

from contextlib import aclosing
from types import SimpleNamespace

import pytest

from tests.support.postgres import PRIMARY, STANDBY, observed
from windlass.clock import SystemClock
from windlass_postgres import parameters
from windlass_postgres.manifests import parameters_digest

ACCEPTED = (b"", b'{"status": "Success"}')
REJECTED = (
    b'2027-01-09 GMT [7] FATAL:  invalid value for parameter "work_mem"\nHINT:  units',
    b'{"message": "exit 1"}',
)
UNREACHABLE = (b"", b'{"message": "no agent"}')
SPEC = {"parameters": {"work_mem": "8 mb"}}
CHECKED = {"checkedParameters": parameters_digest(SPEC), "parameterError": None, "checkError": None}


@pytest.mark.parametrize(
    ("results", "patch"),
    [
        ([ACCEPTED], CHECKED),
        ([REJECTED], CHECKED | {"parameterError": 'invalid value for parameter "work_mem"'}),
        ([UNREACHABLE, ACCEPTED], CHECKED),
        ([UNREACHABLE, UNREACHABLE], {"checkError": "pod shop-postgres-1: no agent"}),
    ],
)
async def test_the_first_instance_that_can_run_it_decides(monkeypatch, results, patch):
    remaining = iter(results)

    async def messages():
        errors, status = next(remaining)
        yield 2, errors
        yield 3, status

    monkeypatch.setattr(parameters, "HttpTransport", SimpleNamespace)
    monkeypatch.setattr("windlass.client.channels.open_channels", lambda *_: aclosing(messages()))
    state = observed(PRIMARY, STANDBY, **SPEC)
    for instance in state.instances:
        instance.pod["metadata"]["namespace"] = "default"
        instance.pod["status"]["phase"] = "Running"
    client = SimpleNamespace(transport=SimpleNamespace())
    assert await parameters.check_parameters(client, SystemClock(), state) == patch

"""A Secret's value is where it belongs and nowhere else, whatever goes wrong and however much is logged."""

import base64
import json
import secrets
from contextlib import suppress
from pathlib import Path

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.root, pytest.mark.kubectl, pytest.mark.busybox]

CANARY = f"canary-{secrets.token_hex(8)}"
ENCODED = base64.b64encode(CANARY.encode()).decode()
WORDS = (CANARY, ENCODED)


@pytest.fixture(scope="session", autouse=True)
def loud():
    """Everything logs all it has to say."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("WINDLASS_LOG_LEVEL", "debug")
        yield


def tells(text):
    return [word for word in WORDS if word in text]


def secret(name, **fields):
    return json.dumps({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, **fields})


def broken_writes():
    """What a client can do wrong with a value in its hands."""
    yield "create", "-f-", secret("a", data={"key": CANARY})
    yield "create", "-f-", secret("a", data={"key": [ENCODED]})
    yield "create", "-f-", secret("a", data={"no/key": ENCODED})
    yield "create", "-f-", secret("a", stringData={"key": {"deep": CANARY}})
    yield "create", "-f-", secret("A_B", stringData={"key": CANARY})
    yield "create", "-f-", secret("a", type="kubernetes.io/tls", stringData={"tls.crt": CANARY})
    yield "create", "-f-", secret("a", type="kubernetes.io/dockerconfigjson", stringData={".dockerconfigjson": CANARY})
    yield "create", "--validate=strict", "-f-", secret("a", stringDate={"key": CANARY})
    yield "create", "-f-", secret("a", stringData={"key": CANARY * 40_000})
    yield "create", "-f-", secret("known", stringData={"key": CANARY})
    yield "replace", "-f-", secret("known", stringData={"key": f"other {CANARY}"})
    test = json.dumps([{"op": "test", "path": "/data/key", "value": f"x{ENCODED}"}])
    yield "patch", "secret", "known", "--type=json", "-p", test, ""
    yield "patch", "secret", "known", "--type=merge", "-p", json.dumps({"data": {"key": f"{CANARY}!"}}), ""
    yield "patch", "secret", "known", "-p", json.dumps({"data": CANARY}), ""
    yield "patch", "secret", "known", "-p", json.dumps({"immutable": CANARY}), ""


def everything_said(machine):
    """All that somebody may read who may not read Secrets."""
    yield from ((str(log), log.read_text(errors="replace")) for log in (machine.data_dir / "logs").iterdir())
    yield "dockerd", machine.dockerd.log.read_text(errors="replace")
    for what in ("events", "pods", "nodes", "configmaps"):
        yield what, machine.kubectl("get", what, "-A", "-o", "yaml", "--show-managed-fields")
    yield "describe", machine.kubectl("describe", "pods,secrets,nodes")
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            yield str(path), path.read_text(errors="replace")
        except OSError:
            continue


def inspected(dockerd):
    """All containers; None when one went between the two questions."""
    with suppress(RuntimeError):
        return json.loads(dockerd.docker("inspect", *dockerd.docker("ps", "-aq").split()))


def test_nobody_else_learns_a_secret(machine, sleeper):
    machine.kubectl("apply", "-f", "-", text=secret("known", stringData={"key": CANARY}, immutable=True))
    known = {"secretKeyRef": {"name": "known", "key": "key"}}
    mount = {"name": "files", "mountPath": "/files"}
    files = {"name": "files", "secret": {"secretName": "known"}}
    holder = sleeper(env=[{"name": "VALUE", "valueFrom": known}], volumeMounts=[mount])
    machine.create("holder", holder, volumes=[files])
    machine.create("other", sleeper())
    missing = {"secretKeyRef": {"name": "known", "key": "none"}}
    machine.create("lacking", sleeper(env=[{"name": "A", "valueFrom": known}, {"name": "B", "valueFrom": missing}]))
    failing = sleeper(env=[{"name": "VALUE", "valueFrom": known}], workingDir="/bin/busybox")
    machine.create("failing", failing)
    for *command, text in broken_writes():
        machine.kubectl(*command, check=False, text=text)
    machine.wait(lambda: machine.is_ready("holder") and machine.is_ready("other"))
    machine.wait(lambda: "waiting" in machine.main("lacking").get("state", {}))
    machine.wait(
        lambda: (
            machine.main("failing").get("state", {}).get("waiting", {}).get("reason") not in (None, "ContainerCreating")
        )
    )

    assert {where: tells(text) for where, text in everything_said(machine) if tells(text)} == {}
    found = machine.wait(lambda: inspected(machine.dockerd))
    holding = {one["Config"]["Labels"]["io.kubernetes.pod.name"] for one in found if tells(json.dumps(one))}
    assert holding <= {"holder", "failing"}, "only the containers that are given it"
    assert "holder" in holding
    assert ENCODED in machine.kubectl("get", "secret", "known", "-o", "yaml")
    machine.kubectl("delete", "pod,secret", "--all", "--timeout=60s")

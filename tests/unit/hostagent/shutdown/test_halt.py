"""A node that stops gives its pods what their deletion would, and they return with it."""

import asyncio
import math

import pytest

from tests.support.container_journal import Journal
from tests.support.restarting_node import Machine
from windlass import RuntimeDriverError
from windlass.apis.resources import PODS
from windlass_hostagent.cleanup import record_exits
from windlass_hostagent.shutdown import halt as halt_module
from windlass_hostagent.shutdown.halt import NodeHalt
from windlass_hostagent.shutdown.requests import serve_requests
from windlass_hostagent.shutdown.unattended import UnattendedNode
from windlass_hostlib.halting import halted_pods

STOP = "hollow.windlass.dev/stop-seconds"
RUN = "hollow.windlass.dev/run-seconds"
CRITICAL = 2_000_000_000


def container(name, hook=None, **fields):
    lifecycle = {"lifecycle": {"preStop": hook}} if hook else {}
    return {"name": name, "image": "app:1", **lifecycle, **fields}


def command(name):
    return {"exec": {"command": [name]}}


@pytest.fixture
async def machine(boxes):
    made = Machine(boxes)
    await made.up()
    return made


async def create(machine, *pods):
    for one in pods:
        machine.api.put(PODS, one)
    await machine.node.advance(1)
    return Journal(machine.node)


def halt_of(machine):
    return NodeHalt(machine.node.context, machine.node.manager, {})


async def finish(machine, work, seconds):
    task = asyncio.ensure_future(work)
    await machine.node.advance(seconds)
    assert task.done()
    await task


async def running(machine):
    return sorted(c.name for c in await machine.runtime.list_containers() if c.state == "running")


def exit_with_0_on_sigterm(machine):
    async def stop_container(container_id, _seconds):
        machine.runtime._finish(machine.runtime._containers[container_id], 0, "")

    machine.runtime.stop_container = stop_container


@pytest.fixture(params=["agent", "no agent"])
def stop(request, machine):
    """Stop the pods as `windlass down` does, within some seconds of the fake clock. Return the messages."""

    async def stop(seconds, longest=math.inf):
        node = machine.node
        messages = []
        if request.param == "agent":
            await finish(machine, halt_of(machine).stop_pods(longest, messages.append), seconds)
        else:
            await node.crash()
            await record_exits(node.runtime, node.context.data_dir)
            unattended = UnattendedNode(node.runtime, node.context.data_dir, node.clock, messages.append)
            await finish(machine, unattended.stop_pods(longest), seconds)
        assert await running(machine) == []
        return messages

    return stop


async def test_hooks_run_first_and_sidecars_and_critical_pods_stop_last(machine, pod, stop):
    sidecar = container("proxy", restartPolicy="Always")
    apps = [container("app", command("save")), container("sleeper", {"sleep": {"seconds": 3}})]
    journal = await create(
        machine,
        pod("dns", uid="uid-2", containers=[container("dns")], priority=CRITICAL),
        pod(containers=apps, initContainers=[sidecar]),
    )
    journal.exec_seconds["save"] = 2
    assert await stop(4) == []
    assert journal.order("exec", "stop") == ["save", "app", "sleeper", "proxy", "dns"]


async def test_a_pod_gets_its_whole_grace_period_and_is_named_meanwhile(machine, pod, stop):
    await create(machine, pod(terminationGracePeriodSeconds=600, annotations={STOP: "100"}))
    messages = await stop(101)
    assert messages[:2] == ["waiting up to 595 s for pod default/web", "waiting up to 580 s for pod default/web"]
    assert all(message.startswith("waiting") for message in messages)


@pytest.mark.parametrize(
    ("longest", "seconds", "message"),
    [
        (math.inf, 4, "pod default/web was killed, because it did not exit within its grace period of 4 s"),
        (3, 3, "pod default/web has a grace period of 4 s, but was killed after 3 s"),
    ],
)
async def test_a_killed_pod_is_named(machine, pod, stop, longest, seconds, message):
    await create(machine, pod(terminationGracePeriodSeconds=4, annotations={STOP: "100"}))
    assert await stop(seconds, longest) == [message]


async def test_a_hook_that_fails_or_hangs_is_named(machine, pod, stop):
    containers = [container("a", command("fails")), container("b", command("hangs"))]
    journal = await create(machine, pod(containers=containers, terminationGracePeriodSeconds=3))
    journal.exec_codes["fails"] = 1
    journal.exec_seconds["hangs"] = 100
    assert sorted(await stop(4)) == [
        "pod default/web: the preStop hook of container a failed",
        "pod default/web: the preStop hook of container b did not finish within 3 s",
    ]


@pytest.mark.parametrize("loss", ["down", "reboot"])
@pytest.mark.parametrize(
    ("policy", "phase", "starts"), [("Always", "Running", 2), ("OnFailure", "Running", 2), ("Never", "Failed", 1)]
)
async def test_an_exit_on_sigterm_is_no_success(machine, pod, loss, policy, phase, starts):
    await create(machine, pod(restartPolicy=policy))
    exit_with_0_on_sigterm(machine)
    machine.reach_api(reachable=False)
    await finish(machine, halt_of(machine).stop_pods(math.inf, print), 1)
    await machine.restart_after(loss)
    assert (machine.status["phase"], len(machine.starts)) == (phase, starts)


async def test_an_init_container_that_exits_on_sigterm_runs_again(machine, pod):
    await create(machine, pod(initContainers=[container("migrate")], annotations={RUN: "1000"}))
    exit_with_0_on_sigterm(machine)
    machine.reach_api(reachable=False)
    await finish(machine, halt_of(machine).stop_pods(math.inf, print), 1)
    await machine.node.crash()
    await machine.up()
    await machine.node.advance(1)
    assert machine.starts == ["migrate", "migrate"]


async def test_nothing_starts_until_the_last_holder_has_gone(machine, pod):
    await create(machine, pod())
    halt = halt_of(machine)
    with halt.holding():
        with halt.holding():
            await finish(machine, halt.stop_pods(math.inf, print), 1)
        await create(machine, pod("new", uid="uid-2", containers=[container("new")]))
        await machine.node.advance(60)
        assert await running(machine) == []
        assert (machine.status["phase"], machine.entry("main")["ready"]) == ("Running", False)
    await machine.node.advance(1)
    assert await running(machine) == ["main", "new"]


async def test_a_second_request_shortens_the_first(machine, pod):
    await create(machine, pod(terminationGracePeriodSeconds=600, annotations={STOP: "500"}))
    patient = asyncio.ensure_future(halt_of(machine).stop_pods(math.inf, print))
    await machine.node.advance(10)
    await finish(machine, halt_of(machine).stop_pods(3, print), 3)
    assert patient.done()


async def test_a_container_that_outlives_the_halt_can_still_succeed(machine, pod):
    await create(machine, pod(restartPolicy="Never", containers=[container("main", {"sleep": {"seconds": 20}})]))
    halting = asyncio.ensure_future(halt_of(machine).stop_pods(math.inf, print))
    await machine.node.advance(1)
    halting.cancel()
    await machine.node.crash()
    await machine.up()
    await machine.exit("main")
    assert machine.status["phase"] == "Succeeded"


async def test_a_runtime_that_is_down_is_not_waited_for(machine, pod):
    async def unavailable(*_):
        raise RuntimeDriverError("no socket")

    await create(machine, pod())
    machine.runtime.pod_sandbox_status = unavailable
    messages = []
    await finish(machine, halt_of(machine).stop_pods(math.inf, messages.append), 0)
    assert messages == ["pod default/web did not stop gracefully: no socket"]


async def test_the_drivers_of_brokered_volumes_are_left_for_the_cleanup(machine, pod, monkeypatch):
    monkeypatch.setattr(halt_module, "brokered_pods", lambda *_: {"uid-1"})
    await create(machine, pod(), pod("driver", uid="uid-2", containers=[container("driver")]))
    halt = NodeHalt(machine.node.context, machine.node.manager, {"csi": None})
    assert await halt.needed_seconds() == 60
    await halt.stop_pods(math.inf, print, cleans_up=True)
    assert await running(machine) == ["driver"]


async def test_the_pods_of_a_deleted_node_get_their_grace_period(machine, pod):
    journal = await create(machine, pod(terminationGracePeriodSeconds=90))
    machine.node.manager.remove_all()
    await machine.node.advance(1)
    assert [name for name, _ in journal.of("stop")] == ["main 90"]


async def test_a_command_halts_the_pods_for_as_long_as_it_is_connected(machine, pod, tmp_path):
    journal = await create(machine, pod(containers=[container("main", command("save"))]))
    journal.exec_codes["save"] = 1
    messages = []
    with halted_pods(tmp_path, math.inf, messages.append, cleans_up=True):
        assert (messages, await running(machine)) == ([], ["main"])  # nobody listens yet
    server = asyncio.ensure_future(serve_requests(halt_of(machine), tmp_path))
    await machine.node.settle()
    request = halted_pods(tmp_path, math.inf, messages.append, cleans_up=True)
    await asyncio.to_thread(request.__enter__)
    await machine.node.advance(30)
    assert (messages, await running(machine)) == (["pod default/web: the preStop hook of container main failed"], [])
    request.__exit__(None, None, None)
    await machine.node.advance(1)
    assert await running(machine) == ["main"]
    server.cancel()
    await asyncio.wait([server])


async def test_a_grace_of_0_kills_without_hooks(machine, pod, tmp_path):
    journal = await create(machine, pod(containers=[container("main", command("save"))]))
    await machine.node.crash()
    await finish(machine, UnattendedNode(machine.runtime, tmp_path, machine.node.clock, print).stop_pods(0), 0)
    assert (journal.of("exec"), [name for name, _ in journal.of("stop")]) == ([], ["main 0"])


async def test_a_plain_pod_is_not_disturbed_by_a_halt_that_never_reached_it(machine, pod, tmp_path):
    await create(machine, pod())
    with halt_of(machine).holding():
        assert await machine.node.manager.halt("deleted-meanwhile", math.inf) == []
    await machine.node.advance(1)
    assert (machine.starts, await running(machine)) == (["main"], ["main"])
    assert list(tmp_path.rglob("*.json*")) == []

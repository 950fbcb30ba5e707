"""Machines cost money, also when a provider, a machine or a manager fails."""

import asyncio
import threading

import pytest

from tests.support.machine_pools import pool_manifest, requesting
from windlass.errors import ConflictError, InvalidError
from windlass_pools import NewMachine
from windlass_pools.machines import new_name
from windlass_pools.names import POOLS
from windlass_pools.record import Record
from windlass_pools.schemas import state_of


def reasons(cluster):
    return {event["reason"] for event in cluster.list("events", "") if event["involvedObject"]["kind"] == "MachinePool"}


def add_unrecorded(pooled, pool="cpu"):
    """Give the cloud a machine of a pool whose status lacks it."""
    cluster = pooled.cluster.get("namespaces", "kube-system")["metadata"]["uid"]
    machine = NewMachine(name=new_name(cluster, pool), user_data="", script="", join_command=())
    pooled.cloud.add(machine, (cluster, pool, None))
    return machine.name


def test_a_machine_that_never_joins_is_deleted_and_reported(pooled):
    cluster = pooled.start(pool_manifest(joinTimeoutSeconds=30), requesting("web"))
    (name,) = pooled.cloud.machines
    assert len(pooled.tokens()) == 1
    cluster.advance(32)
    assert (pooled.cloud.machines, pooled.tokens()) == ({}, [])
    hint = "from another network, that needs `windlass up --encrypt` or `--no-encrypt` first"
    assert pooled.status()["failure"] == f"{name} was given up after 30 s: it has not joined; {hint}"
    assert "FailedJoin" in reasons(cluster)
    assert pooled.status()["failure"] in pooled.problems()["MachineFailed"]["evidence"]
    assert pooled.wait_of("web") == "PoolFailing"


def test_failures_back_off_also_under_a_new_leader_until_the_pool_changes(pooled):
    pooled.cloud.errors["create"] = RuntimeError("quota exceeded")
    cluster = pooled.start(pool_manifest(minimum=3, maximum=9))
    for _ in range(10):
        cluster.advance(10)
        pooled.change_leader()
    assert len(pooled.cloud.called("create")) == 3 + 3  # one at a time, after 10, 20 and 40 seconds
    assert pooled.status()["failure"].endswith("could not be created: RuntimeError: quota exceeded")
    pooled.cloud.errors.clear()
    pooled.apply(pool_manifest(minimum=3, maximum=8))
    assert len(pooled.cloud.machines) == 3


def test_a_failed_machine_is_not_blamed_on_the_maximum(pooled):
    pooled.cloud.errors["create"] = RuntimeError("no credit")
    cluster = pooled.start(pool_manifest(maximum=1, provider={"listDelaySeconds": 60}), requesting("web"))
    cluster.advance(30)  # the pause is over, and the machine still counts
    assert (pooled.phases(), pooled.wait_of("web")) == (["Deleting"], "PoolFailing")


def test_a_machine_that_cannot_be_deleted_is_not_blamed_on_the_maximum(pooled):
    cluster = pooled.start(pool_manifest(maximum=1), requesting("first"))
    pooled.boot()
    pooled.cloud.errors["delete"] = RuntimeError("locked")
    cluster.delete("pods", "first")
    cluster.advance(50)
    pooled.apply(requesting("web"))
    assert (pooled.phases(), pooled.wait_of("web")) == (["Deleting"], "PoolFailing")


def test_a_failure_is_no_problem_once_no_work_waits(pooled):
    pooled.cloud.errors["create"] = RuntimeError("quota exceeded")
    cluster = pooled.start(pool_manifest(), requesting("web"))
    assert state_of(cluster.get(POOLS, "cpu")).endswith("quota exceeded")
    cluster.delete("pods", "web")
    cluster.advance(20)
    assert (state_of(cluster.get(POOLS, "cpu")), pooled.problems()) == ("OK", {})


def test_a_list_that_has_failed_is_not_said_to_lack_a_machine(pooled):
    cluster = pooled.start(pool_manifest(minimum=1))
    pooled.boot()
    pooled.cloud.errors["list"] = OSError("down")
    pooled.change_leader()
    cluster.advance(10)
    assert [machine["message"] for machine in pooled.status()["machines"]] == ["the pool waits for the provider's list"]


def test_a_create_that_fails_after_its_effect_leaks_nothing(pooled):
    pooled.cloud.after["create"] = OSError("connection reset")
    pooled.start(pool_manifest(minimum=1))
    assert pooled.cloud.called("delete") == pooled.cloud.called("create") != []
    assert pooled.cloud.machines == {}


def test_a_create_that_has_timed_out_keeps_its_place(pooled):
    answer = threading.Event()
    pooled.cloud.on_call = lambda method: method == "create" and answer.wait()
    pooled.cloud.errors["create"] = TimeoutError("no response")
    cluster = pooled.start(pool_manifest(minimum=1, maximum=1))
    cluster.advance(20)
    answer.set()
    cluster.wait_for(POOLS, "cpu", lambda pool: pool["status"].get("failure"))
    pooled.cloud.errors.clear()
    cluster.advance(200)
    (name,) = pooled.cloud.called("create")
    pooled.cloud.add(
        NewMachine(name=name, user_data="", script="", join_command=()), (pooled.status()["cluster"], "cpu", None)
    )
    cluster.advance(120)
    assert name not in pooled.cloud.machines
    assert (len(pooled.cloud.machines), pooled.cloud.most) == (1, 1)


def test_a_create_that_hangs_keeps_its_place(pooled):
    answer = threading.Event()
    pooled.cloud.on_call = lambda method: method == "create" and answer.wait()
    cluster = pooled.start(pool_manifest(minimum=1, maximum=1, joinTimeoutSeconds=30))
    cluster.advance(350)
    calls = pooled.cloud.called("create")
    answer.set()
    assert len(calls) == 1
    cluster.wait_for(POOLS, "cpu", lambda pool: calls[0] not in str(pool["status"].get("machines")))
    assert calls[0] not in pooled.cloud.machines
    assert pooled.cloud.most == 1


def test_a_list_that_lags_loses_no_machine(pooled):
    pooled.cloud.list_delay = 100
    cluster = pooled.start(pool_manifest(minimum=1, maximum=1, provider={"listDelaySeconds": 100}))
    pooled.change_leader()
    cluster.advance(200)
    assert (len(pooled.cloud.called("create")), pooled.phases()) == (1, ["Starting"])


def test_nothing_is_created_while_the_list_fails(pooled):
    pooled.cloud.errors["list"] = OSError("key opensesame is not valid")
    metadata = {"name": "cloud", "namespace": "kube-system"}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"key": "opensesame"}}
    pooled.start(secret, pool_manifest(minimum=1, provider={"secretName": "cloud"}), requesting("web")).advance(60)
    assert pooled.status()["error"] == "its machines cannot be listed: OSError: key [hidden] is not valid"
    assert [method for method, _ in pooled.cloud.calls] == ["list"] * 3
    assert pooled.wait_of("web") == "PoolFailing"


@pytest.mark.parametrize("method", ["list", "delete"])
def test_a_deleted_pool_stays_while_its_provider_fails(pooled, method):
    cluster = pooled.start(pool_manifest(minimum=1))
    pooled.cloud.errors[method] = OSError("down")
    cluster.delete(POOLS, "cpu")
    cluster.advance(80)
    assert (pooled.phases(), pooled.status()["error"][-4:]) == (["Deleting"], "down")
    pooled.cloud.errors.clear()
    cluster.wait_for(POOLS, "cpu", lambda pool: not pool, seconds=200)
    assert pooled.cloud.machines == {}


@pytest.mark.parametrize(
    ("provider", "error"),
    [
        ({"name": "ec3"}, 'no provider is named "ec3"; the installed ones are: memory'),
        ({"secretName": "cloud"}, "the Secret kube-system/cloud does not exist"),
    ],
)
def test_a_pool_that_has_never_worked_says_why_and_can_be_deleted(pooled, provider, error):
    cluster = pooled.start(pool_manifest(minimum=1, provider=provider))
    assert pooled.status()["error"] == f"spec.provider cannot be used: {error}"
    cluster.delete(POOLS, "cpu")
    assert cluster.list(POOLS) == []


@pytest.mark.parametrize(("name", "is_warned"), [("ec3", True), ("memory", False)])
def test_an_unknown_provider_is_a_warning_at_creation(pooled, name, is_warned):
    path = f"/apis/{POOLS.api_version}/machinepools"
    response = pooled.start().run(lambda client: client.raw("POST", path, body=pool_manifest(provider={"name": name})))
    assert ("the installed ones are: memory" in response.headers.get("warning", "")) == is_warned


def test_machines_of_others_in_the_list_are_never_deleted(pooled):
    pooled.cloud.extra_names = ["cpu-database01", "node1", new_name("another cluster", "cpu")]
    cluster = pooled.start(pool_manifest(joinTimeoutSeconds=10), nodes=1)
    cluster.advance(40)
    assert (pooled.cloud.called("delete"), pooled.phases()) == ([], [])
    assert "which this pool has not created" in pooled.status()["error"]


def test_a_machine_that_the_status_lacks_counts_and_is_deleted(pooled):
    cluster = pooled.start()
    name = add_unrecorded(pooled)
    pooled.apply(pool_manifest(maximum=1, joinTimeoutSeconds=30), requesting("web"), seconds=25)
    assert list(pooled.cloud.machines) == [name]
    cluster.advance(25)
    assert pooled.cloud.called("delete") == [name]
    assert (len(pooled.cloud.machines), pooled.cloud.most) == (1, 1)


def test_a_machine_that_is_found_during_a_pools_deletion_is_deleted(pooled):
    pool = pool_manifest()
    pool["metadata"]["finalizers"] = ["example.com/other"]
    pooled.cloud.errors["list"] = OSError("down")
    cluster = pooled.start(pool)
    cluster.delete(POOLS, "cpu")
    name = add_unrecorded(pooled)
    pooled.cloud.errors.clear()
    cluster.advance(30)
    assert pooled.cloud.called("delete") == [name]


def test_a_machine_that_the_vendor_took_back_is_replaced(pooled):
    cluster = pooled.start(pool_manifest(minimum=1, maximum=1))
    (name,) = pooled.boot()
    cluster.stop_node(name)
    del pooled.cloud.machines[name]
    cluster.advance(70)
    assert (cluster.list("nodes"), pooled.phases()) == ([], ["Starting"])
    assert "LostMachine" in reasons(cluster)


def test_a_machine_that_stays_down_is_replaced(pooled):
    cluster = pooled.start(pool_manifest(minimum=1, maximum=1, joinTimeoutSeconds=40))
    (name,) = pooled.boot()
    cluster.stop_node(name)
    cluster.advance(75)
    assert pooled.cloud.called("delete") == []
    cluster.advance(40)
    assert (pooled.cloud.called("delete"), pooled.phases()) == ([name], ["Starting"])


def test_other_settings_do_not_lose_a_running_machine(pooled):
    cluster = pooled.start(pool_manifest(minimum=1))
    (name,) = pooled.boot()
    pooled.apply(pool_manifest(provider={"settings": {"region": "elsewhere"}}), seconds=90)
    assert pooled.status()["error"] == f"{name} runs, but the provider does not list it"
    assert (pooled.phases(), pooled.cloud.called("delete")) == (["Running"], [])
    pooled.apply(pool_manifest(), seconds=45)
    assert (pooled.cloud.machines, cluster.list("nodes")) == ({}, [])


def test_the_settings_cannot_change_while_a_machine_starts(pooled):
    pooled.start(pool_manifest(minimum=1))
    with pytest.raises(InvalidError, match="while machines start or leave"):
        pooled.apply(pool_manifest(minimum=1, provider={"settings": {"region": "elsewhere"}}))


def test_of_two_managers_only_one_can_add_a_machine(pooled):
    cluster = pooled.start(pool_manifest(paused=True))
    pool = cluster.get(POOLS, "cpu")

    async def add_twice(client):
        records = [Record(client, pooled.context.informers.informer(POOLS), pool) for _ in range(2)]
        for record, name in zip(records, "ab", strict=True):
            record.status["machines"].append({"name": name, "phase": "Creating", "created": "2030-01-01T00:00:00Z"})
        return await asyncio.gather(*(record.save() for record in records), return_exceptions=True)

    assert {type(result) for result in cluster.run(add_twice)} == {type(None), ConflictError}

"""The annotations for a pod's devices, sysctls, node names and order of containers."""

from dataclasses import replace

import pytest

from tests.unit.hostagent.lifecycle.test_plan import BOX, EXITED, status
from tests.unit.hostagent.pods.test_annotations import pod
from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import Device, Mount
from windlass_hostagent.pods.admission import unsupported
from windlass_hostagent.pods.config.host_devices import host_devices
from windlass_hostagent.pods.config.hostname import hosts_file
from windlass_hostagent.pods.observation import Health, PodObservation
from windlass_hostagent.pods.options import PodOptions
from windlass_hostagent.pods.plan import plan_pod
from windlass_hostagent.pods.steps.containers import _stop_signal

MOUNTS = [Mount("/dev/null", "/dev/mine"), Mount("/srv", "/data")]


def devices(entry="web=/dev/mine:rw", source=None, **mount):
    volumes = [{"name": "device", **(source or {"hostPath": {"path": "/dev/null"}})}]
    container = {"name": "web", "volumeMounts": [{"name": "device", "mountPath": "/dev/mine", **mount}]}
    return host_devices(pod("host-devices", entry, volumes=volumes), container, MOUNTS)


def test_a_device_replaces_its_mount_in_the_named_container():
    assert devices() == (MOUNTS[1:], [Device("/dev/null", "/dev/mine", "rw")])
    assert devices("other=/dev/mine:rw") == (MOUNTS, [])


def test_a_directory_gives_its_devices_but_not_what_links_lead_to():
    _, found = devices(source={"hostPath": {"path": "/dev"}})
    assert Device("/dev/zero", "/dev/mine/zero", "rw") in found
    assert not {"/dev/stdin", "/dev/fd", "/dev/shm"} & {device.host_path for device in found}


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"entry": "web=/dev/mine"}, "is not CONTAINER=MOUNT_PATH:PERMISSIONS"),
        ({"entry": "web=/dev/sda:r"}, "not a writable mount of a whole hostPath volume"),
        ({"source": {"emptyDir": {}}}, "not a writable mount"),
        ({"readOnly": True}, "not a writable mount"),
        ({"subPath": "a"}, "not a writable mount"),
        ({"source": {"hostPath": {"path": "/dev/no-such-device"}}}, "has no device at /dev/no-such-device"),
        ({"source": {"hostPath": {"path": "/"}}}, "has no device at /;"),
    ],
)
def test_only_a_host_path_below_dev_becomes_a_device(changes, message):
    with pytest.raises(RuntimeDriverError, match=message):
        devices(**changes)


def test_a_pod_may_opt_in_to_the_sysctls_of_its_own_namespaces():
    def is_admitted(name="net.core.somaxconn", value="true", allows=True, **spec):
        context = {"sysctls": [{"name": name, "value": "1"}]}
        asking = pod("namespaced-sysctls", value, securityContext=context, containers=[], **spec)
        return unsupported(asking, PodOptions(namespaced_sysctls=allows)) is None

    assert is_admitted()
    assert is_admitted("kernel.shmmax")
    assert not is_admitted(value="")
    assert not is_admitted(allows=False)
    assert not is_admitted(hostNetwork=True)
    assert not is_admitted("vm.overcommit_memory")


def test_node_names_lead_to_the_node():
    text = hosts_file(pod("node-names", "gateway\n#x"), ["10.0.0.2"], "cluster.local", node_ips=["192.0.2.1"])
    assert text.endswith("\n10.0.0.2\tweb-1\n192.0.2.1\tgateway\n")


def test_a_stop_signal_is_for_one_container_or_for_all():
    for text, expected in (("INT", ["INT", "INT"]), ("a=HUP", ["HUP", ""]), ("a=HUP INT", ["HUP", "INT"])):
        assert [_stop_signal(pod("stop-signal", text), name) for name in "ab"] == expected


UNREADY = {"vpn-0": Health(ready=False)}
EARLIER = replace(status("vpn", EXITED), sandbox_id="earlier")


@pytest.mark.parametrize(
    ("goal", "containers", "health", "is_started"),
    [
        ("started", [], {}, False),
        ("started", [status("vpn")], UNREADY, True),
        ("started", [EARLIER], {}, False),
        ("ready", [status("vpn")], UNREADY, False),
        ("ready", [status("vpn")], {}, True),
        ("ready", [status("vpn"), status("app", EXITED)], UNREADY, True),
        ("ready", [status("vpn"), replace(EARLIER, name="app")], UNREADY, False),
        ("completed", [status("vpn")], {}, False),
        ("completed", [status("vpn", EXITED, code=1)], {}, False),
        ("completed", [status("vpn", EXITED)], {}, True),
    ],
)
def test_a_containers_first_start_in_a_sandbox_waits(goal, containers, health, is_started):
    ordered = pod(
        "start-after", f"app=vpn:{goal}", containers=[{"name": name, "image": "a"} for name in ("vpn", "app")]
    )
    plan = plan_pod(ordered, PodObservation([BOX], containers, health=health), {}, 10.0)
    assert ("app" in [start.spec["name"] for start in plan.start]) == is_started
    assert ("app" in plan.waiting) != is_started

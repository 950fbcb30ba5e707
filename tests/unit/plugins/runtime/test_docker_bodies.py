"""What Docker is told of a pod's wishes: namespaces, privileges, devices, cgroups."""

from functools import partial

import pytest

from windlass.plugin.interfaces.runtime import ContainerConfig, ContainerResources, Device, Mount, SandboxConfig
from windlass_runtime import pod_cgroups, propagation
from windlass_runtime.docker import translate
from windlass_runtime.docker.translate import Place
from windlass_runtime.linux import capabilities
from windlass_runtime.linux.rootfs import propagation_of

PLACE = Place("n", 0, sandbox_id="sb")


def host(place=PLACE, **options):
    return translate.host_config(ContainerConfig("c", 0, "i", **options), place)


def sandbox(place=PLACE, **options):
    return translate.sandbox_body(SandboxConfig("p", "d", "u", **options), place)


def test_a_plain_container_has_no_extra_options():
    plain = host()
    assert not {"PidMode", "GroupAdd", "CapAdd", "Devices", "Runtime", "Ulimits"} & plain.keys()
    assert plain["SecurityOpt"] == []
    assert plain["IpcMode"] == "container:sb"


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"no_new_privileges": True}, ["no-new-privileges"]),
        ({"seccomp_profile": "unconfined"}, ["seccomp=unconfined"]),
        ({"seccomp_profile": "runtime/default"}, []),
        ({"apparmor_profile": "unconfined"}, ["apparmor=unconfined"]),
        ({"apparmor_profile": "localhost/mine"}, ["apparmor=mine"]),
        ({"apparmor_profile": "runtime/default"}, []),
    ],
)
def test_security_options(options, expected):
    assert host(**options)["SecurityOpt"] == expected


def test_a_local_profile_is_sent_as_its_content():
    found = host(Place("n", 0, seccomp="{}"), seccomp_profile="localhost//x")
    assert found["SecurityOpt"] == ["seccomp={}"]


def test_identity_and_devices():
    found = host(
        supplemental_groups=(5, 6),
        unmasked_proc=True,
        devices=(Device("/dev/a", "/dev/b", "r"),),
        add_capabilities=("NET_ADMIN",),
        drop_capabilities=("ALL",),
        mounts=(Mount("/a", "/b", readonly=True, propagation="rshared"),),
    )
    assert found["GroupAdd"] == ["5", "6"]
    assert found["MaskedPaths"] == found["ReadonlyPaths"] == []
    assert found["Devices"] == [{"PathOnHost": "/dev/a", "PathInContainer": "/dev/b", "CgroupPermissions": "r"}]
    assert (found["CapAdd"], found["CapDrop"]) == (["NET_ADMIN"], ["ALL"])
    assert found["Mounts"][0]["BindOptions"] == {"Propagation": "rshared", "ReadOnlyNonRecursive": True}


def test_the_last_mount_at_a_path_wins():
    assert [one["Source"] for one in host(mounts=(Mount("/first", "/a"), Mount("/last", "/a/")))["Mounts"]] == ["/last"]


@pytest.mark.parametrize(("tags", "expected"), [("", "private"), ("shared:1 ", "rslave"), ("master:1 ", "rslave")])
async def test_a_slave_of_a_private_mount_is_private(tags, expected, tmp_path, monkeypatch):
    table = tmp_path / "mountinfo"
    table.write_text(f"1 0 8:1 / / rw shared:9 - ext4 sda1 rw\n2 1 8:2 / /data rw {tags}- ext4 sda2 rw\n")
    monkeypatch.setattr(propagation, "propagation_of", partial(propagation_of, table=table))
    mount = await propagation.with_possible_propagation(Mount("/data/a", "/a", propagation="rslave"))
    assert mount.propagation == expected


@pytest.mark.parametrize(
    ("add", "drop", "expected"),
    [
        (["NET_ADMIN", "CHOWN"], ["NET_ADMIN", "CHOWN"], capabilities.DEFAULT - {"CHOWN"}),
        (["KILL", "CHOWN"], ["ALL", "KILL"], {"CHOWN"}),
        (["ALL", "KILL"], ["ALL"], {"KILL"}),
        (["BPF", "NO_SUCH"], ["ALL", "NOR_THIS"], {"BPF"}),
    ],
)
def test_capabilities_are_those_that_containerd_gives(add, drop, expected):
    found = host(Place("n", withheld=frozenset({"BPF"})), add_capabilities=add, drop_capabilities=drop)
    assert (set(found["CapAdd"]), found["CapDrop"]) == (expected, ["ALL"])


def test_all_capabilities_are_those_that_the_node_has():
    found = host(Place("n", withheld=frozenset({"BPF"})), add_capabilities=["ALL", "KILL"], drop_capabilities=["KILL"])
    assert (found["CapAdd"], found["CapDrop"]) == (["ALL"], ["BPF", "KILL"])


def test_only_a_privileged_container_has_no_masked_paths():
    assert "/sys/devices/virtual/powercap" in host()["MaskedPaths"]
    assert "MaskedPaths" not in host(privileged=True)


def test_stdin_once_needs_stdin():
    once = translate.container_body(ContainerConfig("c", 0, "i", stdin=True, stdin_once=True), PLACE)
    assert (once["OpenStdin"], once["StdinOnce"]) == (True, True)
    assert translate.container_body(ContainerConfig("c", 0, "i", stdin_once=True), PLACE)["StdinOnce"] is False


@pytest.mark.parametrize("options", [{"share_process_namespace": True}, {"host_pid": True}])
def test_a_sandbox_that_containers_can_see_is_confined(options):
    found = sandbox(**options)["HostConfig"]
    assert found["SecurityOpt"] == ["no-new-privileges"]
    assert not {"MaskedPaths", "ReadonlyPaths"} & found.keys()
    assert "seccomp=unconfined" in sandbox()["HostConfig"]["SecurityOpt"]


def test_only_a_hidden_sandbox_of_the_default_runtime_has_no_cgroup_mounts():
    assert sandbox()["HostConfig"]["Tmpfs"] == {"/sys/fs/cgroup": "ro"}
    assert "Tmpfs" not in sandbox(share_process_namespace=True)["HostConfig"]
    assert "Tmpfs" not in sandbox(runtime_handler="kata")["HostConfig"]
    assert "Tmpfs" not in host()


def test_sandboxes_of_the_host():
    body = sandbox(host_pid=True, host_ipc=True, sysctls={"net.a": "1"}, runtime_handler="kata")
    found = body["HostConfig"]
    assert (found["PidMode"], found["IpcMode"], found["Sysctls"], found["Runtime"]) == (
        "host", "host", {"net.a": "1"}, "kata",
    )  # fmt: skip
    plain = sandbox()["HostConfig"]
    assert not {"PidMode", "Sysctls", "Runtime"} & plain.keys()


@pytest.mark.parametrize(
    ("options", "pid", "ipc"),
    [
        ({}, None, "container:abc"),
        ({"host_pid": True}, "host", "container:abc"),
        ({"host_ipc": True}, None, "host"),
        ({"share_process_namespace": True}, "container:abc", "container:abc"),
        ({"share_process_namespace": True, "host_pid": True}, "host", "container:abc"),
    ],
)
def test_containers_follow_their_sandbox(options, pid, ipc):
    body = sandbox(Place("n", 0, cgroup_parent="/kubepods/podu"), runtime_handler="kata", **options)
    attrs = {"Id": "abc", "Config": {"Labels": body["Labels"]}, "HostConfig": body["HostConfig"]}
    place = translate.placement_in(attrs, Place("n", 0, ulimits={"nofile": "1024:4096"}))
    found = host(place)
    assert (found.get("PidMode"), found["IpcMode"]) == (pid, ipc)
    assert (found["CgroupParent"], found["Runtime"]) == ("/kubepods/podu", "kata")
    assert found["Ulimits"] == [{"Name": "nofile", "Soft": 1024, "Hard": 4096}]
    aimed = host(place, target_container_id="other")
    assert aimed["PidMode"] == "container:other"
    assert not set(translate.user_labels(body["Labels"])) - {translate.NODE}


def test_cgroup_parents_for_both_drivers():
    assert pod_cgroups.docker_parent("/kubepods/burstable/podu-1", systemd=False) == "/kubepods/burstable/podu-1"
    named = pod_cgroups.docker_parent("/kubepods/burstable/podu-1", systemd=True)
    assert named == "kubepods-burstable-podu_1.slice"
    assert pod_cgroups.docker_parent("", systemd=True) == ""
    assert pod_cgroups.group_of(named) == ("kubepods.slice/kubepods-burstable.slice/kubepods-burstable-podu_1.slice")
    assert pod_cgroups.group_of("/kubepods/podu") == "kubepods/podu"


def test_pod_limits_are_written_and_removed(tmp_path):
    """The files of a version 1 hierarchy, made of plain directories."""
    for controller in ("cpu", "memory", "pids", "blkio"):
        (tmp_path / controller).mkdir()
    (tmp_path / "blkio/kubepods/besteffort/podu").mkdir(parents=True)
    resources = ContainerResources(cpu_request_millis=2, memory_limit_bytes=4096, pids_limit=7)
    pod_cgroups.PodCgroups(tmp_path).create("/kubepods/besteffort/podu", resources)
    group = "kubepods/besteffort/podu"
    assert (tmp_path / "memory" / group / "memory.limit_in_bytes").read_text() == "4096"
    assert (tmp_path / "pids" / group / "pids.max").read_text() == "7"
    for path in tmp_path.glob(f"*/{group}/*"):
        path.unlink()
    pod_cgroups.remove("/kubepods/besteffort/podu", tmp_path)
    pod_cgroups.remove("/kubepods/besteffort/podu", tmp_path)
    assert not list(tmp_path.glob(f"*/{group}"))
    pod_cgroups.remove("", tmp_path)
    assert (tmp_path / "blkio").is_dir()


@pytest.mark.parametrize(("is_shared", "signal"), [(False, "SIGKILL"), (True, None)])
def test_a_sandbox_stops_with_its_containers_unless_that_kills_them(is_shared, signal):
    config = SandboxConfig("p", "d", "u", share_process_namespace=is_shared)
    assert translate.sandbox_body(config, Place("n", 0)).get("StopSignal") == signal


@pytest.mark.parametrize(
    ("mount", "is_allowed", "options"),
    [
        (Mount("/a", "/b"), False, {}),
        (Mount("/a", "/b", readonly=True), False, {"ReadOnlyNonRecursive": True}),
        (Mount("/a", "/b", readonly=True), True, {}),
        (Mount("/a", "/b", readonly=True, recursive_readonly=True), False, {"ReadOnlyForceRecursive": True}),
    ],
)
def test_a_read_only_mount_is_recursive_only_on_request(mount, is_allowed, options):
    assert host(mounts=[mount], allows_readonly_submounts=is_allowed)["Mounts"][0]["BindOptions"] == options

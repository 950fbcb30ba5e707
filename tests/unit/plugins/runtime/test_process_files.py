"""The process runtime's small parts: logs, cgroup files, identities, frames, translation. No container runs."""

import asyncio
import errno
import os
import signal
from pathlib import Path

import pytest

from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerConfig, ContainerResources, Device, Mount, SandboxConfig
from windlass_hostlib.workers import DirectoryWatch
from windlass_runtime import pod_cgroups
from windlass_runtime.linux import capabilities, cgroups, identity, rootfs, syscalls
from windlass_runtime.process import files, frames, logfile, records, stats, translate
from windlass_runtime.process.crilog import MAX_PIECE, LogWriter, parse_line, rotated
from windlass_runtime.process.driver import build
from windlass_runtime.process.images.store import LocalImage
from windlass_runtime.process.logfile import LineSelection, LogReader, read_log

HOST = LocalImage("sha256:1", "host", "/", (), {}, 0)


async def read(path, **wanted):
    return [line async for line in read_log(path, LineSelection(**wanted), watch=None, exited=None)]


@pytest.fixture
def log(tmp_path):
    return tmp_path / "container.log"


async def test_a_log_is_read_as_it_was_written(log):
    writer = LogWriter(log)
    writer.feed("stdout", b"one\ntw")
    writer.feed("stderr", b"bad\n")
    writer.feed("stdout", b"o\n\nend")
    writer.flush()
    found = [(line.stream, line.content) for line in await read(log)]
    expected = [
        ("stdout", b"one\n"),
        ("stderr", b"bad\n"),
        ("stdout", b"two\n"),
        ("stdout", b"\n"),
        ("stdout", b"end"),
    ]
    assert found == expected
    assert [line.content for line in await read(log, tail=2)] == [b"\n", b"end"]
    assert await read(log, since=4e9) == []


async def test_one_endless_line_is_cut_and_rotated(log):
    """However long a line, memory and disk stay bounded, and no byte that is kept is changed."""
    writer = LogWriter(log, rotate_bytes=1 << 18, max_files=3)
    for _ in range(64):
        writer.feed("stdout", b"x" * 65536)
        assert len(writer._partial["stdout"]) <= MAX_PIECE
    parts = [log, *(rotated(log, n) for n in range(1, 5))]
    assert [part.exists() for part in parts] == [True, True, True, False, False]
    assert all(part.stat().st_size <= (1 << 18) + 2 * 65536 for part in parts if part.exists())
    assert all(set(line.content) == {ord("x")} for line in await read(log))


async def test_rotated_parts_are_read_in_order(log):
    writer = LogWriter(log, rotate_bytes=500, max_files=10)
    for number in range(40):
        writer.feed("stdout", f"line {number}\n".encode())
    assert [line.content for line in await read(log)] == [f"line {n}\n".encode() for n in range(40)]
    assert [line.content for line in await read(log, tail=1)] == [b"line 39\n"]


async def test_a_log_that_is_a_symlink_is_neither_read_nor_written(log, tmp_path):
    secret = tmp_path / "secret"
    secret.write_text("2026-01-01T00:00:00.000000000Z stdout F secret\n")
    log.symlink_to(secret)
    assert await read(log) == []
    writer = LogWriter(log)
    writer.feed("stdout", b"mine\n")
    assert [line.content for line in await read(log)] == [b"mine\n"]
    assert "mine" not in secret.read_text()


async def test_a_log_that_becomes_a_fifo_does_not_block(log):
    writer = LogWriter(log, rotate_bytes=100)
    writer.feed("stdout", b"before\n")
    log.unlink()
    os.mkfifo(log)
    assert await read(log) == []
    for _ in range(5):
        writer.feed("stdout", b"y" * 50 + b"\n")
    assert [line.content[:1] for line in await read(log)][-1:] == [b"y"]


async def test_malformed_and_overlong_lines_are_skipped(log):
    """Binary, and ten megabytes without an end of line."""
    log.write_bytes(
        os.urandom(1 << 16) + b"\n" + b"z" * (10 << 20) + b"\n2026-01-01T00:00:00.000000000Z stdout F good\n"
    )
    reader = LogReader(log)
    assert [line.content for line in reader.read()][-1] == b"good\n"
    reader.close()


async def test_the_last_lines_of_an_endless_file(log):
    """A file of ten gigabytes costs no more than its end."""
    line = b"2026-01-01T00:00:00.000000000Z stdout F "
    with log.open("wb") as file:
        file.truncate(10 << 30)
        file.seek(0, os.SEEK_END)
        file.write(b"".join(b"\n" + line + str(n).encode() for n in range(100)) + b"\n")
    assert [found.content for found in await read(log, tail=2)] == [b"98\n", b"99\n"]


@pytest.mark.parametrize("chunk_bytes", [1, 7, 48, 4096])
async def test_a_tail_parses_only_its_lines_in_whichever_files_they_are(log, monkeypatch, chunk_bytes):
    writer = LogWriter(log, rotate_bytes=500, max_files=10)
    lines = [f"line {number}\n".encode() for number in range(40)]
    for line in lines:
        writer.feed("stdout", line)
    with log.open("ab") as file:
        file.write(b"2026-01-01T00:00:00.000000000Z stdout F not complete")
    parsed = []
    monkeypatch.setattr(logfile, "TAIL_CHUNK", chunk_bytes)
    monkeypatch.setattr(logfile, "parse_line", lambda raw: parsed.append(raw) or parse_line(raw))
    descriptors = len(list(Path("/proc/self/fd").iterdir()))
    for tail in range(43):
        parsed.clear()
        assert [line.content for line in await read(log, tail=tail)] == lines[max(40 - tail, 0) :]
        assert len(parsed) == min(tail, 40)
    assert len(list(Path("/proc/self/fd").iterdir())) <= descriptors


async def test_a_tail_does_not_search_all_of_an_endless_line(log):
    with log.open("wb") as file:
        file.truncate(100 << 30)
        file.seek(0, os.SEEK_END)
        file.write(b"\n2026-01-01T00:00:00.000000000Z stdout F last\n")
    assert [line.content for line in await read(log, tail=5)] == [b"last\n"]


async def test_following_ends_with_the_container(log):
    """The exit changes nothing in the log's directory."""
    writer, watch, exited = LogWriter(log), DirectoryWatch(), asyncio.Event()
    lines = read_log(log, LineSelection(), watch=watch, exited=exited.wait)
    async with asyncio.timeout(60):
        for text in (b"one\n", b"two\n"):
            writer.feed("stdout", text)
            assert (await anext(lines)).content == text
        rest = asyncio.ensure_future(anext(lines, None))
        exited.set()
        assert await rest is None
    watch.close()


async def test_a_carriage_return_is_dropped_only_before_a_newline(log):
    writer = LogWriter(log)
    for data in (b"a\r\n\rb\r\r", b"\n"):
        writer.feed("stdout", data)
    assert [line.content for line in await read(log)] == [b"a\n", b"\rb\r\n"]


async def test_a_full_disk_loses_output_and_nothing_else(log, monkeypatch):
    """The shim lives on."""
    writer = LogWriter(log)

    def full(*_args):
        raise OSError(28, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr("windlass_runtime.process.crilog.os.write", full)
        writer.feed("stdout", b"lost\n")
    writer.feed("stdout", b"kept\n")
    assert [line.content for line in await read(log)] == [b"kept\n"]


RESOURCES = {"cpu_request_millis": 500, "cpu_limit_millis": 1500, "memory_limit_bytes": 1 << 26, "pids_limit": 42}


def test_limits_of_both_versions():
    one = cgroups.limits_v1(RESOURCES)
    assert one["cpu"] == {"cpu.shares": "512", "cpu.cfs_period_us": "100000", "cpu.cfs_quota_us": "150000"}
    assert one["pids"] == {"pids.max": "42"}
    two = cgroups.limits_v2(RESOURCES)
    assert two["cpu.max"] == "150000 100000"
    assert two["memory.max"] == str(1 << 26)
    assert two["pids.max"] == "42"
    assert cgroups.limits_v2({}) == {}


@pytest.fixture
def unified(tmp_path):
    root = tmp_path / "cgroup"
    root.mkdir()
    (root / "cgroup.controllers").write_text("cpu io memory pids")
    return root


def test_a_pod_is_resized_in_version_2_but_not_below_its_usage(unified):
    groups, pod = pod_cgroups.PodCgroups(unified), unified / "kubepods/pod1"
    for millis, limit in ((200, 2000), (500, 1000)):
        groups.create("/kubepods/pod1", ContainerResources(cpu_limit_millis=millis, memory_limit_bytes=limit))
    assert [(pod / name).read_text() for name in ("cpu.max", "memory.max")] == ["50000 100000", "1000"]
    (pod / "memory.current").write_text("900")
    (pod / "memory.stat").write_text("inactive_file 300\n")
    pod_cgroups.check_memory_limit("/kubepods/pod1", 700, unified)
    with pytest.raises(OSError, match="uses 600 bytes"):
        pod_cgroups.check_memory_limit("/kubepods/pod1", 500, unified)


def test_a_group_of_version_2(unified):
    group = cgroups.group_of("/kubepods/burstable/pod1", "c1")
    cgroups.create(group, RESOURCES, None, unified)
    made = unified / "kubepods/burstable/pod1/c1"
    assert (made / "pids.max").read_text() == "42"
    assert not (made / "memory.swap.max").exists(), "the kernel of this machine accounts no swap"
    assert (unified / "kubepods/burstable/cgroup.subtree_control").read_text() == "+cpu +io +memory +pids"
    cgroups.join(group, unified)
    assert (made / "cgroup.procs").read_text() == "0"
    (made / "memory.events").write_text("low 0\noom 2\noom_kill 1\n")
    assert cgroups.oom_kills(group, unified) == 1


@pytest.mark.parametrize(
    ("missing", "limit"), [("cpu", "cpu_limit_millis"), ("memory", "memory_limit_bytes"), ("pids", "pids_limit")]
)
def test_a_missing_controller_fails_only_the_limit_that_needs_it(unified, missing, limit):
    others = [name for name in cgroups.V2_CONTROLLERS if name != missing]
    (unified / "cgroup.controllers").write_text(" ".join(others))
    cgroups.create("kubepods/pod1", {**RESOURCES, limit: 0}, None, unified)
    assert (unified / "cgroup.subtree_control").read_text() == " ".join(f"+{name}" for name in others)
    assert sorted({file.name.split(".")[0] for file in (unified / "kubepods/pod1").iterdir()}) == sorted(
        {*others} - {"io"}
    )
    with pytest.raises(OSError, match=f"cannot enforce the {missing} limit: .* or remove the limit"):
        cgroups.create("kubepods/pod2", RESOURCES, None, unified)


def test_the_root_group_of_the_host_is_not_written_without_need(unified):
    (unified / "cgroup.subtree_control").write_text("cpu io memory pids")
    cgroups.create("kubepods/pod1", RESOURCES, None, unified)
    assert (unified / "cgroup.subtree_control").read_text() == "cpu io memory pids"


def test_no_controller_is_enabled_in_a_container_root_that_has_processes(unified):
    (unified / "cgroup.type").write_text("domain")
    (unified / "cgroup.procs").write_text("1")
    with pytest.raises(OSError, match="move the processes"):
        cgroups.create("kubepods/pod1", RESOURCES, None, unified)
    assert not (unified / "cgroup.subtree_control").exists()


def test_a_group_of_version_1(tmp_path):
    for controller in ("cpu", "memory", "pids"):
        (tmp_path / controller).mkdir()
    cgroups.create("windlass/c1", RESOURCES, None, tmp_path)
    assert (tmp_path / "memory/windlass/c1/memory.limit_in_bytes").read_text() == str(1 << 26)
    (tmp_path / "pids").rename(tmp_path / "gone")
    with pytest.raises(OSError, match="no cgroup controller pids"):
        cgroups.create("windlass/c2", RESOURCES, None, tmp_path)


@pytest.mark.parametrize("parent", ["../escape", "a/../../b", "./a"])
def test_a_parent_that_leads_elsewhere(parent):
    with pytest.raises(ValueError, match=r"must not contain '\.' or '\.\.'"):
        cgroups.group_of(parent, "c")


def test_usage_of_version_2(unified):
    group = unified / "windlass/c1"
    group.mkdir(parents=True)
    (group / "cpu.stat").write_text("usage_usec 1500\nuser_usec 1000\n")
    (group / "memory.current").write_text("1000\n")
    (group / "memory.stat").write_text("anon 300\ninactive_file 400\n")
    (group / "pids.current").write_text("3\n")
    assert stats.group_usage("windlass/c1", unified) == stats.Usage(1_500_000, 1000, 600, 300, 3)
    assert stats.group_usage("windlass/none", unified) == stats.Usage()


def test_listing_one_pod_reads_only_its_own_containers(tmp_path, monkeypatch):
    """A node with many pods looks at each of them again and again."""
    found = records.Records(tmp_path)
    found.prepare()
    common = {"image": "a", "image_id": "a", "labels": {}, "created_at": 1.0, "attempt": 0, "name": "main"}
    for number in range(20):
        found.create(found.container_dir(f"c{number}"), {**common, "sandbox_id": f"s{number % 10}"})
    assert [c.id for c in found.containers("s3")] == ["c13", "c3"]
    read = []
    monkeypatch.setattr(
        records, "read_json", lambda path, real=records.read_json: read.append(Path(path).parent.name) or real(path)
    )
    assert [c.id for c in found.containers("s3")] == ["c13", "c3"]
    assert set(read) == {"c13", "c3"}
    found.remove(found.container_dir("c3"))
    assert [c.id for c in found.containers("s3")] == ["c13"]


def test_listing_one_pod_does_not_list_the_other_containers_again(tmp_path, monkeypatch):
    common = {"image": "a", "image_id": "a", "labels": {}, "created_at": 1.0, "attempt": 0, "name": "main"}
    earlier = records.Records(tmp_path)
    earlier.prepare()
    earlier.create(earlier.container_dir("old"), {**common, "sandbox_id": "s"})
    found = records.Records(tmp_path)
    list(found.containers("s"))
    monkeypatch.setattr(os, "listdir", None)
    found.create(found.container_dir("new"), {**common, "sandbox_id": "s"})
    assert [c.id for c in found.containers("s")] == ["new", "old"]


def test_usage_without_groups_is_the_sessions():
    assert stats.session_usage(os.getsid(0)).pids >= 1


@pytest.fixture
def etc(tmp_path):
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/passwd").write_text(
        "root:x:0:0::/root:/bin/sh\nweb:x:33:34::/var/www:/bin/sh\nbroken\nbad:x:y:z::/:\n"
    )
    (tmp_path / "etc/group").write_text("root:x:0:\nwww:x:34:\nextra:x:50:web,other\n")
    return tmp_path


def test_users_by_name_and_number(etc):
    web = identity.Identity(33, 34, (34, 50), "/var/www")
    assert identity.resolve("web", [], etc) == web
    assert identity.resolve("33", [], etc) == web
    assert identity.resolve("web:extra", [], etc).gid == 50
    assert identity.resolve("1234:99", [7], etc) == identity.Identity(1234, 99, (7, 99), "/")
    assert identity.resolve("", [2000], etc) == identity.Identity(0, 0, (0, 2000), "/root")


@pytest.mark.parametrize("user", ["nobody-here", "web:no-group", "bad"])
def test_unknown_users_are_named(etc, user):
    with pytest.raises(OSError, match="no matching entries"):
        identity.resolve(user, [], etc)


def test_a_number_is_never_taken_for_a_name(etc):
    (etc / "etc/passwd").write_text("1000:x:0:0::/root:/bin/sh\n")
    (etc / "etc/group").write_text("2000:x:0:\n")
    assert identity.resolve("1000:2000", [], etc) == identity.Identity(1000, 2000, (2000,), "/")


def test_an_image_without_users(tmp_path):
    assert identity.resolve("7:8", [], tmp_path) == identity.Identity(7, 8, (8,), "/")
    (tmp_path / "etc").mkdir()
    os.mkfifo(tmp_path / "etc/passwd")
    assert identity.resolve("7:8", [], tmp_path).uid == 7


def test_frames_are_cut_wherever_they_come_apart():
    sent = frames.frame(frames.STDOUT, b"hello") + frames.frame(frames.EXIT, frames.CODE.pack(-3))
    reader = frames.FrameReader()
    got = [message for at in range(len(sent)) for message in reader.feed(sent[at : at + 1])]
    assert got == [(frames.STDOUT, b"hello"), (frames.EXIT, frames.CODE.pack(-3))]
    with pytest.raises(ValueError, match="a message of"):
        list(frames.FrameReader().feed(frames.HEADER.pack(0, 1 << 30)))


@pytest.mark.parametrize(
    ("text", "number"),
    [
        ("SIGTERM", 15),
        ("QUIT", 3),
        ("9", 9),
        ("sigint", 2),
        ("SIGRTMIN+3", signal.SIGRTMIN + 3),
        ("RTMAX-1", signal.SIGRTMAX - 1),
        ("SIG_IGN", 15),
        ("", 15),
        ("DANCE", 15),
        ("999", 15),
    ],
)
def test_stop_signals(text, number):
    assert translate.stop_signal(text) == number


def test_controllers_that_share_a_hierarchy_are_mounted_together():
    memberships = "5:cpu,cpuacct:/a\n4:freezer:/\n3:cpuset:/\n2:memory:/a\n1:name=systemd:/\n0::/\n"
    assert rootfs.visible_hierarchies(memberships) == ["cpu,cpuacct", "cpuset", "memory"]


def sandbox(**options):
    return SandboxConfig("web", "default", "u", **options)


def test_sysctls_need_a_namespace_of_the_pods_own():
    translate.sandbox_record(sandbox(sysctls={"net.core.somaxconn": "1", "kernel.shmmax": "2"}), isolated=True)
    for options in (
        {"sysctls": {"kernel.panic": "1"}},
        {"sysctls": {"net.core.somaxconn": "1"}, "host_network": True},
        {"sysctls": {"kernel.shmmax": "1"}, "host_ipc": True},
        {"sysctls": {"net.../../kernel.panic": "1"}},
    ):
        with pytest.raises(RuntimeDriverError) as caught:
            translate.sandbox_record(sandbox(**options), isolated=True)
        assert caught.value.reason == "SysctlForbidden"


def container(**options):
    chosen = {"command": ["run"], **options}
    return ContainerConfig("main", 0, "host", **chosen)


def record(isolated=True, **options):
    return translate.container_record(container(**options), HOST, {}, translate.Settings(isolated=isolated))


def test_the_command_comes_from_the_image_unless_given():
    image = {"Entrypoint": ["e"], "Cmd": ["c"]}
    assert translate.command_line(container(command=None), image) == ["e", "c"]
    assert translate.command_line(container(command=None, args=["a"]), image) == ["e", "a"]
    assert translate.command_line(container(command=["x"]), image) == ["x"]
    with pytest.raises(RuntimeDriverError, match="no command specified"):
        record(command=None)


def test_what_the_node_cannot_give_is_named():
    for options, message in (
        ({"devices": [Device("/dev/no-such", "/dev/x")]}, "no-such"),
        ({"apparmor_profile": "localhost/mine"}, "AppArmor"),
    ):
        with pytest.raises(RuntimeDriverError, match=message) as caught:
            record(**options)
        assert caught.value.reason == "CreateContainerError"


def test_plain_processes_reject_what_needs_root():
    assert record(isolated=False, mounts=[Mount("/tmp/x", "/dev/termination-log")])["namespaces"] is False
    with pytest.raises(RuntimeDriverError, match=r"requires .+ to mount volumes"):
        record(isolated=False, mounts=[Mount("/tmp", "/data")])


def test_a_default_pids_limit():
    settings = translate.Settings(pids_limit=99)
    assert translate.container_record(container(), HOST, {}, settings)["resources"]["pids_limit"] == 99
    mine = container(resources=ContainerResources(pids_limit=7))
    assert translate.container_record(mine, HOST, {}, settings)["resources"]["pids_limit"] == 7


async def test_only_isolation_is_rejected_without_sys_ptrace(tmp_path, monkeypatch):
    monkeypatch.setattr(syscalls, "permitted_capabilities", lambda: ~(1 << capabilities.NAMES.index("SYS_PTRACE")))
    plain = build({"state_dir": tmp_path, "isolated": False})
    await plain.start()
    await plain.close()
    with pytest.raises(RuntimeDriverError, match="needs CAP_SYS_PTRACE"):
        await build({"state_dir": tmp_path, "isolated": True}).start()


def test_a_reader_that_has_fallen_behind_skips_no_rotated_file(tmp_path):
    path = tmp_path / "0.log"
    reader = LogReader(path)

    def rotate_and_write(text):
        for older, newer in (("0.log.1", "0.log.2"), ("0.log", "0.log.1")):
            if (tmp_path / older).exists():
                (tmp_path / older).replace(tmp_path / newer)
        path.write_text(f"2030-01-01T00:00:00Z stdout F {text}\n")

    for text in "ab":
        rotate_and_write(text)
    lines = reader.read()
    assert next(lines).content == b"a\n"
    for text in "cde":
        rotate_and_write(text)
    assert b"".join(line.content for line in lines) == b"b\nc\nd\ne\n"
    assert list(reader.read()) == []
    reader.close()


async def test_lines_that_were_rotated_out_end_the_stream_with_an_error(log):
    writer = LogWriter(log, rotate_bytes=100)
    writer.feed("stdout", b"first\n")
    watch = DirectoryWatch()
    lines = read_log(log, LineSelection(), watch=watch, exited=asyncio.Event().wait)
    assert (await anext(lines)).content == b"first\n"
    for letter in (b"a", b"b", b"c", b"d"):
        await asyncio.sleep(0.03)  # the files' times must differ
        writer.feed("stdout", letter * 100 + b"\n")
    assert (await anext(lines)).content[:1] == b"a"
    with pytest.raises(RuntimeDriverError, match="rotation has deleted"):
        await anext(lines)
    watch.close()


def test_a_reserved_record_is_written_on_a_full_disk(tmp_path, monkeypatch):
    def fail(_path, _content):
        raise OSError(errno.ENOSPC, "No space left on device")

    files.reserve_json(tmp_path / "exit.json")
    assert files.read_json(tmp_path / "exit.json") is None
    monkeypatch.setattr(type(tmp_path), "write_bytes", fail)
    files.write_reserved_json(tmp_path / "exit.json", {"exit_code": 0})
    assert files.read_json(tmp_path / "exit.json") == {"exit_code": 0}
    with pytest.raises(OSError, match="No space"):
        files.write_reserved_json(tmp_path / "other.json", {})

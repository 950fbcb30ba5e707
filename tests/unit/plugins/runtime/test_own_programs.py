"""The runtimes' own programs work after a power failure that struck before they were on the disk."""

import os
import stat
from pathlib import Path

import pytest

from windlass_runtime.cri import cni
from windlass_runtime.linux import pausing, waiter

PROGRAM = b"\x7fELF program"


def install_pause(state_dir, *, isolated=False):
    pausing.install(state_dir, PROGRAM, isolated=isolated)
    return state_dir / pausing.FOLDER / pausing.NAME


def install_waiter(state_dir):
    waiter.install(state_dir)
    return state_dir / waiter.NAME


@pytest.mark.parametrize("install", [install_pause, install_waiter])
@pytest.mark.parametrize("keeps_size", [False, True], ids=["empty", "zeroed"])
def test_a_damaged_program_is_replaced(tmp_path, install, keeps_size):
    path = install(tmp_path)
    content = path.read_bytes()
    path.write_bytes(bytes(len(content)) if keeps_size else b"")
    install(tmp_path)
    assert path.read_bytes() == content
    assert os.access(path, os.X_OK)
    assert list(path.parent.iterdir()) == [path]


@pytest.mark.parametrize("install", [install_pause, install_waiter])
def test_an_intact_program_needs_no_disk_space(tmp_path, install):
    before = install(tmp_path).stat()
    after = install(tmp_path).stat()
    assert (after.st_ino, after.st_mtime_ns) == (before.st_ino, before.st_mtime_ns)


@pytest.mark.parametrize("is_installed", [False, True])
def test_the_pause_program_of_isolated_sandboxes_is_unreadable(tmp_path, is_installed):
    if is_installed:
        install_pause(tmp_path)
    assert stat.S_IMODE(install_pause(tmp_path, isolated=True).stat().st_mode) == 0o100


def test_the_loopback_plugin_is_on_the_disk_before_it_has_its_name(tmp_path, monkeypatch):
    synced = []
    monkeypatch.setattr(os, "fsync", lambda descriptor: synced.append(Path(f"/proc/self/fd/{descriptor}").readlink()))
    cni.install(tmp_path / "bin", tmp_path / "conf")
    assert any(path.name.startswith(".loopback.") for path in synced)

"""OOM kills on cgroup version 2, whose files are simulated."""

import asyncio
from pathlib import Path

from windlass_runtime.linux import cgroups
from windlass_runtime.process.events import ProcessWatch


async def test_a_full_node_needs_one_descriptor_to_notice_oom_kills(tmp_path, monkeypatch):
    monkeypatch.setattr(cgroups, "is_unified", lambda: True)
    monkeypatch.setattr(cgroups, "folder", lambda group, *_: tmp_path / group)
    watch = ProcessWatch()
    killed = asyncio.Queue()
    names = [str(number) for number in range(250)]
    before = len(list(Path("/proc/self/fd").iterdir()))
    for name in names:
        (tmp_path / name).mkdir()
        (tmp_path / name / "memory.events").write_text("max 0\noom_kill 0\n")
        watch.watch_memory(name, name, lambda name=name: killed.put_nowait(name))
    assert len(list(Path("/proc/self/fd").iterdir())) - before < 10
    (tmp_path / "1/memory.events").write_text("max 1\noom_kill 0\n")
    (tmp_path / "249/memory.events").write_text("max 1\noom_kill 1\n")
    assert await asyncio.wait_for(killed.get(), 30) == "249"
    for name in names:
        watch.forget(name)
    watch.close()
    assert killed.empty()

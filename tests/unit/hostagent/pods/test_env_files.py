"""Variables from files in a pod's volume."""

import os
from types import SimpleNamespace

import pytest

from tests.support.agent import make_pod
from windlass.plugin.interfaces.volume import Published
from windlass_hostagent.pods.config.env import EnvError
from windlass_hostagent.pods.config.env_files import find_value
from windlass_hostagent.pods.steps.env_files import read_env_files


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("# A='no'\n\n  A='$x #' # note\nA='second'", "$x #"),
        ("B='1\nA=2'\r\nA='two\nlines'", "two\nlines"),
        ("A= 'x'", ""),
        ("B='x'", ""),
    ],
)
def test_a_value_is_taken_literally(text, value):
    assert find_value(text, "A") == value


@pytest.mark.parametrize("line", ["A=x", 'A="x"', "A ='x'", "='x'", "A='x", "A='x'y", "A", "A="])
def test_an_invalid_line_is_named(line):
    with pytest.raises(ValueError, match="line 2 "):
        find_value(f"B='1'\n{line}", "A")


async def test_only_regular_files_inside_the_volume_are_read(tmp_path):
    volume = tmp_path / "volume"
    volume.mkdir()
    (volume / "file").write_text("A='inside'")
    (tmp_path / "outside").write_text("A='outside'")
    (volume / "link").symlink_to(tmp_path / "outside")
    os.mkfifo(volume / "fifo")
    context = SimpleNamespace(runtime_name="toy", volumes=SimpleNamespace(published=lambda *_: Published(str(volume))))

    async def read(path, **fields):
        origin = {"fileKeyRef": {"volumeName": "v", "path": path, "key": "A", **fields}}
        return list((await read_env_files(context, make_pod(), {"env": [{"valueFrom": origin}]})).values())

    assert await read("file") == ["inside"]
    assert await read("absent", optional=True) == []
    for path, words in (("absent", "not found"), ("link", "outside its"), ("fifo", "regular")):
        with pytest.raises(EnvError, match=words):
            await read(path)


@pytest.mark.parametrize(("limit", "words"), [("MAX_FILE_BYTES", "larger than"), ("MAX_CHARACTERS", "more than")])
async def test_a_pod_cannot_fill_the_agents_memory(tmp_path, monkeypatch, limit, words):
    (tmp_path / "file").write_text("A='12345'")
    monkeypatch.setattr(f"{read_env_files.__module__}.{limit}", 4)
    volumes = SimpleNamespace(published=lambda *_: Published(str(tmp_path)))
    container = {"env": [{"valueFrom": {"fileKeyRef": {"volumeName": "v", "path": "file", "key": "A"}}}]}
    with pytest.raises(EnvError, match=words):
        await read_env_files(SimpleNamespace(runtime_name="toy", volumes=volumes), make_pod(), container)
    assert await read_env_files(SimpleNamespace(runtime_name="hollow", volumes=volumes), make_pod(), container) == {}

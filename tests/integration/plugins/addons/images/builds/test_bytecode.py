"""Which bytecode an image gets, and when it is compiled again. tests/e2e/runs/test_bytecode.py has the container."""

import subprocess
import sys
import tarfile
from types import SimpleNamespace
from unittest import mock

import pytest

from tests.support.python_images import python_base, write_files
from tests.support.saved_images import docker_archive, entry, folder, layer
from tests.support.small_wheels import write_wheel
from windlass_images.building.bytecode import compiling, layering
from windlass_images.building.errors import BuildError
from windlass_images.building.installing import environment
from windlass_images.building.running import Outcome
from windlass_images.building.running.containers import Containers
from windlass_images.image import LayerWriter
from windlass_images.public import Builder, PythonBuild

VERSION = f"3.{sys.version_info.minor}"
LIBRARY = f"usr/local/lib/python{VERSION}"
SUFFIX = f".{sys.implementation.cache_tag}.pyc"
CODE = b"ANSWER = 42\n"
STANDARD = layer(entry(f"{LIBRARY}/standard.py", CODE))
IMPORT = """
import sys
sys.path[:0] = sys.argv[1:]
sys.addaudithook(lambda event, arguments: event == "compile" and print("compiled", arguments[1].split("/")[-1]))
import heavy, standard
print(heavy.ANSWER, standard.ANSWER)
"""


@pytest.fixture
def build(tmp_path, project, wheels, reported):
    write_wheel(wheels, "heavy", "1", plugin=f"ANSWER = 42  # {'x' * 5000}")
    write_wheel(wheels, "light", "1", plugin="ANSWER = 1")

    async def build(requirements="", layers=(STANDARD,), version=VERSION, *, is_run=True, root=None, **settings):
        base = python_base(version)
        base.layers += layers
        (tmp_path / "base.tar").write_bytes(docker_archive(base))
        write_files(project, {"requirements.txt": requirements, "main.py": "pass"})
        wanted = PythonBuild(project, tmp_path / "base.tar", for_any_command=is_run, settings=settings)
        added = {}
        with Builder.opened(None, reported.append) as builder:
            image = await builder.from_python(wanted)
            for blob in image.blobs[1 + len(base.layers) :]:
                with tarfile.open(blob.path) as tar:
                    added |= {member.name: member for member in tar}
            for blob in image.blobs[1:] if root else ():
                subprocess.run(["/bin/tar", "-xf", blob.path, "-C", root], check=True, env={"PATH": "/usr/bin:/bin"})
        compiled = {name.split("/")[-1].removesuffix(SUFFIX) for name in added if name.endswith(".pyc")}
        return SimpleNamespace(layers=[blob.digest for blob in image.blobs[1:]], added=added, compiled=compiled)

    return build


async def test_python_uses_the_bytecode_until_a_source_changes(build, tmp_path):
    root = tmp_path / "root"
    root.mkdir()
    await build("heavy", root=root)
    command = [sys.executable, "-ISB", "-c", IMPORT, root / LIBRARY, root / f"venv/lib/python{VERSION}/site-packages"]
    assert subprocess.check_output(command, text=True) == "42 42\n"
    (root / LIBRARY / "standard.py").write_text("ANSWER = 43\n")
    assert subprocess.check_output(command, text=True) == "compiled standard.py\n42 43\n"


async def test_a_new_package_does_not_compile_the_base_or_a_large_package_again(build, monkeypatch):
    monkeypatch.setattr(environment, "LARGE_BYTES", 5000)
    first = await build("heavy")
    with mock.patch.object(compiling, "compile_layers", wraps=compiling.compile_layers) as compile_layers:
        assert (await build("heavy")).layers == first.layers
        second = await build("heavy\nlight")
    assert [list(call.args[0]) for call in compile_layers.call_args_list] == [["bytecode of dependencies"]]
    assert second.compiled == {"standard", "heavy", "light"}


async def test_a_service_gets_bytecode_only_on_request_and_keeps_its_other_layers(build):
    plain = await build("heavy", is_run=False)
    requested = await build("heavy", is_run=False, bytecode=True)
    assert (plain.compiled, requested.compiled) == (set(), {"standard", "heavy"})
    assert set(plain.layers) < set(requested.layers)
    assert (await build("heavy", bytecode=False)).compiled == set()


async def test_only_importable_modules_without_bytecode_are_compiled(build):
    names = ("plain", "cached", "stripped", "deleted", "gone/a", "hidden/b", "linked/c", "test/d", "pandas/tests/e")
    lower = layer(
        *(entry(f"{LIBRARY}/{name}.py", CODE) for name in names),
        *(entry(f"{LIBRARY}/__pycache__/{name}{SUFFIX}") for name in ("cached", "stripped")),
        entry(f"{LIBRARY}/template.py", b"{% if %}"),
        entry(f"{LIBRARY}/secret.py", CODE, mode=0o600),
        entry(f"{LIBRARY}/site-packages/django/test/client.py", CODE),
        entry("usr/lib/python2.7/old.py", CODE),
    )
    whiteouts = (".wh.deleted.py", ".wh.gone", "hidden/.wh..wh..opq", f"__pycache__/.wh.stripped{SUFFIX}")
    upper = layer(
        entry(f"{LIBRARY}/hidden/new.py", CODE),
        *(entry(f"{LIBRARY}/{name}") for name in whiteouts),
        entry(f"{LIBRARY}/linked", kind=tarfile.SYMTYPE, link="/opt"),
    )
    assert (await build(layers=[lower, upper])).compiled == {"plain", "stripped", "new", "client"}


async def test_several_workers_compile_every_module(build):
    names = {f"module{number}" for number in range(101)}
    many = layer(*(entry(f"{LIBRARY}/{name}.py", CODE) for name in names))
    assert (await build(layers=[many])).compiled == names


async def test_directories_keep_their_owners_and_modes(build):
    owned = layer(folder("usr/local", 0o700), entry(LIBRARY, kind=tarfile.DIRTYPE, mode=0o2775, uid=1000))
    added = (await build(layers=[owned, STANDARD])).added
    found = [added[name] for name in ("usr/local", LIBRARY, f"{LIBRARY}/__pycache__")]
    assert [(one.mode, one.uid, one.gid) for one in found] == [(0o700, 0, 0), *[(0o2775, 1000, 1000)] * 2]


async def test_the_limit_of_layers_is_kept(build, monkeypatch, reported):
    monkeypatch.setattr(layering, "MAX_LAYERS", 5)
    assert len((await build("heavy")).compiled) == 1
    assert "too many layers" in reported[-1]


async def test_another_python_without_a_container_warns_and_is_tried_again_later(build, monkeypatch, reported):
    with mock.patch.object(compiling, "compile_layers", wraps=compiling.compile_layers) as compile_layers:
        for retry_seconds, attempts in ((3600, 1), (3600, 1), (0, 2)):
            monkeypatch.setattr(layering, "RETRY_SECONDS", retry_seconds)
            reported.clear()
            assert (await build("heavy", version="3.10")).compiled == set()
            assert reported[-1].startswith("warning: cannot add bytecode: ")
            assert compile_layers.call_count == attempts
    with pytest.raises(BuildError, match="needs a container"):
        await build("heavy", version="3.10", bytecode=True)


@pytest.mark.parametrize("result", [layer(), layer(entry("0.pyc", bytes(2000)))[:1000]], ids=["empty", "cut"])
async def test_an_incomplete_result_is_rejected(build, monkeypatch, tmp_path, result):
    writer = LayerWriter(tmp_path)
    with writer.opened() as stream:
        stream.write(result)
    monkeypatch.setattr(Containers, "run", mock.AsyncMock(return_value=Outcome(0, 0, [], [], "", writer.layer)))
    with pytest.raises(BuildError, match="the compiler's result"):
        await build("heavy", version="3.10", bytecode=True)

"""What a command line sends, and how it runs there. The image is built for real, and not pushed."""

import tarfile
from types import SimpleNamespace

import pytest

from tests.support.python_images import python_base, write_files
from tests.support.saved_images import docker_archive
from windlass import ConfigError
from windlass.cli.plugin_commands import _values
from windlass_images.public import Program
from windlass_run.options import Options
from windlass_run.programs import package

PROJECT = {"pyproject.toml": "", ".gitignore": "data/\nlocal.py\n", "lib.py": "", "data/a.csv": ""}
INLINE = "# /// script\n# dependencies = []\n# ///\n"


@pytest.fixture
def send(tmp_path, monkeypatch):
    (tmp_path / "base.tar").write_bytes(docker_archive(python_base()))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    modes = {}

    async def push(_client, _namespace, name, image):
        with tarfile.open(image.blobs[-1].path) as code:
            modes.update({one.name[4:]: one.mode for one in code if one.name.startswith("app/") and one.isfile()})
        return SimpleNamespace(reference=name, sent_bytes=0)

    monkeypatch.setattr("windlass_run.programs.push_image", push)

    async def send(files, line, cwd=".", **given):
        cwd, reports = (write_files(tmp_path / "top", files) / cwd).resolve(), []
        options = Options.read(cwd, given if "image" in given else {"base": str(tmp_path / "base.tar"), **given})
        program = Program.of_command(cwd, line.split(), has_image="image" in given)
        done = await package(None, "default", program, options, reports.append)
        warning = next((text for text in reports if "not sent" in text), "")
        return SimpleNamespace(
            files=modes or done.files, line=" ".join(done.command), cwd=done.directory, warning=warning
        )

    return send


async def test_a_project_is_sent_whole_and_runs_in_the_same_subdirectory(send):
    sent = await send(PROJECT | {"tools/train.py": "", "out/old.pt": ""}, "train.py -v", "tools", output="../out")
    assert sent.files == dict.fromkeys(("pyproject.toml", ".gitignore", "lib.py", "tools/train.py"), 0o666)
    assert (sent.cwd, sent.line) == ("/app/tools", "python train.py -v")
    assert sent.warning.startswith("warning: not sent: ../data\n")
    assert sent.warning.endswith("--include ../data, or mount it with --volume CLAIM:../data")


async def test_an_ignored_script_and_included_data_are_sent_but_no_credentials(send):
    files = PROJECT | {"local.py": "", "data/.gitignore": "*", "data/.env": ""}
    sent = await send(files, "local.py", include=["data"])
    assert ({"local.py", "data/a.csv"} <= set(sent.files), "data/.env" in sent.files, sent.warning) == (True, False, "")


async def test_mounted_data_is_not_missed(send):
    assert (await send(PROJECT, "python lib.py data/a.csv", volumes=["claim:data"])).warning == ""


@pytest.mark.parametrize("line", ["train.py --config=a.yaml", "torchrun --standalone train.py a.yaml"])
async def test_a_lone_script_takes_only_its_imports_and_names_what_it_mentions(send, line):
    script = "import lib\nopen('table.csv'); open('/dev/null'); print('notes')"
    sent = await send(
        {"train.py": script, **dict.fromkeys(("lib.py", "a.yaml", "table.csv", "notes", "b.csv"), "")}, line
    )
    assert set(sent.files) == {"train.py", "lib.py"}
    assert sent.warning.startswith("warning: not sent: a.yaml, table.csv\n")


async def test_inline_metadata_goes_before_the_project(send):
    sent = await send(PROJECT | {"tools/report": INLINE}, "tools/report data/a.csv", include=["data"])
    assert (set(sent.files), sent.cwd) == ({"report", "data/a.csv"}, "/app")
    assert (sent.line, sent.warning) == ("python report data/a.csv", "")


async def test_another_script_with_metadata_does_not_replace_the_project(send):
    assert "lib.py" in (await send(PROJECT | {"other.py": INLINE}, "python -m lib")).files


async def test_a_project_is_found_from_its_script(send):
    sent = await send(
        {"elsewhere/x": "", **{f"p/{name}": text for name, text in PROJECT.items()}}, "../p/lib.py", "elsewhere"
    )
    assert (sent.cwd, sent.line, "pyproject.toml" in sent.files) == ("/app", "python lib.py", True)


@pytest.mark.parametrize(("line", "expected"), [("nvidia-smi", set()), ("python -m tool.main", {"tool/main.py"})])
async def test_outside_a_project_a_command_sends_nothing_and_a_module_its_package(send, line, expected):
    assert set((await send({"tool/main.py": "", "private.txt": ""}, line)).files) == expected


@pytest.mark.parametrize("boundary", ["home", "repository", "shared"])
async def test_a_stray_file_above_does_not_make_a_project(send, tmp_path, monkeypatch, boundary):
    top = write_files(tmp_path / "top", {"requirements.txt": "", "private.txt": "", "work/a.py": ""})
    if boundary == "home":
        monkeypatch.setenv("HOME", str(top))
    elif boundary == "repository":
        (top / "work/.git").mkdir()
    else:
        top.chmod(0o1777)
    assert set((await send({}, "a.py", "work")).files) == {"a.py"}


async def test_an_existing_image_gets_the_script_and_its_imports(send):
    sent = await send(PROJECT | {"train.py": "import models", "models/net.py": "N"}, "train.py 1", image="torch")
    assert (sent.files, sent.cwd) == ({"train.py": b"import models", "models/net.py": b"N"}, "")
    assert sent.line == "python /windlass/code/train.py 1"


@pytest.mark.parametrize(
    ("line", "given", "error"),
    [
        ("missing.py", {}, "the script missing.py does not exist"),
        ("lib.py", {"include": ["nothing"]}, "it does not exist"),
        ("lib.py", {"include": ["../base.tar"]}, "it is outside"),
        ("lib.py", {"include": ["data"], "image": "torch"}, "`include` needs a build"),
        ("large.py", {"image": "torch"}, "exceed 700 KiB"),
    ],
)
async def test_what_cannot_be_sent_is_an_error(send, line, given, error):
    with pytest.raises(ConfigError, match=error):
        await send(PROJECT | {"large.py": "#" * 800_000}, line, **given)


@pytest.mark.parametrize("program", ["train.py", "-d train.py", "-m train", "--gpus 1 train", "-- train"])
def test_the_options_of_the_program_do_not_choose_the_plugins(program):
    line = f"-n team run --data-dir own {program} --data-dir data --plugins-dir hooks".split()
    assert (_values(line, "--data-dir"), _values(line, "--plugins-dir")) == (["own"], [])

"""`windlass plugins install` never takes Windlass, or the unrelated project `windlass`, from an index."""

import shutil
import sysconfig
import zipfile
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from uv import find_uv_bin

from tests.integration.core.plugin.conftest import SharedEnvironment
from tests.support import small_wheels
from tests.support.threaded_servers import in_thread

INSTALL = "import sys; from windlass.cli import installing; {}installing.install(sys.argv[1:])"
WITH_UV = f"installing.find_spec = lambda _name: None; installing._find_uv = lambda: {find_uv_bin()!r}; "
INSTALLERS = {"pip": INSTALL.format(""), "uv": INSTALL.format(WITH_UV)}


def write_wheel(index, name, version, *requirements):
    (index / name).mkdir(parents=True, exist_ok=True)
    return small_wheels.write_wheel(index / name, name, version, *requirements)


@contextmanager
def serving(directory, requested):
    class Handler(SimpleHTTPRequestHandler):
        def log_message(self, *_arguments):
            requested.append(self.path)

    with in_thread(ThreadingHTTPServer(("127.0.0.1", 0), partial(Handler, directory=directory))) as server:
        yield f"http://127.0.0.1:{server.server_port}"


@pytest.fixture(params=INSTALLERS)
def install(request, tmp_path):
    """Install from an index that has both names of Windlass."""
    index = tmp_path / "index"
    write_wheel(index, "windlass", "99")
    write_wheel(index, "windlass-orchestrator", "99")
    write_wheel(index, "library", "1", "windlass-orchestrator>=0.1")
    write_wheel(index, "kazoo", "99")
    direct = write_wheel(tmp_path, "direct", "1")
    write_wheel(
        index, "released", "1", "windlass-orchestrator", "library", f'direct @ {direct.as_uri()} ; extra == "test"'
    )
    write_wheel(index, "future", "1", "windlass-orchestrator>=99")
    write_wheel(index, "clashing", "1", "kazoo>=99")
    write_wheel(index, "outdated", "1", "Windlass>=0.1")
    write_wheel(index, "indirect", "1", "outdated")
    environment = SharedEnvironment(tmp_path / "environment")
    (site,) = environment.root.glob("lib/*/site-packages")
    shared = {folder.name for folder in Path(sysconfig.get_path("purelib")).glob("*.dist-info")}
    for name in shared if request.param == "uv" else ():  # it does not follow `.pth` files
        shutil.copytree(Path(sysconfig.get_path("purelib"), name), site / name, ignore=shutil.ignore_patterns("RECORD"))
    inherited = environment.variables.items()
    environment.variables = {name: value for name, value in inherited if not name.startswith(("PIP_", "UV_"))}
    environment.variables |= {"PIP_CONFIG_FILE": "/dev/null", "UV_NO_CONFIG": "1", "no_proxy": "127.0.0.1"}
    requested = []

    def run(*arguments):
        with serving(index, requested) as url:
            command = ["python", "-c", INSTALLERS[request.param], "--no-cache-dir", "--index-url", url, *arguments]
            done = environment.run(*command, check=False, cwd=tmp_path)
        assert [path for path in requested if "/windlass" in path and ".whl" in path] == []
        installed = [path for path in site.glob("*.dist-info") if path.name not in shared]
        return sorted(path.name.partition("-")[0] for path in installed), done.stderr

    return run


@pytest.mark.parametrize("options", [[], ["--upgrade", "--force-reinstall"]])
def test_a_released_plugin_gets_its_other_dependencies(install, tmp_path, options):
    wheel = tmp_path / "index/released/released-1-py3-none-any.whl"
    installed, errors = install(*options, f"{wheel}[test]")
    assert installed == ["direct", "library", "released"], errors


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("future", "windlass-orchestrator>=99"),
        ("clashing", "kazoo>=99"),
        ("indirect", "Replace that name with `windlass-orchestrator`"),
    ],
)
def test_a_plugin_that_needs_another_version_or_the_former_name_is_rejected(install, name, reason):
    installed, errors = install("--upgrade", name)
    assert installed == []
    assert "nothing was installed" in errors
    assert reason in errors


def test_a_package_that_windlass_has_is_not_overwritten(install, tmp_path):
    wheel = write_wheel(tmp_path, "mine", "1")
    with zipfile.ZipFile(wheel, "a") as archive:
        archive.writestr("windlass_queues/__init__.py", "")
    installed, errors = install(str(wheel))
    assert installed == []
    assert "the package windlass_queues is already a part of Windlass" in errors


@pytest.mark.parametrize("name", ["windlass", "windlass-orchestrator"])
def test_windlass_itself_is_not_upgraded(install, name):
    assert install("--upgrade", name)[0] == []

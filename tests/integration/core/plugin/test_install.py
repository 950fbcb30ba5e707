"""`windlass plugins install` never asks an index for Windlass, although released plugins depend on its name."""

import shutil
import threading
import zipfile
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.integration.core.plugin.conftest import SharedEnvironment
from windlass.version import __version__

INSTALL = "import sys; from windlass.cli import installing; {}installing.install(sys.argv[1:])"
INSTALLERS = {"pip": INSTALL.format(""), "uv": INSTALL.format("installing.find_spec = lambda _name: None; ")}


def write_wheel(index, name, version, *requirements):
    path = index / name / f"{name}-{version}-py3-none-any.whl"
    path.parent.mkdir(parents=True, exist_ok=True)
    lines = ["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}", "Provides-Extra: test"]
    lines += [f"Requires-Dist: {requirement}" for requirement in requirements]
    info = f"{name}-{version}.dist-info"
    with zipfile.ZipFile(path, "w") as wheel:
        wheel.writestr(f"{info}/METADATA", "\n".join(lines) + "\n")
        wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(f"{info}/RECORD", "")
    return path


@contextmanager
def serving(directory, requested):
    class Handler(SimpleHTTPRequestHandler):
        def log_message(self, *_arguments):
            requested.append(self.path)

    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Handler, directory=directory)) as server:
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@pytest.fixture(params=["pip", *(["uv"] if shutil.which("uv") else [])])
def install(request, tmp_path):
    """Install from an index that has an empty `windlass` of the same version, and a later one."""
    index = tmp_path / "index"
    write_wheel(index, "windlass", __version__)
    write_wheel(index, "windlass", "99")
    write_wheel(index, "library", "1", "windlass>=0.1")
    write_wheel(index, "kazoo", "99")
    direct = write_wheel(tmp_path, "direct", "1")
    write_wheel(index, "released", "1", "windlass", "library", f"direct @ {direct.as_uri()} ; extra == 'test'")
    write_wheel(index, "future", "1", "windlass>=99")
    write_wheel(index, "clashing", "1", "kazoo>=99")
    environment = SharedEnvironment(tmp_path / "environment")
    inherited = environment.variables.items()
    environment.variables = {name: value for name, value in inherited if not name.startswith(("PIP_", "UV_"))}
    environment.variables |= {"PIP_CONFIG_FILE": "/dev/null", "UV_NO_CONFIG": "1", "no_proxy": "127.0.0.1"}
    requested = []

    def run(*arguments):
        with serving(index, requested) as url:
            command = ["python", "-c", INSTALLERS[request.param], "--no-cache-dir", "--index-url", url, *arguments]
            done = environment.run(*command, check=False, cwd=tmp_path)
        assert [path for path in requested if "windlass" in path] == []
        installed = environment.root.glob("lib/*/site-packages/*.dist-info")
        return sorted(path.name.partition("-")[0] for path in installed), done.stderr

    return run


@pytest.mark.parametrize("options", [pytest.param([], marks=pytest.mark.long), ["--upgrade", "--force-reinstall"]])
def test_a_released_plugin_gets_its_other_dependencies(install, tmp_path, options):
    wheel = tmp_path / "index/released/released-1-py3-none-any.whl"
    installed, errors = install(*options, f"{wheel}[test]")
    assert installed == ["direct", "library", "released"], errors


@pytest.mark.parametrize("name", ["future", pytest.param("clashing", marks=pytest.mark.long)])
def test_a_plugin_that_needs_another_version_is_rejected(install, name):
    installed, errors = install("--upgrade", name)
    assert installed == []
    assert "nothing was installed" in errors


def test_a_package_that_windlass_has_is_not_overwritten(install, tmp_path):
    wheel = write_wheel(tmp_path, "mine", "1")
    with zipfile.ZipFile(wheel, "a") as archive:
        archive.writestr("windlass_queues/__init__.py", "")
    installed, errors = install(str(wheel))
    assert installed == []
    assert "the package windlass_queues is already a part of Windlass" in errors


@pytest.mark.long
def test_windlass_itself_is_not_upgraded(install):
    assert install("--upgrade", "windlass")[0] == []

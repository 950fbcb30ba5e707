"""`windlass plugins new`: what it makes installs, loads, and passes its own tests, for every type."""

import re
import subprocess
import sys

import pytest

from tests.support.addons import build_wheel
from windlass.cli.scaffold import EXTENSIONS, SUMMARIES, Scaffold
from windlass.errors import PluginError


@pytest.mark.long
def test_every_type_installs_loads_and_passes_its_tests(environment, build_wheels, tmp_path):
    made = [tmp_path / f"my-{kind}" for kind in SUMMARIES]
    first, *others = SUMMARIES
    told = environment.run("windlass", "plugins", "new", "--type", first, f"my-{first}", cwd=tmp_path).stdout
    assert f"my-{first}/pyproject.toml" in told
    for kind in others:
        Scaffold(kind, f"my-{kind}").write(tmp_path)
    for name in ("page/page.js", "parts/__init__.py"):
        path = made[0] / f"windlass_my_{first}" / name
        path.parent.mkdir()
        path.touch()
    environment.install(*(build_wheel(extension, tmp_path) for extension in EXTENSIONS.values()))
    told = environment.run("windlass", "plugins", "install", "--no-deps", *build_wheels(*made), cwd=tmp_path).stdout
    assert "nothing wrong" in told
    (package,) = environment.root.glob(f"lib/*/site-packages/windlass_my_{first}")
    assert (package / "page/page.js").exists()
    assert (package / "parts/__init__.py").exists()
    listed = environment.run("windlass", "plugins", "list", cwd=tmp_path).stdout
    for line in ("scheduler_plugins/MyScheduler", "runtimes/my-runtime", "network_drivers/my-network"):
        assert line in listed
    assert "failed" not in environment.test(*made)


@pytest.mark.long
def test_a_providers_tests_say_how_to_install_the_missing_extension(tmp_path):
    Scaffold("machine-provider", "mine").write(tmp_path)
    without_extension = "import sys, pytest; sys.modules['windlass_pools'] = None; sys.exit(pytest.main())"
    command = [sys.executable, "-c", without_extension]
    done = subprocess.run(command, cwd=tmp_path / "mine", capture_output=True, text=True, check=False)
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    assert "windlass plugins install WINDLASS_CLONE/plugins/addons/pools" in done.stderr


@pytest.mark.parametrize("kind", sorted(SUMMARIES.keys() - {"admission", "controller", "operator"}))
def test_a_type_that_has_a_conformance_suite_runs_it(kind, tmp_path):
    Scaffold(kind, "mine").write(tmp_path)
    (tests,) = tmp_path.glob("mine/tests/test_*.py")
    assert re.search(r"^class Test\w+\(\w+Conformance\w*\)", tests.read_text(), re.MULTILINE)


@pytest.mark.parametrize(
    ("name", "why"),
    [
        ("Mine", "not a valid plugin name"),
        ("../up", "not a valid plugin name"),
        ("windlass-mine", "omit the prefix"),
        ("orchestrator", "is Windlass itself"),
    ],
)
def test_a_bad_name_is_refused(name, why):
    with pytest.raises(PluginError, match=why):
        Scaffold("runtime", name)


def test_nothing_is_overwritten(tmp_path):
    (tmp_path / "mine").mkdir()
    with pytest.raises(PluginError, match="already exists"):
        Scaffold("admission", "mine").write(tmp_path)
    assert list((tmp_path / "mine").iterdir()) == []

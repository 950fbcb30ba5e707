"""pyroute2 works for the drivers and for third-party plugins while its `__init__.py` is deferred."""

import subprocess
import sys

import pytest

from windlass_hostagent.deferred_package import defer_package

START = """
import sys
import windlass_hostagent.main
from windlass_hostagent.deferred_package import defer_package
defer_package("pyroute2", first="iproute")
"""
DRIVERS = ("bridge.driver", "nftables.driver", "policy.driver", "userspace.driver", "cni.driver", "wireguard.mesh")


def output_of(*lines):
    return subprocess.check_output([sys.executable, "-c", "\n".join([START, *lines])], text=True).split()


def test_the_drivers_do_not_load_all_of_pyroute2_but_a_plugin_can():
    is_loaded = "print('pyroute2.ndb' in sys.modules)"
    imports = [f"import windlass_network.{name}" for name in DRIVERS]
    assert output_of(*imports, is_loaded, "from pyroute2 import NDB, IPRoute", is_loaded) == ["False", "True"]


def test_a_plugin_can_begin_with_a_module_that_is_part_of_a_cycle():
    lines = "from pyroute2.netlink.rtnl.iprsocket import IPRSocket", "print(IPRSocket.__name__)"
    assert output_of(*lines) == ["IPRSocket"]


@pytest.fixture
def library(tmp_path, monkeypatch):
    folder = tmp_path / "deferred_library"
    folder.mkdir()
    (folder / "__init__.py").write_text("from deferred_library.large import LARGE\nRUNS = globals().get('RUNS', 0) + 1")
    (folder / "large.py").write_text("import deferred_library\nLARGE = hasattr(deferred_library, 'RUNS')")
    (folder / "small.py").write_text("from deferred_library import tiny")
    (folder / "tiny.py").write_text("")
    monkeypatch.syspath_prepend(tmp_path)
    defer_package("deferred_library", first="tiny")
    yield sys.modules["deferred_library"]
    for name in [name for name in sys.modules if name.startswith("deferred_library")]:
        del sys.modules[name]


def test_a_module_does_not_load_the_package(library):
    assert library.small.tiny is library.tiny
    assert "deferred_library.large" not in sys.modules


def test_the_package_runs_once_as_in_a_normal_import(library):
    assert library.LARGE is False
    assert not hasattr(library, "missing")
    assert library.RUNS == 1


def test_an_imported_package_is_left_alone(library):
    defer_package("deferred_library", first="tiny")
    assert sys.modules["deferred_library"] is library


def test_a_missing_package_stays_missing():
    defer_package("no_such_library", first="tiny")
    assert "no_such_library" not in sys.modules

"""Plugins written on the spot."""

import sys
import textwrap
from importlib import metadata

import pytest

HEADER = "from windlass import DriverRegistration, hookimpl\n"


@pytest.fixture
def make_plugin(tmp_path, monkeypatch):
    """Write a one-module plugin and return its entry point, as if its distribution were installed."""
    monkeypatch.syspath_prepend(str(tmp_path))
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    made = []

    def make(name, body):
        module = f"plug_{name.replace('-', '_')}"
        (tmp_path / f"{module}.py").write_text(HEADER + textwrap.dedent(body))
        info = tmp_path / f"{module}_dist-1.2.dist-info"
        info.mkdir()
        (info / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {module}-dist\nVersion: 1.2\n")
        (info / "entry_points.txt").write_text(f"[windlass]\n{name} = {module}\n")
        made.append(module)
        return next(iter(metadata.PathDistribution(info).entry_points))

    yield make
    for module in made:
        sys.modules.pop(module, None)
